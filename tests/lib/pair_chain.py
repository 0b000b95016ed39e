#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""A job whose output shows any lost, repeated or replaced step.

`run DIR` answers each line of its input with random bytes and a hash of all lines so far. It keeps
the lines in its memory, and in files and a database in DIR.
`check COUNT` verifies that output.
"""
import hashlib
import mmap
import os
import pathlib
import sqlite3
import sys
import time

SLOTS, SLOT = 2048, 4096


def link(before, number, salt):
    return f"{number} {salt} {hashlib.sha256(before.encode()).hexdigest()}\n"


def run(directory):
    memory = mmap.mmap(-1, SLOTS * SLOT, mmap.MAP_PRIVATE)
    memory.write(b"-" * SLOTS * SLOT)
    expected = [b"-" * 16] * SLOTS
    last, line = directory / "last", ""
    last.write_text(line)
    database = sqlite3.connect(directory / "db", timeout=60, isolation_level=None)
    database.execute("create table lines (line)")
    with open(directory / "log", "a") as log:
        for number in map(int, sys.stdin):
            assert last.read_text() == line, "the renamed file is of another epoch"
            salt = os.urandom(8).hex()
            slot, dropped = int(salt[:8], 16) % SLOTS, int(salt[8:], 16) % SLOTS
            expected[slot] = memory[slot * SLOT:slot * SLOT + 16] = salt.encode()
            memory.madvise(mmap.MADV_DONTNEED, dropped * SLOT, SLOT)
            expected[dropped] = bytes(16)
            line = link(line, number, salt)
            (directory / "next").write_text(line)
            (directory / "next").rename(last)
            if number % 10 == 0:
                assert database.execute("insert into lines values (?)", [line]).lastrowid == number // 10
                time.sleep(0.2)  # An epoch needs a moment without locks.
            for stream in log, sys.stdout:
                print(line, end="", file=stream, flush=True)
    assert expected == [memory[i * SLOT:i * SLOT + 16] for i in range(SLOTS)], "damaged memory"
    sys.exit(7)


def check(count):
    before, number = "", 0
    for number, line in enumerate(sys.stdin, 1):
        assert line == link(before, number, line.split()[1]), f"line {number} is {line}"
        before = line
    assert number == count, f"{number} lines instead of {count}"


if sys.argv[1] == "run":
    run(pathlib.Path(sys.argv[2]))
else:
    check(int(sys.argv[2]))
