# SPDX-License-Identifier: GPL-2.0-or-later
"""costs.py LOG HERE ELSEWHERE: what system calls in the directory HERE cost, by the debugging LOG of its mount.

ELSEWHERE is the same directory by another mount. A timeout can end in the middle of a call, the more often the busier the machine
is, so each figure has to be met in one of many tries.
"""
import os
import re
import subprocess
import sys
import time

REQUESTS = {1: "LOOKUP", 3: "GETATTR", 10: "UNLINK", 14: "OPEN", 15: "READ", 22: "GETXATTR", 25: "FLUSH", 35: "CREATE"}
UNAWAITED = {2, 18, 29, 42}  # FORGET, RELEASE, RELEASEDIR, BATCH_FORGET
MESSAGES = {0x202: "lookup", 0x203: "getattr", 0x205: "create", 0x209: "unlink", 0x20d: "open", 0x20f: "read", 0x212: "readdir"}
BACKGROUND = {0x20e, 0x213}  # release, and the statfs that keeps the mount fresh
ENTRIES, TRIES = 40, 200

log, here, elsewhere = open(sys.argv[1]), sys.argv[2], sys.argv[3]


def cost(call):
    log.read()
    call()
    text = log.read()
    requests = [int(n) for n in re.findall(r"channel: request (\d+)", text)]
    messages = [int(n, 16) for n in re.findall(r"client: message (\w+)", text)]
    return ([REQUESTS.get(n, str(n)) for n in requests if n not in UNAWAITED],
            [MESSAGES.get(n, hex(n)) for n in messages if n not in BACKGROUND])


def create(path, contents=b""):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT)
    if contents:
        os.write(fd, contents)
    os.close(fd)


def read(path):
    fd = os.open(path, os.O_RDONLY)
    assert os.read(fd, 4096) == bytes(4096)
    os.close(fd)


def begin_anew(d):
    """The kernel has forgotten what is in D and knows the way there; the mount has just heard from its server."""
    time.sleep(0.1)
    os.statvfs(d)
    os.stat(d)


def stat_again(d, _):
    create(f"{d}/f")
    begin_anew(d)
    os.stat(f"{d}/f")
    return cost(lambda: os.stat(f"{d}/f"))


def miss_again(d, _):
    for _ in range(2):
        os.path.exists(f"{d}/f")
    return cost(lambda: os.path.exists(f"{d}/f"))


def open_read_close(d, there):
    create(f"{there}/f", bytes(4096))
    begin_anew(d)
    return cost(lambda: read(f"{d}/f"))


def open_alone(d, there):
    """The contents of a small file are asked for with the open, and so the read of open_read_close has nothing to wait for."""
    create(f"{there}/f", bytes(4096))
    begin_anew(d)
    return cost(lambda: os.close(os.open(f"{d}/f", os.O_RDONLY)))


def create_close(d, _):
    create(f"{d}/before")
    return cost(lambda: create(f"{d}/f"))


def create_by_turns(d, there):
    """The directory's attributes have been fetched behind the other's change."""
    for i in range(3):
        create(f"{d}/here.{i}")
        create(f"{there}/there.{i}")
    time.sleep(0.002)
    return [], cost(lambda: create(f"{d}/f"))[1]


def unlink(d, _):
    create(f"{d}/before")
    create(f"{d}/f")
    begin_anew(d)
    os.unlink(f"{d}/before")
    return cost(lambda: os.unlink(f"{d}/f"))


def ls_l(d, there):
    for i in range(ENTRIES):
        os.mknod(f"{there}/{i}")
    return cost_of_ls_l(d)


def ls_l_after_write(d, there):
    ls_l(d, there)
    create(f"{there}/1", b"x")  # ls looks at the first one twice, and the name of a changed file is not lent at once.
    begin_anew(d)
    return cost_of_ls_l(d)


def cost_of_ls_l(d):
    os.chdir(d)
    os.stat(".")
    requests, messages = cost(lambda: subprocess.run(["ls", "-l"], stdout=subprocess.DEVNULL, check=True))
    # The directory itself takes a few: it is opened and read, and ls asks once for a label and for an ACL.
    others = [r for r in requests if r != "LOOKUP"]
    return requests if len(others) > 8 else [r for r in requests if r == "LOOKUP"], messages


def stat_in_order(d, there):
    """Nobody has listed the directory. The look-up that follows the question for the next entries may be too early for the answer."""
    for i in range(ENTRIES):
        os.mknod(f"{there}/{i:03}")
    begin_anew(d)
    _, messages = cost(lambda: [os.stat(f"{d}/{i:03}") for i in range(ENTRIES * 3 // 4)])
    return [], messages if messages.count("lookup") > 5 else messages[:5]


def list_no_xattrs(d, there):
    create(f"{there}/f")
    begin_anew(d)
    os.stat(f"{d}/f")
    return [], cost(lambda: os.listxattr(f"{d}/f"))[1]


def stat_again_for_long(d, _):
    """Nothing here needs the server, for several times the mount's freshness. Four of five files have to meet the figure."""
    for i in range(ENTRIES):
        os.mknod(f"{d}/{i}")
    begin_anew(d)
    costs = []
    for i in range(ENTRIES):
        time.sleep(0.006)
        os.stat(f"{d}/{i}")
        costs.append(cost(lambda: os.stat(f"{d}/{i}")))
    return sorted(costs)[ENTRIES * 4 // 5]


def expect(case, requests, messages):
    for i in range(TRIES):
        name = f"{case.__name__}.{i}"
        os.mkdir(f"{here}/{name}")
        got = case(f"{here}/{name}", f"{elsewhere}/{name}")
        if got == (requests.split(), messages.split()):
            print(f"{case.__name__}: {len(got[0])} requests, {len(got[1])} messages, in try {i + 1}", flush=True)
            return
        print(f"  {got}", flush=True)
    sys.exit(f"{case.__name__}: expected the requests [{requests}] and the messages [{messages}]")


# FLUSH is how the kernel tells that a process's locks end, so every close(2) has one.
expect(stat_again, "", "")
expect(stat_again_for_long, "", "")
expect(miss_again, "", "")
expect(open_read_close, "LOOKUP OPEN READ FLUSH", "lookup open read")
expect(open_alone, "LOOKUP OPEN FLUSH", "lookup open read")
expect(create_close, "GETATTR LOOKUP CREATE FLUSH", "create")
expect(create_by_turns, "", "lookup create")
expect(unlink, "GETATTR LOOKUP UNLINK", "unlink")
expect(stat_in_order, "", "lookup lookup lookup lookup readdir")
expect(list_no_xattrs, "", "")
expect(ls_l, "LOOKUP " * ENTRIES, "readdir")
expect(ls_l_after_write, "LOOKUP " * ENTRIES, "readdir")
