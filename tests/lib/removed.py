# SPDX-License-Identifier: GPL-2.0-or-later
"""removed.py HERE THERE [PID]: what is open in the mount HERE stays usable without its name.

THERE is the same directory in another mount. PID is the daemon of HERE, which is killed once.
"""
import itertools
import os
import signal
import socket
import stat
import sys
import time


def make_socket(path):
    with socket.socket(socket.AF_UNIX) as s:
        os.chdir(os.path.dirname(path))
        s.bind(os.path.basename(path))


def make_file(path):
    with open(path, "w") as file:
        file.write("contents")


KINDS = {
    "fifo": (os.mkfifo, os.O_RDWR),
    "device": (lambda path: os.mknod(path, stat.S_IFCHR | 0o666, os.makedev(1, 3)), os.O_RDWR),
    "directory": (os.mkdir, os.O_RDONLY),
    "directory-path": (os.mkdir, os.O_PATH),
    "socket": (make_socket, os.O_PATH),
    "file": (make_file, os.O_PATH),
    "symlink": (lambda path: os.symlink("target", path), os.O_PATH | os.O_NOFOLLOW),
}


def remove(path, make):
    (os.rmdir if make is os.mkdir else os.unlink)(path)


def replace(path, make):
    make(path + ".new")
    os.rename(path + ".new", path)


def lasting(st):
    return st.st_ino, st.st_mode, st.st_uid, st.st_gid, st.st_rdev, st.st_size, st.st_mtime_ns


def check(kind, fd, before):
    st = os.fstat(fd)
    assert st.st_nlink == 0 and lasting(st) == lasting(before), f"{lasting(st)}, {lasting(before)}"
    assert os.fstatvfs(fd).f_blocks > 0
    if kind == "file":
        with open(f"/proc/self/fd/{fd}") as file:
            assert file.read() == "contents"
    if kind == "symlink":
        assert os.readlink("", dir_fd=fd) == "target"
    if KINDS[kind][1] & os.O_PATH:
        return
    os.fchmod(fd, 0o751)
    os.fchown(fd, 12, 34)
    os.utime(fd, (1000, 2000))
    st = os.fstat(fd)
    assert (st.st_mode & 0o7777, st.st_uid, st.st_gid, st.st_mtime) == (0o751, 12, 34, 2000), st
    assert os.listxattr(fd) == []
    if kind == "directory":
        os.fsync(fd)
        assert os.listdir(fd) == []
        return
    again = os.open(f"/proc/self/fd/{fd}", os.O_WRONLY)
    assert os.write(again, b"line") == 4
    assert os.read(fd, 4) == (b"line" if kind == "fifo" else b"")


def inodes(top):
    st = os.statvfs(top)
    return st.f_files - st.f_ffree


def wait_for_inodes(top, count):
    """The server keeps an inode for a moment when another process may be on its way to it."""
    deadline = time.monotonic() + 150
    while inodes(top) > count:
        assert time.monotonic() < deadline, "the server does not free the inodes"
        time.sleep(0.1)


def main(here, there, daemon=None):
    used_before, held = inodes(here), []
    for kind, top, end in itertools.product(KINDS, (here, there), (remove, replace)):
        name, (make, flags) = f"{kind}-{end.__name__}-{len(held)}", KINDS[kind]
        make(f"{here}/{name}")
        # The kernel always keeps the attributes that answer a change, so the time is known.
        os.utime(f"{here}/{name}", (10, 20), follow_symlinks=False)
        fd = os.open(f"{here}/{name}", flags)
        held.append((name, kind, fd, os.fstat(fd)))
        end(f"{top}/{name}", make)
        if end is replace:
            remove(f"{top}/{name}", make)

    wait_for_inodes(here, used_before + sum(kind in ("file", "symlink") for _, kind, *_ in held))
    if daemon:
        os.kill(int(daemon), signal.SIGKILL)
    for name, *what in held:
        print(name, flush=True)
        check(*what)
    for _, _, fd, _ in held:
        os.close(fd)
    wait_for_inodes(here, used_before)


main(*sys.argv[1:])
