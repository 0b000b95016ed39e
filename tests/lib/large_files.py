# SPDX-License-Identifier: GPL-2.0-or-later
"""Loads for files that spread. Any error or difference ends them.

write FILE MIB [SECONDS]   writes a pattern, in at least so long, and prints the longest call in ms
read FILE MIB [SECONDS]    checks it, and prints the same
change DIR TWIN SEED N     makes N random changes in both directories, and compares reads
"""
import ctypes
import mmap
import os
import random
import sys
import time

MIB = 1 << 20
NOISE = random.Random(0).randbytes(8 * MIB)
libc = ctypes.CDLL(None, use_errno=True)


def stream(verb, path, mib, seconds="0"):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT if verb == "write" else os.O_RDONLY)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    longest = 0
    for i in range(int(mib)):
        expected = memoryview(NOISE)[i * 509:i * 509 + MIB]
        began = time.monotonic()
        if verb == "read":
            assert os.read(fd, MIB) == expected.tobytes(), f"MiB {i} differs"
        else:
            assert os.write(fd, expected) == MIB
        longest = max(longest, time.monotonic() - began)
        time.sleep(float(seconds) / int(mib))
    if verb == "write":
        os.fsync(fd)
    print(round(longest * 1000))


def change_once(top, seed):
    rng = random.Random(seed)
    path, other = (f"{top}/f{n}" for n in rng.sample(range(3), 2))
    fd, source = (os.open(p, os.O_RDWR | os.O_CREAT) for p in (path, other))
    unit = rng.choice([1, 4096, MIB])
    off, size = rng.randrange(12 * MIB) // unit * unit, 1 + rng.randrange(rng.choice([9000, 300000, 6 * MIB]))
    data, what, seen = NOISE[rng.randrange(MIB):][:size], rng.randrange(16), None
    if what == 0:
        os.ftruncate(fd, off)
    elif what == 1:
        assert libc.fallocate(fd, rng.choice([0, 3]), ctypes.c_int64(off), ctypes.c_int64(size)) == 0
    elif what in (2, 3):
        at, done = rng.randrange(8 * MIB), 0
        while done < size and (copied := os.copy_file_range(source, fd, size - done, at + done, off + done)):
            done += copied
    elif what == 4 and off + 9000 < os.fstat(fd).st_size:
        with mmap.mmap(fd, 0) as mapped:
            mapped[off:off + min(size, 9000)] = data[:9000]
    elif what in (5, 6, 7):
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        seen = os.pread(fd, size, off)
    elif what == 8 and rng.randrange(3) == 0:
        os.unlink(path)
    else:
        assert os.pwrite(fd, data, off) == size
    os.close(fd)
    os.close(source)
    return seen


def change(top, twin, seed, count):
    for i in range(int(count)):
        assert change_once(top, f"{seed}.{i}") == change_once(twin, f"{seed}.{i}"), f"read {i} differs"


if sys.argv[1] == "change":
    change(*sys.argv[2:])
else:
    stream(*sys.argv[1:])
