# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs on a node: changes or reads files, as the JSON on standard input says."""
import errno
import json
import mmap
import os
import random
import stat
import sys
import zlib

MIB = 1 << 20
UNREADABLE = "EIO"


def content(seed, size):
    """Has no zero byte, so the model can tell data from holes."""
    return random.Random(seed).randbytes(size).replace(b"\0", b"\1")


def create(path, owner):
    open(path, "xb").close()
    os.chown(path, owner, 0)


def write(path, offset, size, seed):
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(content(seed, size))


def copy(source, path):
    with open(source, "rb") as old, open(path, "r+b") as new:
        while os.copy_file_range(old.fileno(), new.fileno(), 16 * MIB):
            pass


OPERATIONS = {f.__name__: f for f in (create, write, copy, os.truncate, os.chmod, os.mkdir, os.symlink,
                                      os.link, os.rename, os.unlink, os.rmdir)}


def change(top, operations, in_outage):
    """Returns the name of the first error, or None. Syncs in both cases."""
    os.chdir(top)
    os.umask(0o022)
    try:
        for name, *arguments in operations:
            OPERATIONS[name](*arguments)
    except OSError as error:
        return errno.errorcode[error.errno]
    finally:
        if in_outage:  # a sync of the whole mount would wait for the filesystems that are down
            os.fsync(os.open(top, os.O_RDONLY))
        else:
            os.getxattr(top, "system.cfs.synced")
    return None


def checksums(path, size):
    """One for each MiB, read past the page cache."""
    sums = []
    buffer = mmap.mmap(-1, MIB)
    fd = os.open(path, os.O_RDONLY | os.O_DIRECT)
    for offset in range(0, size, MIB):
        crc, end = 0, min(offset + MIB, size)
        try:
            while offset < end and (count := os.preadv(fd, [memoryview(buffer)[:end - offset]], offset)):
                crc = zlib.crc32(buffer[:count], crc)
                offset += count
        except OSError as error:
            crc = errno.errorcode[error.errno]
        sums.append(crc)
    os.close(fd)
    return sums


def walk(top, prefix=""):
    for name in os.listdir(f"{top}/{prefix}"):
        if name.startswith("fs") or name == "proc":  # other filesystems
            continue
        path = prefix + name
        info = os.lstat(f"{top}/{path}")
        sums = []
        if stat.S_ISDIR(info.st_mode):
            yield from walk(top, path + "/")
        elif stat.S_ISLNK(info.st_mode):
            sums = [zlib.crc32(os.readlink(f"{top}/{path}").encode())]
        else:
            sums = checksums(f"{top}/{path}", info.st_size)
        yield path, [stat.filemode(info.st_mode), info.st_uid, *sums]


def read(*tops):
    return [dict(walk(top)) for top in tops]


def df(*paths):
    return [{"size": s.f_blocks * s.f_frsize, "used": (s.f_blocks - s.f_bfree) * s.f_frsize,
             "available": s.f_bavail * s.f_frsize} for s in map(os.statvfs, paths)]


if __name__ == "__main__":
    print(json.dumps({"change": change, "read": read, "df": df}[sys.argv[1]](*json.load(sys.stdin))))
