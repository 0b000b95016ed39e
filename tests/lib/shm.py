# SPDX-License-Identifier: GPL-2.0-or-later
"""libcfs-shm for the system tests, through the shared library."""
import ctypes
import errno
import os
import time

lib = ctypes.CDLL(os.environ["SHM_LIBRARY"])
lib.cfs_shm_data.restype = ctypes.c_void_p
lib.cfs_shm_size.restype = ctypes.c_size_t
lib.cfs_shm_strerror.restype = ctypes.c_char_p
libc = ctypes.CDLL(None, use_errno=True)
PAGE = 512  # in words
RDONLY = 1


class Segment:
    """s.lock(0) calls cfs_shm_lock(), and asserts that the result is `expect`."""

    def __init__(self, path, flags=0):
        self.handle = ctypes.c_void_p()
        status = lib.cfs_shm_open(path.encode(), flags, ctypes.byref(self.handle))
        if status:
            raise SystemExit(lib.cfs_shm_strerror(status).decode())
        array = ctypes.c_long * (lib.cfs_shm_size(self.handle) // 8)
        self.words = array.from_address(lib.cfs_shm_data(self.handle))

    def __getattr__(self, name):
        def call(*args, expect=0):
            result = getattr(lib, "cfs_shm_" + name)(self.handle, *args)
            number = -getattr(errno, expect) if isinstance(expect, str) else expect
            assert result == number, f"{name}{args} gave {result}, expected {expect}"
        return call


def mark(name):
    with open(os.path.join(os.environ["SHM_MARKS"], name), "w") as file:
        print(os.getpid(), file=file)


def await_mark(name):
    while not os.path.exists(os.path.join(os.environ["SHM_MARKS"], name)):
        time.sleep(0.05)
