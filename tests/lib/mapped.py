# SPDX-License-Identifier: GPL-2.0-or-later
"""mapped.py DIR DIR CASE [PID]: what is done in one mount of a directory must be seen in the other."""
import contextlib
import errno
import glob
import mmap
import os
import signal
import sqlite3
import struct
import subprocess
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


def must_be_kept(fd, at, value):
    """Both mounts have a conflict file of FD with VALUE at AT."""
    name = os.path.basename(os.readlink(f"/proc/self/fd/{fd}"))
    for top in sys.argv[1:3]:
        found = []
        for path in glob.glob(f"{top}/{name}.conflict-*"):
            with open(path, "rb") as kept:
                found.append(os.pread(kept.fileno(), len(value), at))
        assert value in found, f"no conflict file in {top} has the store at {at}: {found}"


def late(here, there, pid, next_server=None):
    """A page that comes late must not take back what was written meanwhile; the other pages are welcome."""
    memory, writer = mmap.mmap(here, 0), os.open(f"/proc/self/fd/{there}", os.O_WRONLY)
    os.listdir(sys.argv[1])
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
    must_be_kept(here, 0, b"\1")
    if os.pread(there, 1, 100 * PAGE) != b"\1":
        must_be_kept(here, 100 * PAGE, b"\1")
    while memory[2000:2004] != b"kept":
        time.sleep(0.01)
    memory[0] = 2
    assert os.pread(there, 1, 0) == b"\2"


def merged(here, there, pid):
    """In a file that both mounts use, a late store is refused only if it hits the same bytes."""
    memory, writer = mmap.mmap(here, 0), os.open(f"/proc/self/fd/{there}", os.O_WRONLY)
    for value, at in (1, 2000), (2, 0):
        assert memory[0] == value - 1
        os.pwrite(writer, b"\0", 3000)
        memory[0] = value
        with stopped(pid):
            os.pwrite(writer, b"kept", at)
        try:
            os.fsync(here)
            assert at and os.pread(there, 1, 0) == b"\1", "a store is lost without a word"
        except OSError as error:
            assert error.errno == errno.EIO and not at
            must_be_kept(here, 0, b"\2")
        assert os.pread(there, 4, at) == b"kept"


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


def path_of(top, case):
    return f"{top}/{case}-{os.getpid()}"


def attributes(here, there):
    """Blocks, holes and times show a store at once, whatever the observer has cached."""
    memory, paths = mmap.mmap(here, 0), [path_of(top, "attributes") for top in sys.argv[1:3]]

    def listed():
        os.listdir(sys.argv[2])
        return os.stat(paths[1])

    looks = [lambda: os.fstat(there), lambda: os.stat(paths[1]), listed, lambda: os.fstat(here),
             lambda: os.stat(paths[0])]
    page = 0
    for look in looks * 3:
        before = look()
        page += 2
        memory[page * PAGE] = 1
        after = look()
        assert after.st_blocks == before.st_blocks + PAGE // 512, f"page {page} is not counted"
        assert after.st_mtime_ns > before.st_mtime_ns and after.st_size == PAGES * PAGE

    memory[200 * PAGE] = 1
    assert os.lseek(there, 100 * PAGE, os.SEEK_DATA) == 200 * PAGE
    memory[201 * PAGE] = 1
    assert os.lseek(there, 200 * PAGE, os.SEEK_HOLE) == 202 * PAGE

    for value in 2, 3:
        before = os.fstat(there)
        memory[200 * PAGE] = value
        assert os.fstat(there).st_mtime_ns > before.st_mtime_ns, "a store over data leaves the time"

    for path in paths:
        memory[200 * PAGE] += 1
        os.utime(path, (1000, 1000))
        memory.flush()
        assert os.fstat(there).st_mtime == 1000, "an earlier store has replaced the time that was set"


def copies(_here, _there):
    """Tools that skip holes copy the stores, on the storing node and on the other."""
    tools = 'cp "$0" copy', 'cp --reflink=never --sparse=always "$0" copy', 'tar -Sc "$0" | tar -xO >copy'
    for i, (top, tool) in enumerate((top, tool) for top in sys.argv[1:3] for tool in tools):
        fd = os.open(f"{sys.argv[1]}/sparse{i}", os.O_RDWR | os.O_CREAT)
        os.ftruncate(fd, PAGES * PAGE)
        memory = mmap.mmap(fd, 0)
        # The shell starts before the store: its execve(2) closes the file, which writes pages back.
        shell = subprocess.Popen(["sh", "-c", f"echo; read _; {tool}", f"sparse{i}"], cwd=top,
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        shell.stdout.readline()
        memory[500000:500004] = b"DATA"
        shell.communicate(b"\n")
        with open(f"{top}/copy", "rb") as copy:
            assert shell.returncode == 0 and copy.read() == memory[:], f"{tool} in {top} misses a store"


def main(first, second, case, *args):
    name = f"{case}-{os.getpid()}"
    here = os.open(f"{first}/{name}", os.O_RDWR | os.O_CREAT)
    os.ftruncate(here, PAGES * PAGE)
    there = os.open(f"{second}/{name}", os.O_RDONLY)
    cases = busy, turns, killed, late, merged, wal, cut, attributes, copies
    {f.__name__: f for f in cases}[case](here, there, *args)


main(*sys.argv[1:])
