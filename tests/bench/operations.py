# SPDX-License-Identifier: GPL-2.0-or-later
"""The files and the operations of `growth --operations`. These functions run in a node.

SCALE is 1 or 10. An operation's job is the same at both, unless it is declared with grows=True.
"""
import ctypes
import fcntl
import os
import random
import shutil
import subprocess

MIB, BLOCK, CALLS = 1 << 20, 4096, 500
TREE, WIDE, SPOOL, LARGE = (f"/cluster/{name}" for name in ("tree", "wide", "spool", "large"))
IMAGE, SPARSE, RESERVED = "/cluster/spread/image", "/cluster/holes/sparse", "/cluster/holes/reserved"
OPERATIONS = {}


def operation(title, node="node2", grows=False, before=None):
    """BEFORE runs in the same node, and is not measured. node1 is the primary."""
    def declare(function):
        OPERATIONS[title] = {"run": function, "node": node, "grows": grows, "before": before}
        return function
    return declare


def cfs(*arguments):
    subprocess.run(["cfs", *arguments], check=True, stdout=subprocess.DEVNULL, timeout=600)


def write(path, size):
    with open(path, "wb") as file:
        for done in range(0, size, MIB):
            file.write(os.urandom(min(MIB, size - done)))


def tree_files(scale):
    return [f"{TREE}/{i // 100}/{i % 100}" for i in range(10_000 * scale)]


def overwrite(path, count):
    fd = os.open(path, os.O_WRONLY)
    for block in random.sample(range(os.fstat(fd).st_size // BLOCK), count):
        os.pwrite(fd, os.urandom(BLOCK), block * BLOCK)
    os.fsync(fd)
    os.close(fd)


def build(scale):
    for path in tree_files(scale):
        os.makedirs(os.path.dirname(path), exist_ok=True)
        write(path, 1000)
    for directory, count in (WIDE, 8600 * scale), (SPOOL, 10):
        os.mkdir(directory)
        for i in range(count):
            os.mknod(f"{directory}/{random.getrandbits(64):x}")
    write(LARGE, 30 * MIB * scale)
    write(IMAGE, 30 * MIB * scale)
    write(SPARSE, MIB)
    os.truncate(SPARSE, (100 << 30) * scale)
    with open(RESERVED, "wb") as file:
        os.posix_fallocate(file.fileno(), 0, 100 * MIB * scale)
    cfs("sync")


def churn(scale):
    cfs("snapshot", "create", "root", "churn")
    for i in range(2000 * scale):
        for directory in WIDE, SPOOL:
            write(f"{directory}/{i}.tmp", 100)
            os.unlink(f"{directory}/{i}.tmp")
    for path in random.sample(tree_files(scale), 1000 * scale):
        write(path + ".new", 1000)
        os.rename(path + ".new", path)
    overwrite(LARGE, 100 * scale)
    overwrite(IMAGE, 30 * scale)
    cfs("snapshot", "remove", "root", "churn")
    cfs("sync")


def names(suffix=""):
    chance = random.Random(1)
    return [f"{WIDE}/{chance.getrandbits(64):x}.new{suffix}" for _ in range(CALLS)]


@operation("create in a large directory")
def create_in_a_large_directory(scale):
    for path in names():
        os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY))


@operation("rename in a large directory")
def rename_in_a_large_directory(scale):
    for old, new in zip(names(), names("r")):
        os.rename(old, new)


@operation("unlink in a large directory")
def unlink_in_a_large_directory(scale):
    for path in names("r"):
        os.unlink(path)


@operation("look up a missing name", "node3")
def look_up_a_missing_name(scale):
    assert not any(map(os.path.exists, names("missing")))


@operation("mkdir and rmdir")
def mkdir_and_rmdir(scale):
    for path in names():
        os.mkdir(path)
        os.rmdir(path)


