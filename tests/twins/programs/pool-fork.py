# SPDX-License-Identifier: GPL-2.0-or-later
# A pool of forked workers with a shared counter.
import multiprocessing
import sys

total = multiprocessing.get_context("fork").Value("q")


def work(n):
    with total.get_lock():
        total.value += n
    return sum(i * i % n for i in range(10000))


with multiprocessing.get_context("fork").Pool(3) as pool:
    for step in map(int, sys.stdin):
        print(pool.map(work, range(step, step + 4)), total.value)
