# SPDX-License-Identifier: GPL-2.0-or-later
"""mapped.py DIR DIR CASE [PID]: what is done in one mount of a directory must be seen in the other."""
import contextlib
import errno
import mmap
import os
import signal
import sqlite3
import struct
import sys
import time

PAGE, PAGES = 4096, 256


def store(memory, value):
    words = memoryview(memory).cast("Q")
    for at in range(0, len(words), PAGE // 8):
        words[at] = value


def must_find(fd, least):
    for page in reversed(range(PAGES)):
        value, = struct.unpack("Q", os.pread(fd, 8, page * PAGE))
        if value < least:
            sys.exit(f"page {page} has {value}, but {least} was stored before the read")


def busy(here, there):
    memory, stored = mmap.mmap(here, 0), memoryview(mmap.mmap(-1, 8)).cast("Q")
    end = time.monotonic() + 3
    if not os.fork():
        while time.monotonic() < end or stored[0] < 3:
            store(memory, stored[0] + 1)
            stored[0] += 1
        os._exit(0)
    while not os.waitpid(-1, os.WNOHANG)[0]:
        must_find(there, stored[0])
    assert stored[0] >= 3


def turns(here, there, pid):
    """Both store and load in turn, for as long as that process lives."""
    one, other = mmap.mmap(here, PAGE), mmap.mmap(os.open(f"/proc/self/fd/{there}", os.O_RDWR), PAGE)
    value = 0
    while os.path.exists(f"/proc/{pid}"):
        one[0] = value = (value + 1) % 256
        assert other[0] == value, "a load misses a store that was over"
        one, other = other, one


def killed(here, there, pid):
    memory = mmap.mmap(here, 0)
    store(memory, 1)
    os.kill(int(pid), signal.SIGKILL)
    must_find(there, 1)


@contextlib.contextmanager
def stopped(pid):
    os.kill(int(pid), signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(int(pid), signal.SIGCONT)


def late(here, there, pid, next_server=None):
    """A page that comes late must not take back what was written meanwhile; the other pages are welcome."""
    memory, writer = mmap.mmap(here, 0), os.open(f"/proc/self/fd/{there}", os.O_WRONLY)
    memory[0] = memory[100 * PAGE] = 1
    with stopped(pid):
        os.pwrite(writer, b"kept", 2000)
        os.fsync(writer)
        if next_server:
            with open(f"{sys.argv[2]}/proc/cluster/cfs/root/server", "w") as server:
                server.write(next_server)
    try:
        os.fsync(here)
        sys.exit("a store is lost without a word, or the write is")
    except OSError as error:
        assert error.errno == errno.EIO
    assert os.pread(there, 4, 2000) == b"kept" and (next_server or os.pread(there, 1, 100 * PAGE) == b"\1")
    while memory[2000:2004] != b"kept":
        time.sleep(0.01)
    memory[0] = 2
    assert os.pread(there, 1, 0) == b"\2"


def wal(_here, _there, pid):
    """SQLite keeps the end of its log in mapped memory: who finds an old one writes over commits."""
    first, second = (sqlite3.connect(f"{top}/wal.db", isolation_level=None) for top in sys.argv[1:3])
    first.executescript("pragma journal_mode=wal; create table t(x)")
    second.execute("select * from t").fetchall()
    first.execute("insert into t values(1)")
    with stopped(pid):
        second.execute("insert into t values(2)")
        assert second.execute("select * from t").fetchall() == [(1,), (2,)], "a commit is lost"


def cut(here, there):
    """The kernel judges by the size it knows whether two ranges of one file overlap."""
    os.truncate(f"/proc/self/fd/{there}", PAGE)
    assert os.copy_file_range(here, here, 4 * PAGE, 0, 2 * PAGE) == PAGE


def main(first, second, case, *args):
    name = f"{case}-{os.getpid()}"
    here = os.open(f"{first}/{name}", os.O_RDWR | os.O_CREAT)
    os.ftruncate(here, PAGES * PAGE)
    there = os.open(f"{second}/{name}", os.O_RDONLY)
    {"busy": busy, "turns": turns, "killed": killed, "late": late, "wal": wal, "cut": cut}[case](here, there, *args)


main(*sys.argv[1:])