def in_few_directories(scale):
    return [f"{TREE}/{d}/{i}" for d in random.sample(range(100 * scale), CALLS // 100) for i in range(100)]


@operation("read small files", "node3")
def read_small_files(scale):
    for path in in_few_directories(scale):
        with open(path, "rb") as file:
            file.read()


@operation("set attributes")
def set_attributes(scale):
    for path in in_few_directories(scale):
        os.chmod(path, 0o600)
        os.setxattr(path, "user.mark", b"1")


@operation("link and unlink")
def link_and_unlink(scale):
    for path in in_few_directories(scale):
        os.link(path, path + ".link")
        os.unlink(path + ".link")


@operation("lock")
def lock(scale):
    for path in in_few_directories(scale):
        with open(path, "r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX)


@operation("list a spool directory", "node3")
def list_a_spool_directory(scale):
    for _ in range(100):
        os.mknod(f"{SPOOL}/job")
        assert len(os.listdir(SPOOL)) == 11
        os.unlink(f"{SPOOL}/job")


@operation("list a large directory", "node3", grows=True)
def list_a_large_directory(scale):
    os.listdir(WIDE)


@operation("walk the tree", "node3", grows=True)
def walk_the_tree(scale):
    for directory, _, files in os.walk(TREE):
        for name in files:
            os.lstat(f"{directory}/{name}")


@operation("append and fsync")
def append_and_fsync(scale):
    with open(LARGE, "ab", buffering=0) as file:
        for _ in range(100):
            file.write(bytes(BLOCK))
            os.fsync(file.fileno())


@operation("overwrite blocks")
def overwrite_blocks(scale):
    overwrite(LARGE, CALLS)


def read_whole(path):
    with open(path, "rb", buffering=0) as file:
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        while file.read(MIB):
            pass


@operation("read a large file", "node3", grows=True)
def read_a_large_file(scale):
    read_whole(LARGE)


@operation("read a spread file", "node3", grows=True)
def read_a_spread_file(scale):
    read_whole(IMAGE)


@operation("copy a spread file", grows=True)
def copy_a_spread_file(scale):
    subprocess.run(["cp", IMAGE, IMAGE + ".copy"], check=True)
    os.unlink(IMAGE + ".copy")


@operation("fill a sparse file", grows=True)
def fill_a_sparse_file(scale):
    with open("/cluster/filled", "wb", buffering=0) as file:
        file.truncate(800 * scale * BLOCK)
        for _ in range(800 * scale):
            file.write(b"x" * BLOCK)
        os.fsync(file.fileno())


@operation("punch holes", grows=True)
def punch_holes(scale):
    with open("/cluster/filled", "r+b") as file:
        for block in range(0, 800 * scale, 2):
            assert ctypes.CDLL(None).fallocate(file.fileno(), 3, ctypes.c_long(block * BLOCK), ctypes.c_long(BLOCK)) == 0


@operation("find the holes", "node3", grows=True)
def find_the_holes(scale):
    with open("/cluster/filled", "rb") as file:
        for block in range(0, 800 * scale, 2):
            os.lseek(file.fileno(), block * BLOCK, os.SEEK_DATA)


@operation("statfs")
def statfs(scale):
    for _ in range(CALLS):
        os.statvfs("/cluster")


@operation("cfs status and cfs quota report")
def status_and_quota_report(scale):
    cfs("status")
    cfs("quota", "report")


@operation("take a snapshot")
def take_a_snapshot(scale):
    cfs("snapshot", "create", "root", "first")


def change_one_file(scale):
    write(f"{TREE}/0/0", 1000)
    for i in range(200 * scale):
        write(f"{SPOOL}/{i}.tmp", 100)
        os.unlink(f"{SPOOL}/{i}.tmp")
    cfs("snapshot", "create", "root", "second")


@operation("diff of one file", before=change_one_file)
def diff_of_one_file(scale):
    cfs("snapshot", "diff", "root", "first", "second")


@operation("send one changed file")
def send_one_changed_file(scale):
    cfs("snapshot", "send", "root", "second", "--since", "first")


@operation("roll one directory back", before=lambda scale: shutil.rmtree(f"{TREE}/1"))
def roll_one_directory_back(scale):
    cfs("snapshot", "rollback", "root", "second")


@operation("remove snapshots")
def remove_snapshots(scale):
    cfs("snapshot", "remove", "root", *os.listdir("/cluster/.snapshots"))


def remove_image(scale):
    cfs("snapshot", "create", "spread", "first")
    os.unlink(IMAGE)


@operation("roll a spread file back", grows=True, before=remove_image)
def roll_a_spread_file_back(scale):
    cfs("snapshot", "rollback", "spread", "first")
    cfs("snapshot", "remove", "spread", *os.listdir("/cluster/spread/.snapshots"))


@operation("send holes and reserved space", before=lambda scale: cfs("snapshot", "create", "holes", "first"))
def send_holes_and_reserved_space(scale):
    cfs("snapshot", "send", "holes", "first")


@operation("scrub holes and reserved space")
def scrub_holes_and_reserved_space(scale):
    cfs("scrub", "holes")


@operation("cut holes and reserved space under a snapshot")
def cut_holes_and_reserved_space_under_a_snapshot(scale):
    os.truncate(SPARSE, MIB)
    os.truncate(RESERVED, 0)


def restore_holes(scale):
    cfs("snapshot", "remove", "holes", "first")
    os.truncate(SPARSE, (100 << 30) * scale)
    with open(RESERVED, "wb") as file:
        os.posix_fallocate(file.fileno(), 0, 100 * MIB * scale)


@operation("move the primary", before=restore_holes)
def move_the_primary(scale):
    cfs("fs", "move", "root", "node2")
    cfs("fs", "move", "root", "node1")
