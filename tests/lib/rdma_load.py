# SPDX-License-Identifier: GPL-2.0-or-later
"""Bulk load for tests/guests/rdma.sh.

rdma_load.py write DIR STOP   writes and syncs files until the file STOP exists; prints each number
rdma_load.py check DIR COUNT  compares the first COUNT files with what was written
rdma_load.py hold MIB         fills memory, and checks it at SIGTERM
"""
import os
import random
import signal
import sys
import time
import zlib

SIZE = 512 << 10
FILES_MAX = 500


def content(number):
    return random.Random(number).randbytes(SIZE)


def write(directory, stop):
    os.makedirs(directory)
    for number in range(FILES_MAX):
        if os.path.exists(stop):
            break
        with open(f"{directory}/{number}", "wb") as file:
            file.write(content(number))
            file.flush()
            os.fsync(file.fileno())
        print(number, flush=True)
        time.sleep(1)
    print("done")


def check(directory, count):
    for number in range(int(count)):
        with open(f"{directory}/{number}", "rb") as file:
            if file.read() != content(number):
                sys.exit(f"{directory}/{number} differs from what was written")


def hold(mib):
    memory = os.urandom(int(mib) << 20)
    checksum = zlib.crc32(memory)

    def report(*_):
        print("intact" if zlib.crc32(memory) == checksum else "FAIL", "on", os.uname().nodename)
        sys.exit()

    signal.signal(signal.SIGTERM, report)
    print("ready", flush=True)
    while True:
        time.sleep(1)


{"write": write, "check": check, "hold": hold}[sys.argv[1]](*sys.argv[2:])
