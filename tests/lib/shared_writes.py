# SPDX-License-Identifier: GPL-2.0-or-later
"""shared_writes.py CASE SECONDS DIR...: writers in several mounts of a directory change one file.

No byte has two writers, so each must find its own bytes as it left them. Prints the number of
changes and of wrong results, and fails if there is a wrong one.
"""
import errno
import fcntl
import mmap
import os
import random
import struct
import sys
import time
import traceback

import async_writes

PAGE = mmap.PAGESIZE
RWF_NOAPPEND = 0x20
CASE, SECONDS, TOPS = sys.argv[1], float(sys.argv[2]), sys.argv[3:]
NAME = f"{CASE}-{os.getpid()}"


def open_in(top, flags=os.O_RDWR):
    return os.open(f"{top}/{NAME}", flags)


def create(size):
    fd = os.open(f"{TOPS[0]}/{NAME}", os.O_WRONLY | os.O_CREAT)
    os.write(fd, bytes(size))
    os.close(fd)


def contents():
    with open(f"{TOPS[-1]}/{NAME}", "rb") as f:
        return f.read()


def rounds():
    end, n = time.monotonic() + SECONDS, 0
    while time.monotonic() < end or n < 20:
        yield n
        n += 1


def together(workers):
    """Runs each worker(index) in a process of its own, and returns the numbers that they return."""
    results, pids = memoryview(mmap.mmap(-1, 8 * len(workers))).cast("Q"), []
    for i, worker in enumerate(workers):
        pids.append(os.fork())
        if not pids[-1]:
            try:
                results[i] = worker(i) or 0
            except BaseException:
                traceback.print_exc()
                os._exit(1)
            os._exit(0)
    if any([os.waitpid(pid, 0)[1] for pid in pids]):
        sys.exit("a writer has failed")
    return list(results)


def cells(ways, noise=()):
    """Each writer fills every len(ways)-th cell, once, so that a loss is never repaired."""
    count = 20000

    def writer(top, way):
        def run(me):
            fd = open_in(top)
            memory, done = mmap.mmap(fd, 8 * count * len(ways)), 0
            for n in rounds():
                if n == count:
                    break
                at, cell = 8 * (n * len(ways) + me), struct.pack("Q", n + 1)
                if way == "pwrite":
                    os.pwrite(fd, cell, at)
                else:
                    memory[at:at + 8] = cell
                if way == "both":
                    os.pwrite(fd, cell, 8 * count * len(ways) + PAGE * (me + 1))
                if way == "sync":
                    memory.flush()
                time.sleep(random.random() / 500)
                done += 1
            os.fsync(fd)
            return done
        return run

    create(8 * count * len(ways) + PAGE * (len(ways) + 2))
    done = together([writer(*way) for way in ways] + list(noise))[:len(ways)]
    found = memoryview(contents()[:8 * count * len(ways)]).cast("Q")
    wrong = sum(found[n * len(ways) + i] != n + 1 for i, ns in enumerate(done) for n in range(ns))
    return sum(done), wrong


def store_and_write():
    return cells([(top, "both") for top in TOPS])


def store_beside_write():
    return cells([(top, way) for top in TOPS for way in ("store", "pwrite")])


def one_node():
    """The kernel drops the pages whenever a reader finds a new mtime."""
    def reader(_):
        fd = open_in(TOPS[0], os.O_RDONLY)
        for _ in rounds():
            os.pread(fd, 1, 0)
    return cells([(TOPS[0], way) for way in ("store", "sync", "pwrite", "pwrite")], [reader])


def truncation():
    def cutter(_):
        fd = open_in(TOPS[0])
        size = os.fstat(fd).st_size
        for n in rounds():
            os.ftruncate(fd, size + (n % 2) * 3 * PAGE)

    def reader(top):
        def run(_):
            fd = open_in(top)
            for _ in rounds():
                os.pread(fd, 4 * PAGE, os.fstat(fd).st_size - 2 * PAGE)
        return run
    ways = [(TOPS[0], "store")] + [(top, way) for top in TOPS[1:] for way in ("store", "pwrite")]
    return cells(ways, [cutter] + [reader(top) for top in TOPS])


