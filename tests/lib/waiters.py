# SPDX-License-Identifier: GPL-2.0-or-later
"""waiters.py CALL:SECONDS...: one thread per argument, the main thread first, blocks in a call.

Thread N publishes its id, the time and the start of its /proc/TID/syscall as N.began, and what the
call returned as N.result. The polls watch the FIFO `fifo`. SIGUSR1 has a handler.
"""
import ctypes
import errno
import os
import select
import signal
import sys
import threading
import time

IS_ARM64 = os.uname().machine == "aarch64"
READ, NANOSLEEP, FUTEX, CLOCK_NANOSLEEP = (63, 101, 98, 115) if IS_ARM64 else (0, 35, 202, 230)
POLL, SELECT, PAUSE = 7, 23, 34  # only on x86-64
PSELECT, PPOLL = 72, 73  # what arm64 has instead
FUTEX_WAIT, FUTEX_WAIT_PRIVATE = 0, 128
Timespec = ctypes.c_long * 2
libc = ctypes.CDLL(None, use_errno=True)


def arguments(call, seconds):
    span, word = Timespec(seconds, 0), (ctypes.c_int * 1)()
    fds = (ctypes.c_int * 260)(fifo, select.POLLIN, *[-1, 0] * 129)
    return {
        "poll": (POLL, fds, 1, seconds * 1000),
        "poll_many": (POLL, fds, 130, seconds * 1000),  # the count resembles a futex operation
        "poll_nothing": (POLL, 0, 0, seconds * 1000),
        "nanosleep": (NANOSLEEP, span, 0),
        "nanosleep_rest": (NANOSLEEP, span, span),
        "realtime": (CLOCK_NANOSLEEP, time.CLOCK_REALTIME, 0, span, 0),
        "monotonic_rest": (CLOCK_NANOSLEEP, time.CLOCK_MONOTONIC, 0, span, Timespec()),
        "futex": (FUTEX, word, FUTEX_WAIT_PRIVATE, 0, span),
        "futex_shared": (FUTEX, word, FUTEX_WAIT, 0, span),
        "poll_forever": (PPOLL, fds, 1, 0, 0) if IS_ARM64 else (POLL, fds, 1, -1),
        "sleep_forever": (NANOSLEEP, Timespec(1 << 62, 0), 0),
        "pause": (PPOLL, 0, 0, 0, 0) if IS_ARM64 else (PAUSE, 0),
        "select": (PSELECT if IS_ARM64 else SELECT, 0, 0, 0, 0, 0, 0),
        "read": (READ, fifo, word, 1),
    }[call]


def publish(name, text):
    """A symbolic link appears with its text in one call."""
    os.symlink(text, name)


def wait(index, spec):
    call, seconds = spec.split(":")
    args = arguments(call, int(seconds))
    words = [a if isinstance(a, int) else ctypes.addressof(a) for a in args]
    publish(f"{index}.began",
            f"{threading.get_native_id()}:{time.monotonic_ns()}:{words[0]} {words[1]:#x} ")
    result = libc.syscall(*map(ctypes.c_long, words))
    publish(f"{index}.result", str(result) if result >= 0 else errno.errorcode[ctypes.get_errno()])
    threading.Event().wait()


os.mkfifo("fifo")
fifo = os.open("fifo", os.O_RDWR)
signal.signal(signal.SIGUSR1, lambda *_: None)
threading.stack_size(1 << 18)
for numbered in enumerate(sys.argv[2:], 1):
    threading.Thread(target=wait, args=numbered).start()
wait(0, sys.argv[1])
