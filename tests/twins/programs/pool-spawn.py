# SPDX-License-Identifier: GPL-2.0-or-later
# Spawned workers that fill a block of shared memory.
import multiprocessing
import sys
from multiprocessing.shared_memory import SharedMemory


def fill(name, index):
    block = SharedMemory(name)
    block.buf[index] = index * 3
    block.close()


if __name__ == "__main__":
    memory = SharedMemory(create=True, size=64)
    with multiprocessing.get_context("spawn").Pool(2) as pool:
        for step in map(int, sys.stdin):
            pool.apply(fill, (memory.name, step))
            print(sum(memory.buf))
    memory.close()
    memory.unlink()