def counts_up(fd, at):
    """Counts in a mapping, and returns how often the last value was gone."""
    word, wrong = memoryview(mmap.mmap(fd, 0)).cast("Q"), 0
    for n in rounds():
        wrong += word[at // 8] != n
        word[at // 8] = n + 1
        time.sleep(0)
    return wrong


def copy(start, counter):
    """A range is copied that shares a page with a counter."""
    length = 80 * PAGE + 200

    def copier(_):
        source, fd = os.open(f"{TOPS[0]}/{NAME}.from", os.O_RDWR | os.O_CREAT), open_in(TOPS[0])
        for n in rounds():
            data = bytes([n % 255 + 1]) * length
            os.pwrite(source, data, 0)
            done = 0
            while done < length:
                done += os.copy_file_range(source, fd, length - done, done, start + done)
            assert os.pread(fd, length, start) == data, "the copy is wrong"
        return n

    create(100 * PAGE)
    done, wrong = together([copier, lambda _: counts_up(open_in(TOPS[0]), counter)])
    return done, wrong


def copy_head():
    return copy(PAGE + 100, PAGE)


def copy_tail():
    return copy(PAGE, 82 * PAGE - 8)


def records(done, length):
    """Counts the records of the log that are missing or torn."""
    lines = set(contents().split(b"\n"))
    wrong = sum(record(i, n, length(n))[:-1] not in lines
                for i, ns in enumerate(done) for n in range(ns))
    return sum(done), wrong


def record(writer, n, length):
    return (b"%d %d " % (writer, n)).ljust(length - 1, b"abcdefghij"[writer:writer + 1]) + b"\n"


def appenders(flags, append, length, noise=()):
    def appender(top):
        def run(me):
            fd = open_in(top, flags)
            for n in rounds():
                assert append(fd, record(me, n, length(n))) == length(n)
                time.sleep(random.random() / 500)
            return n + 1
        return run

    create(0)
    workers = [appender(top) for top in TOPS]
    return records(together(workers + list(noise))[:len(workers)], length)


def append_flag():
    return appenders(os.O_WRONLY, lambda fd, data: os.pwritev(fd, [data], 0, os.RWF_APPEND),
                     lambda n: 64 if n < 10 else 20 + n * 977 % 6000)


def append_flag_once():
    """Both find the file quiet, and append at the same moment."""
    done = wrong = 0
    for _ in rounds():
        create(0)
        fds, at = [open_in(top, os.O_WRONLY) for top in TOPS], time.monotonic() + 0.02

        def append(me):
            time.sleep(max(0, at - time.monotonic()))
            return os.pwritev(fds[me], [record(me, 0, 64)], 0, os.RWF_APPEND) == 64
        result = records(together([append] * len(TOPS)), lambda _: 64)
        done, wrong = done + result[0], wrong + result[1]
        for fd in fds:
            os.close(fd)
        os.unlink(f"{TOPS[0]}/{NAME}")
    return done, wrong


def append_pieces():
    def append(fd, data):
        return os.writev(fd, [data[i:i + 4] for i in range(0, len(data), 4)])
    return appenders(os.O_WRONLY | os.O_APPEND, append, lambda n: 64 if n < 10 else 3000)


def append_async(kind):
    """The mount cannot see the flag, so it may refuse the write. No record that it accepts is lost."""
    def append(fd, data):
        while (result := async_writes.write(kind, fd, data, 0, os.RWF_APPEND)) == -errno.EAGAIN:
            pass
        return result
    return appenders(os.O_WRONLY, append, lambda _: 64) if async_writes.has(kind) else (0, 0)


def append_aio():
    return append_async("aio")


def append_ring():
    return append_async("ring")


def stripes_ring():
    """Writers that extend a file by turns, each with its own parts, are never refused."""
    def writer(top):
        def run(me):
            fd = open_in(top, os.O_WRONLY)
            for n in range(200):
                assert async_writes.write("ring", fd, record(me, n, 64), 64 * (n * len(TOPS) + me), 0) == 64
            return 200
        return run

    if not async_writes.has("ring"):
        return 0, 0
    create(0)
    return records(together([writer(top) for top in TOPS]), lambda _: 64)


def overwrite_ring():
    """Neither is one that overwrites another mount's new record under a lock."""
    if not async_writes.has("ring"):
        return 0, 0
    create(0)
    fds = [open_in(top, os.O_WRONLY) for top in TOPS]
    for n in range(50):
        os.pwrite(fds[0], record(1, n, 64), 64 * n)
        fcntl.flock(fds[1], fcntl.LOCK_EX)
        assert async_writes.write("ring", fds[1], record(0, n, 64), 64 * n, 0) == 64
        fcntl.flock(fds[1], fcntl.LOCK_UN)
    return records([50], lambda _: 64)


def no_append_ring():
    def put(fd, data, at):
        assert async_writes.write("ring", fd, data, at, RWF_NOAPPEND) == len(data)
    return no_append(put) if async_writes.has("ring") else (0, 0)


def no_append(put=lambda fd, data, at: os.pwritev(fd, [data], at, RWF_NOAPPEND)):
    """Each node appends records, and keeps their count in a header through the same descriptor."""
    def writer(top):
        def run(me):
            fd = open_in(top, os.O_WRONLY | os.O_APPEND)
            for n in rounds():
                os.write(fd, record(me, n, 64))
                put(fd, b"%7d\n" % (n + 1), 8 * me)
            return n + 1
        return run

    create(8 * len(TOPS))
    try:
        os.pwritev(open_in(TOPS[0]), [b"\0"], 0, RWF_NOAPPEND)
    except OSError:
        return 0, 0  # Linux has the flag since 6.9.
    done = together([writer(top) for top in TOPS])
    header = b"".join(b"%7d\n" % n for n in done)
    wrong = not contents().startswith(header) or len(contents()) != len(header) + 64 * sum(done)
    return sum(done), records(done, lambda _: 64)[1] + wrong


def grow_beside_store(flags):
    """A counter is stored into the page that records are appended to; a reader has it written back."""
    done = wrong = 0
    for _ in rounds():
        create(8)
        stop = mmap.mmap(-1, 1)

        def appender(_):
            fd = open_in(TOPS[-1], os.O_WRONLY | flags)
            os.lseek(fd, 0, os.SEEK_END)
            os.write(fd, b"\n")
            for n in range(50):
                os.write(fd, record(0, n, 16))
            stop[0] = 1
            return n + 1

        def storer(_):
            memory = mmap.mmap(open_in(TOPS[0]), 8)
            while not stop[0]:
                memory[0] = (memory[0] + 1) % 256
                time.sleep(0)

        def reader(_):
            fd = open_in(TOPS[0], os.O_RDONLY)
            while not stop[0]:
                os.pread(fd, 1, 0)
        result = records(together([appender, storer, reader])[:1], lambda _: 16)
        done, wrong = done + result[0], wrong + result[1]
        os.unlink(f"{TOPS[0]}/{NAME}")
    return done, wrong


def append_beside_store():
    return grow_beside_store(os.O_APPEND)


def extend_beside_store():
    return grow_beside_store(0)


def main():
    changes, wrong = globals()[CASE.replace("-", "_")]()
    print(f"{CASE}: {wrong} wrong of {changes}")
    sys.exit(wrong != 0)


main()
