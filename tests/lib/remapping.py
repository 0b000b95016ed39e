#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""remapping.py [STEPS]: keeps writing to about 50 MB, and growing, shrinking and so moving them.

It prints "ready", a line "at STEP" for each SIGUSR1, and after SIGTERM or STEPS steps "result STEPS SUM".
SUM depends on every byte that the program has ever held, and on nothing but the number of steps.
"""
import mmap
import random
import signal
import sys
import time
import zlib

PAGE = 4096
PAGES = range(300, 500)


def main():
    limit = int(sys.argv[1]) if sys.argv[1:] else None
    dice = random.Random(1)
    signals = []
    step = total = 0
    # Python resizes the one kind with mremap(2), and the other with realloc(3).
    areas = [mmap.mmap(-1, PAGES[0] * PAGE, mmap.MAP_PRIVATE) for _ in range(16)]
    areas += [bytearray(PAGES[0] * PAGE) for _ in range(16)]
    for area in areas:
        area[:] = dice.randbytes(PAGE) * PAGES[0]
    for number in signal.SIGTERM, signal.SIGUSR1:
        signal.signal(number, lambda received, _: signals.append(received))
    print("ready", flush=True)
    while step != limit and signal.SIGTERM not in signals:
        step += 1
        area = dice.choice(areas)
        for _ in range(4):
            at = dice.randrange(len(area))
            area[at] = (area[at] + 1 + step % 255) % 256
        if step % 8 == 0:
            size = dice.choice(PAGES) * PAGE
            total = zlib.crc32(area[size:], total)
            kept = min(size, len(area))
            if isinstance(area, mmap.mmap):
                area.resize(size)
            area[kept:] = dice.randbytes(PAGE) * ((size - kept) // PAGE)
        if signal.SIGUSR1 in signals:
            signals.remove(signal.SIGUSR1)
            print("at", step, flush=True)
        if limit is None:
            time.sleep(0.005)
    for area in areas:
        total = zlib.crc32(area, total)
    print("result", step, total, flush=True)


main()
