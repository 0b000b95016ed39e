# SPDX-License-Identifier: GPL-2.0-or-later
"""held.py SECONDS WRITER READER...: one directory, by way of several mounts.

A writer counts up: in the contents of a file, in a time, in names. After each system call it announces the count outside of the
filesystem. Readers, who hold the file open or come by its path, must never find less than was announced before they looked.
"""
import mmap
import os
import random
import sys
import time

announced = memoryview(mmap.mmap(-1, 16)).cast("Q")  # the count; whether the race is over

# Each race: how the writer gets to the count N, and whether a reader sees at least N.
RACES = {
    "contents": (lambda fd, n: os.pwrite(fd, b"x", n), lambda fd, n: os.pread(fd, 1, n) == b"x"),
    "held attributes": (lambda fd, n: os.utime(fd, (n, n)), lambda fd, n: os.fstat(fd).st_mtime >= n),
    "listed attributes": (lambda fd, n: (os.mknod(f"{n + 1}"), os.utime(f"{n}", (n, n))),
                          lambda fd, n: os.listdir() and os.stat(f"{n + 1}") and os.stat(f"{n}").st_mtime == n),
    # Readers also look at the name that changes next, so that their kernels have it.
    "names that go": (lambda fd, n: os.rename(f"{n}", f"{n + 1}"), lambda fd, n: not [exists(n + 1), exists(n)][1]),
    "names that come": (lambda fd, n: os.mknod(f"{n + 1}"), lambda fd, n: [exists(n + 2), exists(n + 1)][1]),
}


def exists(n):
    return os.path.exists(f"{n}")


def read(path, sees):
    os.chdir(path)
    fd = os.open("file", os.O_RDONLY)
    looks = 0
    while not announced[1] or not looks:
        n = announced[0]
        if not sees(fd, n):
            sys.exit(f"{path}: {n} was announced, and is not seen")
        looks += 1
        if looks % 64 == 0:
            time.sleep(0.0002)
    sys.exit(0)


def race(name, seconds, writer, readers):
    change, sees = RACES[name]
    os.mkdir(f"{writer}/{name}")
    os.chdir(f"{writer}/{name}")
    os.mknod("1")
    fd = os.open("file", os.O_WRONLY | os.O_CREAT)
    os.ftruncate(fd, 1 << 20)
    change(fd, 1)
    announced[0], announced[1] = 1, 0
    pids = [os.fork() or read(f"{reader}/{name}", sees) for reader in readers]
    end = time.monotonic() + seconds
    try:
        while time.monotonic() < end or announced[0] < 20:
            change(fd, announced[0] + 1)
            announced[0] += 1
            # What others change all the time is not lent to a kernel at all.
            time.sleep(random.choice((0, 0, 0.002, 0.015)))
    finally:
        announced[1] = 1
    if any([os.waitpid(pid, 0)[1] for pid in pids]):
        sys.exit(f"{name}: stale")
    os.close(fd)
    print(f"{name}: {announced[0]} changes", flush=True)


for each in RACES:
    race(each, float(sys.argv[1]) / len(RACES), sys.argv[2], sys.argv[3:])
