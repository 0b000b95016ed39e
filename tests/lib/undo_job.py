#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""The programs of tests/system/undo.sh.

change SEED COUNT DIR...  makes random changes; it exits with 3 at the first EIO
list DIR...               prints all that a rollback restores
store FILE FLAG           opens FILE, creates FLAG, and stores through a mapping once FLAG is gone
"""
import contextlib
import errno
import hashlib
import mmap
import os
import random
import sqlite3
import stat
import struct
import sys
import time

# Random names are often of the wrong kind.
EXPECTED = {errno.ENOENT, errno.EEXIST, errno.ENOTDIR, errno.EISDIR, errno.ENOTEMPTY,
            errno.EINVAL, errno.EPERM, errno.ELOOP, errno.ENODATA}


def write(path, flags, data, offset=0):
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | flags), "wb", buffering=0) as f:
        os.pwrite(f.fileno(), data, offset)


def replace(path, data):
    write(path + ".new", os.O_TRUNC, data)
    os.rename(path + ".new", path)


def store(path, data, flag=None):
    with open(path, "r+b") as f:
        if flag:
            write(flag, 0, b"")
            while os.path.exists(flag):
                time.sleep(0.05)
        size = min(len(data), os.fstat(f.fileno()).st_size)
        if size:
            with mmap.mmap(f.fileno(), size) as memory:
                memory[:] = data[:size]


def copy(source, target):
    with open(source, "rb") as a, open(target, "r+b") as b:
        os.copy_file_range(a.fileno(), b.fileno(), 100000, 0, 100)


def transact(path, key, data):
    try:
        with contextlib.closing(sqlite3.connect(path)) as db, db:
            db.execute("create table if not exists t (k primary key, v)")
            db.execute("replace into t values (?, ?)", (key, data))
    except sqlite3.OperationalError as e:
        raise OSError(errno.EIO, str(e))


def set_acl(path, user):
    entries = [(1, 7, -1), (2, 5, user), (4, 5, -1), (16, 5, -1), (32, 0, -1)]
    value = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", *e) for e in entries)
    kind = "default" if user % 2 and os.path.isdir(path) else "access"
    os.setxattr(path, "system.posix_acl_" + kind, value)


def change_one(rng, top):
    dirs = [f"{top}/d{rng.randrange(3)}" + rng.choice(["", "", "/sub"]) for _ in range(2)]
    a, b = (f"{rng.choice([top, d])}/f{rng.randrange(5)}" for d in dirs)
    data = rng.randbytes(rng.choice([10, 3000, 70000]))
    number = rng.randrange(100000)
    rng.choice([
        lambda: write(a, os.O_APPEND, data),
        lambda: write(a, 0, data, number),
        lambda: write(a, os.O_TRUNC, data),
        lambda: replace(a, data),
        lambda: store(a, data),
        lambda: copy(a, b),
        lambda: transact(top + "/db", number % 20, data),
        lambda: os.truncate(a, number),
        lambda: os.unlink(a),
        lambda: os.rename(a, b),
        lambda: os.link(a, b),
        lambda: os.symlink("f0", a),
        lambda: os.mkdir(dirs[0]),
        lambda: os.rmdir(dirs[0]),
        lambda: os.rename(*dirs),
        lambda: os.chmod(rng.choice([a, dirs[0]]), number & 0o7777),
        lambda: os.chown(a, number % 3, number % 5),
        lambda: os.utime(a, (number, number)),
        lambda: os.setxattr(a, "user.x", data[:number % 3]),
        lambda: os.removexattr(a, "user.x"),
        lambda: set_acl(rng.choice([a, dirs[0]]), number % 100),
    ])()


def change(seed, count, *tops):
    rng = random.Random(seed)
    for _ in range(int(count)):
        try:
            change_one(rng, rng.choice(tops))
        except OSError as e:
            if e.errno == errno.EIO:
                print(e, file=sys.stderr)
                sys.exit(3)
            if e.errno not in EXPECTED:
                raise


def show(*paths):
    for path in paths:
        s = os.lstat(path)
        print(path, s.st_ino, oct(s.st_mode), s.st_nlink, s.st_uid, s.st_gid, s.st_size,
              s.st_mtime_ns)
        if stat.S_ISLNK(s.st_mode):
            print(path, os.readlink(path))
            continue
        for name in os.listxattr(path):
            print(path, name, os.getxattr(path, name))
        if stat.S_ISDIR(s.st_mode):
            show(*(f"{path}/{name}" for name in sorted(os.listdir(path))))
        else:
            with open(path, "rb") as f:
                print(path, hashlib.sha1(f.read()).hexdigest())


if __name__ == "__main__":
    verbs = {"change": change, "list": show, "store": lambda path, flag: store(path, b"new", flag)}
    verbs[sys.argv[1]](*sys.argv[2:])
