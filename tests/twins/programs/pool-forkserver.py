# SPDX-License-Identifier: GPL-2.0-or-later
# A fork server that replaces its workers, and a manager.
import multiprocessing
import sys


def record(results, n):
    results[n] = n ** 3


if __name__ == "__main__":
    context = multiprocessing.get_context("forkserver")
    with context.Manager() as manager, context.Pool(2, maxtasksperchild=8) as pool:
        cubes = manager.dict()
        for step in map(int, sys.stdin):
            pool.apply(record, (cubes, step))
            print(sum(cubes.values()))
