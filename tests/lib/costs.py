# SPDX-License-Identifier: GPL-2.0-or-later
"""costs.py LOG HERE ELSEWHERE [defaults]: what system calls in the directory HERE cost, by the debugging LOG of its mount.

ELSEWHERE is the same directory by another mount. HERE is mounted with noacl and ack=copies, or with the `defaults`. A timeout can end in the middle of a call, the more often the busier the machine
is, so each figure has to be met in one of many tries.
"""
import contextlib
import os
import re
import subprocess
import sys
import time

REQUESTS = {1: "LOOKUP", 3: "GETATTR", 10: "UNLINK", 14: "OPEN", 15: "READ", 22: "GETXATTR", 23: "LISTXATTR", 25: "FLUSH", 35: "CREATE"}
UNAWAITED = {2, 18, 29, 42}  # FORGET, RELEASE, RELEASEDIR, BATCH_FORGET
MESSAGES = {0x202: "lookup", 0x203: "getattr", 0x205: "create", 0x209: "unlink", 0x20d: "open", 0x20f: "read", 0x212: "readdir",
            0x238: "touch_atimes"}
BACKGROUND = {0x20e, 0x213}  # release, and the statfs that keeps the mount fresh
ENTRIES, LONG_ENTRIES, FILE_BYTES, TRIES = 40, 1000, 8 << 20, 200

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
    """The directory's attributes and new name have been fetched behind the other's change."""
    for i in range(8):
        create(f"{d}/here.{i}")
        create(f"{there}/there.{i}")
    time.sleep(0.002)
    return [], cost(lambda: create(f"{d}/f"))[1]


def create_by_turns_in_others_directory(d, there):
    os.mkdir(f"{there}/theirs")
    return create_by_turns(f"{d}/theirs", f"{there}/theirs")


def names_by_turns(d, there):
    """Each mount sees all names of the other's, also after changes that the server does not log."""
    names = set()
    changes = [create, os.mkdir, create, lambda path: os.symlink("x", path), create]
    for i in range(200):
        actor, looker = (d, there) if i % 2 else (there, d)
        changes[i % 5](f"{actor}/{i}")
        names.add(str(i))
        if i % 7 == 6:
            (os.rmdir if i % 5 == 2 else os.unlink)(f"{actor}/{i - 1}")
            names.remove(str(i - 1))
        if i % 35 == 0:
            os.rename(f"{actor}/{i}", f"{actor}/moved.{i}")
            names ^= {str(i), f"moved.{i}"}
        for name in str(i - 1), str(i), f"moved.{i}":
            assert os.path.lexists(f"{looker}/{name}") == (name in names), name
        assert i % 3 or set(os.listdir(looker)) == names
    return [], []


def unlink(d, _):
    create(f"{d}/before")
    create(f"{d}/f")
    begin_anew(d)
    os.unlink(f"{d}/before")
    return cost(lambda: os.unlink(f"{d}/f"))


def ls_l(d, there):
    """The other mount makes the directory too. Otherwise this one would follow its names, and need no listing."""
    os.mkdir(f"{there}/theirs")
    for i in range(ENTRIES):
        os.mknod(f"{there}/theirs/{i}")
    return cost_of_ls_l(f"{d}/theirs")


def ls_l_after_write(d, there):
    ls_l(d, there)
    create(f"{there}/theirs/1", b"x")  # ls looks at the first one twice, and the name of a changed file is not lent at once.
    begin_anew(f"{d}/theirs")
    return cost_of_ls_l(f"{d}/theirs", nr_changed=1)


def ls_l_of_known_names(d, there):
    """The mount may still have all names. Then the attributes come as for stat_in_order."""
    for i in range(ENTRIES):
        os.mknod(f"{there}/{i}")
    requests, messages = cost_of_ls_l(d)
    return requests, messages if messages.count("lookup") > 5 else [m for m in messages if m != "lookup"]


