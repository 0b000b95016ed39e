# SPDX-License-Identifier: GPL-2.0-or-later
"""twin_writer.py DIR TWIN STOP: makes the same random changes in both directories until STOP exists.

Any error ends it. It prints its longest pause in ms.
"""
import os
import random
import sys
import time


def change(top, seed):
    rng = random.Random(seed)
    path, what = f"{top}/w{rng.randrange(12)}", rng.randrange(10)
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    if what == 0:
        os.unlink(path)
    elif what == 1:
        os.ftruncate(fd, rng.randrange(1 << 19))
    else:
        os.pwrite(fd, rng.randbytes(rng.randrange(1 << 15)), rng.randrange(1 << 19))
    if what > 6 and top == sys.argv[1]:
        os.fsync(fd)
    os.close(fd)


longest = 0
while not longest or not os.path.exists(sys.argv[3]):
    number, began = random.random(), time.monotonic()
    change(sys.argv[1], number)
    longest = max(longest, time.monotonic() - began)
    change(sys.argv[2], number)
    time.sleep(0.02)
print(round(longest * 1000))
