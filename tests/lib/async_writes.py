# SPDX-License-Identifier: GPL-2.0-or-later
"""One write at a time through Linux AIO ("aio") or io_uring ("ring")."""
import ctypes
import functools
import mmap
import os
import platform
import struct

IO_SETUP, IO_SUBMIT, IO_GETEVENTS = (0, 2, 4) if platform.machine() == "aarch64" else (206, 209, 208)
RING_SETUP, RING_ENTER = 425, 426
AIO_PWRITE, RING_WRITE, RING_GETEVENTS = 1, 23, 1
RING_CQ_AT, RING_SQES_AT = 0x8000000, 0x10000000

libc = ctypes.CDLL(None, use_errno=True)


def call(*args):
    result = libc.syscall(*(ctypes.c_long(a) if isinstance(a, int) else a for a in args))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


class Aio:
    def __init__(self):
        self.context = ctypes.c_long()
        call(IO_SETUP, 1, ctypes.byref(self.context))

    def write(self, fd, address, length, offset, flags):
        iocb = ctypes.create_string_buffer(
            struct.pack("QIIHhIQQq16x", 0, 0, flags, AIO_PWRITE, 0, fd, address, length, offset))
        event = ctypes.create_string_buffer(32)
        call(IO_SUBMIT, self.context, 1, ctypes.byref(ctypes.c_void_p(ctypes.addressof(iocb))))
        call(IO_GETEVENTS, self.context, 1, 1, event, 0)
        return struct.unpack_from("q", event, 16)[0]


class Ring:
    """It has one entry, whose index in the submission queue is 0 from the start."""

    def __init__(self):
        params = ctypes.create_string_buffer(120)
        self.fd, self.count = call(RING_SETUP, 1, params), 0
        self.sq_tail = struct.unpack_from("I", params, 44)[0]
        self.cq_head, _, _, _, _, self.cqes = struct.unpack_from("6I", params, 80)
        self.nr_cqes = struct.unpack_from("I", params, 4)[0]
        self.sq = mmap.mmap(self.fd, self.sq_tail + 4)
        self.cq = mmap.mmap(self.fd, self.cqes + 16 * self.nr_cqes, offset=RING_CQ_AT)
        self.sqe = mmap.mmap(self.fd, 64, offset=RING_SQES_AT)

    def write(self, fd, address, length, offset, flags):
        self.sqe[:] = struct.pack("BBHiQQII32x", RING_WRITE, 0, 0, fd, offset, address, length, flags)
        struct.pack_into("I", self.sq, self.sq_tail, self.count + 1)
        call(RING_ENTER, self.fd, 1, 1, RING_GETEVENTS, 0, 0)
        result = struct.unpack_from("i", self.cq, self.cqes + 16 * (self.count % self.nr_cqes) + 8)[0]
        self.count += 1
        struct.pack_into("I", self.cq, self.cq_head, self.count)
        return result


@functools.cache
def queue(kind, _pid):
    return Aio() if kind == "aio" else Ring()


def has(kind):
    try:
        queue(kind, os.getpid())
    except OSError as e:
        print(f"skipped scene: writes through {kind}: needs that interface ({e.strerror})")
        return False
    return True


def write(kind, fd, data, offset, flags):
    """Returns the number of bytes, or a negative errno."""
    buffer = ctypes.create_string_buffer(data)
    return queue(kind, os.getpid()).write(fd, ctypes.addressof(buffer), len(data), offset, flags)