def cost_of_ls_l(d, nr_changed=0):
    os.chdir(d)
    os.stat(".")
    requests, messages = cost(lambda: subprocess.run(["ls", "-l"], stdout=subprocess.DEVNULL, check=True))
    # The ls of Debian 13 lists each file's extended attributes. The kernel keeps no such list, but the server must not be asked.
    # That second call looks a changed file up again.
    if requests.count("LISTXATTR") == ENTRIES:
        requests = [r for r in requests if r != "LISTXATTR"]
        for _ in range(nr_changed):
            requests.remove("LOOKUP")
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


def access_times(d, there):
    """Those of many files take one message, and the other mount gets them without asking."""
    for i in range(ENTRIES):
        create(f"{there}/{i}", bytes(4096))
    time.sleep(1)
    _, messages = cost(lambda: ([read(f"{d}/{i}") for i in range(ENTRIES)], time.sleep(1)))
    return [], [m for m in messages if m not in ("lookup", "getattr", "readdir", "open", "read")]


def access_times_of_others(d, there):
    """A reader takes no token from this mount, which still shows the new times."""
    def were_read():
        return [st.st_atime_ns > st.st_ctime_ns for st in (os.stat(f"{d}/{i}") for i in range(ENTRIES))]

    for i in range(ENTRIES):
        create(f"{there}/{i}", bytes(4096))
    assert not any(were_read())
    for i in range(ENTRIES):
        read(f"{there}/{i}")
    time.sleep(1)
    begin_anew(d)
    seen = []
    _, messages = cost(lambda: seen.extend(were_read()))
    return ["old time"] * seen.count(False), messages


def count(kind, call):
    return cost(call)[0].count(kind)


def per_entry(d, there, *command):
    """Returns the requests for each entry of a long directory when the kernel has none, and when their timeouts have run out."""
    for i in range(LONG_ENTRIES):
        os.mknod(f"{there}/{i}")
    figures = []
    for _ in range(2):
        begin_anew(d)
        figures.append(len(cost(lambda: subprocess.run([*command, d], stdout=subprocess.DEVNULL, check=True))[0]) / LONG_ENTRIES)
    print(f"  {' '.join(command)}: {figures} requests an entry", flush=True)
    return max(figures)


def long_ls_l(d, there):
    return ["too many"] * (per_entry(d, there, "ls", "-l") > 1.1), []


