#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Works in a directory until the file `stop` is in it, and notices every byte, name and answer that is not as it must be.

   restarts.py DIR

Each worker is a process. All must see what they would see on a disk, while the mount's daemon is killed again and again.
Says how much each did.
"""
import fcntl, os, random, sys, time

root = sys.argv[1]
stop = os.path.join(root, "stop")


def going():
    return not os.path.exists(stop)


def blocks(d):
    """Blocks of a file that is open all the time, and has no name."""
    fd = os.open(d + "/blocks", os.O_RDWR | os.O_CREAT | os.O_EXCL)
    os.unlink(d + "/blocks")
    size, held, rnd, n = 6000, {}, random.Random(1), 0
    while n % 16 or going():
        i = rnd.randrange(200)
        if i in held and rnd.random() < 0.5:
            got = os.pread(fd, size, i * size)
            assert got == held[i] * size, "block %d is not what was written" % i
        else:
            held[i] = bytes([rnd.randrange(1, 255)])
            assert os.pwrite(fd, held[i] * size, i * size) == size
        n += 1
    return n


def bulk(d):
    """Writes of the largest size, which take the daemon long to read."""
    fd = os.open(d + "/bulk", os.O_RDWR | os.O_CREAT | os.O_EXCL)
    size, n = 1 << 20, 0
    while going():
        data = bytes([n % 251]) * size
        assert os.pwrite(fd, data, n % 8 * size) == size
        assert n % 5 or os.pread(fd, size, n % 8 * size) == data, "a block is not what was written"
        n += 1
    return n


def appends(d):
    """Each line once, in order."""
    f = os.open(d + "/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    n = 0
    while n % 16 or going():
        os.write(f, b"%d\n" % n)
        n += 1
    with open(d + "/log", "rb") as f:
        assert f.read() == b"".join(b"%d\n" % i for i in range(n)), "lines are missing, or there twice"
    return n


def names(d):
    """Made, moved and removed once: done twice each would fail."""
    n = 0
    while n % 8 or going():
        os.mkdir(d + "/a")
        os.close(os.open(d + "/a/f", os.O_CREAT | os.O_EXCL | os.O_WRONLY))
        os.rename(d + "/a/f", d + "/a/g")
        os.link(d + "/a/g", d + "/a/h")
        os.unlink(d + "/a/g")
        os.unlink(d + "/a/h")
        os.rmdir(d + "/a")
        n += 1
    return n


def listing(d):
    """Read slowly: each name once."""
    want = {"name-%d-%s" % (i, "x" * 200) for i in range(500)}
    for name in want:
        os.close(os.open(d + "/" + name, os.O_CREAT | os.O_WRONLY))
    n = 0
    while not n or going():
        got = []
        with os.scandir(d) as entries:
            for e in entries:
                got.append(e.name)
                if len(got) % 50 == 0:
                    time.sleep(0.02)
        assert len(got) == len(want) and set(got) == want, "%d names, %d different" % (len(got), len(set(got)))
        n += 1
    return n


def locks(d):
    """Held all the time: whoever tries them elsewhere must not get them. A second process here neither."""
    f = os.open(d + "/lock", os.O_RDWR | os.O_CREAT)
    fcntl.lockf(f, fcntl.LOCK_EX, 10, 0)
    fcntl.flock(f, fcntl.LOCK_EX)
    n = 0
    while going():
        fcntl.lockf(f, fcntl.LOCK_EX, 10, 100)
        fcntl.lockf(f, fcntl.LOCK_UN, 10, 100)
        n += 1
    return n


def run(worker, out):
    d = os.path.join(root, worker.__name__)
    try:
        os.mkdir(d)
        out.write("%s: %d\n" % (worker.__name__, worker(d)))
        out.flush()
        os._exit(0)
    except BaseException as e:
        out.write("%s FAILED: %s: %s\n" % (worker.__name__, type(e).__name__, e))
        out.flush()
        os._exit(1)


pids = []
for worker in (blocks, bulk, appends, names, listing, locks):
    pid = os.fork()
    if pid == 0:
        run(worker, sys.stdout)
    pids.append(pid)
sys.exit(any(os.waitpid(pid, 0)[1] for pid in pids))
