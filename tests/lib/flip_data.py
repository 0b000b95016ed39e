# SPDX-License-Identifier: GPL-2.0-or-later
"""Flips bits in file data, and keeps files busy meanwhile. For flips.sh and torture.sh.

flip_data.py flip SEED COUNT PATH... flips COUNT bits in these backing files or data directories,
                                     and prints file, offset and old value of each byte
flip_data.py load SEED FILE STOP     writes parts of FILE and reads them back, until STOP exists
"""
import contextlib
import os
import pathlib
import random
import signal
import subprocess
import sys
import time
from collections.abc import Iterator

BLOCK = 4096
LOAD_SIZE = 1 << 20


@contextlib.contextmanager
def cfsd_stopped() -> Iterator[None]:
    """Otherwise cfsd could truncate a file between the read and the write of a flip."""
    pids = [int(pid) for pid in subprocess.check_output(["pidof", "cfsd"]).split()]
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def flip_in(path: pathlib.Path, rng: random.Random) -> bool:
    """A block of zeros may be a hole, which has no bits on the disk."""
    with contextlib.suppress(FileNotFoundError), cfsd_stopped(), open(path, "r+b", 0) as f:
        size = os.fstat(f.fileno()).st_size
        at = rng.randrange(max(size, 1))
        if not any(os.pread(f.fileno(), BLOCK, at - at % BLOCK)):
            return False
        old = os.pread(f.fileno(), 1, at)[0]
        os.pwrite(f.fileno(), bytes([old ^ 1 << rng.randrange(8)]), at)
        print(path, at, old)
        return True
    return False


def flip(rng: random.Random, count: int, places: list[str]) -> None:
    paths = sorted(path for place in map(pathlib.Path, places)
                   for path in ([place] if place.is_file() else place.glob("??/*")))
    for _ in range(100 * count if paths else 0):
        count -= flip_in(rng.choice(paths), rng)
        if not count:
            return


def load(rng: random.Random, path: str, stop: str) -> None:
    """Most writes cover a part of a block, so the rest of a damaged block must be repaired."""
    expected = bytearray(rng.randbytes(LOAD_SIZE))
    with open(path + ".new", "wb") as f:
        f.write(expected)
        f.flush()
        os.fsync(f.fileno())
    os.rename(path + ".new", path)
    fd, rounds = os.open(path, os.O_RDWR), 0
    while not os.path.exists(stop):
        at = rng.randrange(LOAD_SIZE)
        data = rng.randbytes(min(rng.choice([1, 100, BLOCK, 3 * BLOCK]), LOAD_SIZE - at))
        expected[at:at + len(data)] = data
        if os.pwrite(fd, data, at) != len(data):
            sys.exit(f"{path}: a short write at {at}")
        os.fsync(fd)
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        at = rng.randrange(LOAD_SIZE)
        if os.pread(fd, 16 * BLOCK, at) != expected[at:at + 16 * BLOCK]:
            sys.exit(f"{path}: wrong bytes from {at} on")
        rounds += 1
        time.sleep(0.02)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    if os.pread(fd, LOAD_SIZE + 1, 0) != expected:
        sys.exit(f"{path}: wrong bytes at the end")
    print(rounds)


if __name__ == "__main__":
    if sys.argv[1] == "flip":
        flip(random.Random(sys.argv[2]), int(sys.argv[3]), sys.argv[4:])
    else:
        load(random.Random(sys.argv[2]), sys.argv[3], sys.argv[4])