def long_listing_after_a_pause(d, there):
    """About so long after its last request, the mount may still use its cache, but gives the kernel no timeouts."""
    for i in range(LONG_ENTRIES):
        os.mknod(f"{there}/{i}")
    os.listdir(d)
    lookups = []
    for pause in 0.11, 0.125, 0.14:
        time.sleep(pause)
        lookups.append(count("LOOKUP", lambda: [entry.stat() for entry in os.scandir(d)]))
    print(f"  lookups: {lookups}", flush=True)
    return ["too many"] * (max(lookups) > LONG_ENTRIES // 2), []


def long_listing_of_names(d, there):
    """Only the samples come with attributes, so the other names have to be looked up."""
    for i in range(LONG_ENTRIES):
        os.mknod(f"{there}/{i:04}")
    begin_anew(d)
    names = os.listdir(d)
    return cost(lambda: [os.stat(f"{d}/{name}") for name in (names[0], names[10], names[-1])])[0], []


def long_listing_sees_changes(d, there):
    for i in range(LONG_ENTRIES):
        os.mknod(f"{there}/{i:04}")
    for i, entry in enumerate(os.scandir(d)):
        if i % 100 == 50:
            os.truncate(f"{there}/{entry.name}", i)
        elif i % 100 == 99:
            os.unlink(f"{there}/{entry.name}")
            assert not os.path.exists(entry.path), entry
            continue
        assert os.stat(entry.path).st_size == (i if i % 100 == 50 else 0), entry
    return [], []


@contextlib.contextmanager
def cached_file(d):
    create(f"{d}/f", bytes(FILE_BYTES))
    with open(f"{d}/f", "r+b", buffering=0) as f:
        os.pread(f.fileno(), FILE_BYTES, 0)
        yield f.fileno()


def read_after_write(d, there):
    """Neither a read, a stat nor an open costs the pages, and each stat shows the write."""
    def write_and_read():
        for i in range(1, 9):
            before = os.fstat(fd).st_mtime_ns
            os.pwrite(fd, bytes([i]) * 4096, 4096 * i)
            assert os.pread(fd, FILE_BYTES, 0)[4096 * i] == i
            assert before < os.fstat(fd).st_mtime_ns == os.stat(f"{d}/f").st_mtime_ns
            os.close(os.open(f"{d}/f", os.O_RDONLY))

    with cached_file(d) as fd:
        reads = count("READ", write_and_read)
        assert os.fstat(fd).st_mtime_ns == os.stat(f"{there}/f").st_mtime_ns
        os.pread(fd, FILE_BYTES, 0)
        os.pwrite(fd, b"here", 0)
        create(f"{there}/f", b"there")
        assert os.pread(fd, 5, 0) == b"there"
    return ["READ"] * reads, []


def read_long_after_write(d, _):
    """The requests for kept pages come to an end."""
    with cached_file(d) as fd:
        os.pwrite(fd, b"x", 0)
        for _ in range(FILE_BYTES // 4096 + 100):
            os.pread(fd, 1, 0)
        return cost(lambda: os.pread(fd, 1, 0))


def read_after_raced_write(d, _):
    """Other processes drop the pages and read them again, also between a write's copy and its request."""
    with cached_file(d) as fd:
        until = time.monotonic() + 2
        for drops in False, False, True:
            if not os.fork():
                while time.monotonic() < until:
                    os.pread(fd, 16384, 0)
                    if drops:
                        with open(f"{d}/f", "ab") as f:
                            f.write(b"x")
                os._exit(0)
        while time.monotonic() < until:
            for size in 4096, 100:
                data = os.urandom(size)
                os.pwrite(fd, data, 4096)
                assert os.pread(fd, size, 4096) == data
        assert [os.wait()[1] for _ in range(3)] == [0, 0, 0]
    return [], []


def open_after_write_and_chmod(d, there):
    """The kernel has to take a new mode, although it is kept from taking the mtime."""
    with cached_file(d) as fd:
        os.pwrite(fd, b"x", 0)
        os.chmod(f"{there}/f", 0o600)
        for _ in range(3):
            os.pread(fd, 1, 0)
            os.pwrite(fd, b"x", 0)
            assert subprocess.run(["test", "-r", f"{d}/f"], user=65534, check=False).returncode == 1
    return [], []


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


expect(read_after_write, "", "")
expect(read_long_after_write, "", "")
expect(read_after_raced_write, "", "")
expect(open_after_write_and_chmod, "", "")
if sys.argv[4:] == ["defaults"]:
    expect(long_ls_l, "", "")
    expect(long_listing_after_a_pause, "", "")
    expect(long_listing_of_names, "LOOKUP LOOKUP", "")
    expect(long_listing_sees_changes, "", "")
    sys.exit()
# FLUSH is how the kernel tells that a process's locks end, so every close(2) has one.
expect(stat_again, "", "")
expect(stat_again_for_long, "", "")
expect(miss_again, "", "")
expect(open_read_close, "LOOKUP OPEN READ FLUSH", "lookup open read")
expect(open_alone, "LOOKUP OPEN FLUSH", "lookup open read")
expect(access_times, "", "touch_atimes")
expect(access_times_of_others, "", "")
expect(create_close, "GETATTR LOOKUP CREATE FLUSH", "create")
expect(create_by_turns, "", "create")
expect(create_by_turns_in_others_directory, "", "create")
expect(names_by_turns, "", "")
expect(unlink, "GETATTR LOOKUP UNLINK", "unlink")
expect(stat_in_order, "", "lookup lookup lookup lookup readdir")
expect(list_no_xattrs, "", "")
expect(ls_l, "LOOKUP " * ENTRIES, "readdir")
expect(ls_l_of_known_names, "LOOKUP " * ENTRIES, "readdir")
expect(ls_l_after_write, "LOOKUP " * ENTRIES, "readdir")
