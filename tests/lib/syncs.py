#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""syncs.py write|check DIRECTORY JOURNAL [--kills N] [--all]

`write` has several threads write files and sync at once, while it kills the mount's daemon N times.
Each call that returns is noted in JOURNAL, which lies elsewhere. After a power loss, `check` reads
what the journal names. Every other file is written through a mapping, which stays until the sync
has returned. With --all the call is sync(2), and otherwise syncfs(2)."""
import argparse
import ctypes
import mmap
import os
import random
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

THREADS = 4
ROUNDS = 6
SIZE = 100_000
libc = ctypes.CDLL(None, use_errno=True)


def contents(name):
    return random.Random(name).randbytes(SIZE)


def sync(fd, is_all):
    if is_all:
        libc.sync()
    elif libc.syncfs(fd) < 0:
        raise OSError(ctypes.get_errno(), "syncfs")


def write_and_sync(args, name, is_mapped):
    with open(f"{args.directory}/{name}", "w+b", buffering=0) as file:
        if not is_mapped:
            file.write(contents(name))
            sync(file.fileno(), args.all)
            return
        file.truncate(SIZE)
        with mmap.mmap(file.fileno(), SIZE) as mapping:
            mapping[:] = contents(name)
            sync(file.fileno(), args.all)


def work(args, thread, killed):
    names = []
    while len(names) < ROUNDS or not killed.is_set():
        name = f"{thread}-{len(names)}"
        write_and_sync(args, name, (thread + len(names)) % 2)
        names.append(name)
    return names


def kill_daemons(args):
    for _ in range(args.kills):
        time.sleep(random.uniform(0, 0.2))
        subprocess.run(["pkill", "-KILL", "-x", "mount.fuse.cfs"], check=False)
        os.statvfs(args.directory)


def write(args):
    killed = threading.Event()
    with ThreadPoolExecutor(THREADS) as pool:
        workers = [pool.submit(work, args, i, killed) for i in range(THREADS)]
        try:
            kill_daemons(args)
        finally:
            killed.set()
    with open(args.journal, "w") as journal:
        journal.writelines(f"{name}\n" for worker in workers for name in worker.result())


def is_whole(args, name):
    try:
        with open(f"{args.directory}/{name}", "rb") as file:
            return file.read() == contents(name)
    except FileNotFoundError:
        return False


def check(args):
    with open(args.journal) as journal:
        names = journal.read().split()
    lost = [name for name in names if not is_whole(args, name)]
    print(f"{len(lost)} of {len(names)} synced files are lost or wrong", *lost)
    sys.exit(bool(lost) or len(names) < THREADS * ROUNDS)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("verb", choices=["write", "check"])
    parser.add_argument("directory")
    parser.add_argument("journal")
    parser.add_argument("--kills", type=int, default=0)
    parser.add_argument("--all", action="store_true")
    args = parser.parse_args()
    (write if args.verb == "write" else check)(args)


main()
