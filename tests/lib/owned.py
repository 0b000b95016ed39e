# SPDX-License-Identifier: GPL-2.0-or-later
"""owned.py CASE HERE ELSEWHERE LOG: what a mount does with what it owns, for tests/system/owned.sh.

HERE is a directory of the mount that is tried, which is in /run, ELSEWHERE the same by another mount, and LOG the first one's, at the level debug.
A busy machine can end a tenure at any moment by letting it lie idle, so what needs one is tried several times.
"""
import collections
import errno
import fcntl
import mmap
import os
import re
import signal
import subprocess
import sys
import time

TAKE, SHIP, FSYNC, CREATE, STATFS = 0x220, 0x221, 0x211, 0x205, 0x213
TRIES = 8

case, here, elsewhere, log = sys.argv[1], sys.argv[2], sys.argv[3], open(sys.argv[4], errors="replace")
mount = "/".join(here.split("/")[:3])


def put(path, contents=b""):
    with open(path, "wb") as f:
        f.write(contents)


def get(path):
    with open(path, "rb") as f:
        return f.read()


def is_owned(path):
    return os.getxattr(path, "system.cfs.owned") == b"1"


def own(d):
    """Works in D until it is the mount's own."""
    for _ in range(2000):
        os.mknod(f"{d}/work")
        os.unlink(f"{d}/work")
        if is_owned(d):
            return
    sys.exit(f"{d} is not taken")


def new_dirs(count=TRIES, owned=True):
    """Each by both mounts."""
    for i in range(count):
        name = f"{case}.{os.getpid()}.{i}"
        os.mkdir(f"{here}/{name}")
        if owned:
            own(f"{here}/{name}")
        yield f"{here}/{name}", f"{elsewhere}/{name}"


def messages(call):
    log.read()
    call()
    return collections.Counter(int(n, 16) for n in re.findall(r"client: message (\w+)", log.read()))


def fails(number, call, *args):
    try:
        call(*args)
    except OSError as e:
        assert e.errno == number, e
        return True
    return False


def pid_of(*pattern):
    return int(subprocess.check_output(["pgrep", "-n", *pattern]))


def daemon():
    """None: there is none just now."""
    found = subprocess.run(["pgrep", "-nf", f"^[^ ]*/mount.fuse.cfs .*{mount}.log"], stdout=subprocess.PIPE, check=False).stdout
    return int(found) if found else None


def sleeper():
    return subprocess.Popen(["sleep", "1000"], cwd="/", start_new_session=True,
                            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def all_kinds(d, rounds=30):
    for i in range(rounds):
        os.mkdir(f"{d}/d{i}")
        put(f"{d}/d{i}/f", bytes(5000))
        os.rename(f"{d}/d{i}/f", f"{d}/f{i}")
        os.link(f"{d}/f{i}", f"{d}/d{i}/link")
        os.symlink("f", f"{d}/s{i}")
        os.chmod(f"{d}/f{i}", 0o600)
        os.truncate(f"{d}/f{i}", 100)
        os.setxattr(f"{d}/f{i}", "user.a", b"b")
        os.unlink(f"{d}/d{i}/link")
        os.rmdir(f"{d}/d{i}")


# ---- what it saves ----

def stays_local():
    for d, _ in new_dirs():
        sent = messages(lambda: all_kinds(d))
        print({hex(n): count for n, count in sent.items()})
        if sent[SHIP] and sent[SHIP] + sent[TAKE] < 200 and set(sent) <= {SHIP, TAKE, STATFS}:
            return
    sys.exit("changes go to the server one by one")


def bytes_sent():
    return sum(int(line.split()[9]) for line in open("/proc/net/dev").readlines()[2:] if "lo:" not in line)


def temporary():
    """One that is there just when a ship leaves goes with it, and the slower the machine, the more do."""
    count, size = 100, 32768

    def come_and_go(d):
        for _ in range(count):
            fd = os.open(f"{d}/tmp", os.O_CREAT | os.O_WRONLY)
            os.write(fd, os.urandom(size))
            os.close(fd)
            os.unlink(f"{d}/tmp")

    for d, _ in new_dirs():
        before = bytes_sent()
        ships = messages(lambda: come_and_go(d))[SHIP]
        travelled = (bytes_sent() - before) // size
        print(f"{travelled} of {count} temporary files have travelled, in {ships} ships")
        if travelled <= ships + 5 and travelled < count * 3 / 4:
            return
    sys.exit("temporary files travel")


def owns_nothing():
    for d, _ in new_dirs(1, owned=False):
        sent = messages(lambda: all_kinds(d))
        assert sent[CREATE] == 30 and not sent[TAKE] and not sent[SHIP] and not is_owned(d), sent


# ---- what others see ----

def picture(d):
    def of(path):
        st = os.lstat(path)
        more = os.readlink(path) if os.path.islink(path) else os.path.isfile(path) and (get(path), os.listxattr(path))
        return st.st_ino, st.st_mode, st.st_nlink, st.st_uid, st.st_size, st.st_mtime_ns, st.st_ctime_ns, more
    return {name: of(f"{d}/{name}") for name in [".", *os.listdir(d)]}


def append(path, contents):
    with open(path, "ab") as f:
        f.write(contents)


def seen_at_once():
    """The other mount has cached what it could before, and looks right after the last change."""
    changes = (lambda d: put(f"{d}/new", b"new"), lambda d: append(f"{d}/f", b"more"), lambda d: os.truncate(f"{d}/f", 1),
               lambda d: os.rename(f"{d}/f", f"{d}/g"), lambda d: os.unlink(f"{d}/f"), lambda d: os.link(f"{d}/f", f"{d}/g"),
               lambda d: os.symlink("f", f"{d}/g"), lambda d: os.mkdir(f"{d}/g"), lambda d: os.chown(f"{d}/f", 7, 7),
               lambda d: os.setxattr(f"{d}/f", "user.a", b"b"), lambda d: os.utime(f"{d}/f", (1, 2)))
    dirs = list(new_dirs(len(changes), owned=False))
    for d, there in dirs:
        picture(there)
        os.mknod(f"{d}/first")
    time.sleep(1)  # What another mount has had until just now is not given away.
    for change, (d, there) in zip(changes, dirs):
        own(d)
        put(f"{d}/f", b"old")
        before = picture(d)
        change(d)
        theirs = picture(there)
        assert theirs == picture(d) != before, (theirs, picture(d), before)


def across_recall():
    for d, there in new_dirs(1):
        gone, locked, mapped = (os.open(f"{d}/{name}", os.O_CREAT | os.O_RDWR) for name in ("gone", "locked", "mapped"))
        removed = os.open(f"{d}/removed", os.O_CREAT | os.O_RDWR)
        for fd in gone, removed, mapped:
            os.write(fd, b"written".ljust(4096))
        os.unlink(f"{d}/gone")
        fcntl.flock(locked, fcntl.LOCK_EX)
        memory = mmap.mmap(mapped, 4096)
        memory[:6] = b"stored"

        other = os.open(f"{there}/locked", os.O_RDWR)
        assert not is_owned(d)
        assert fails(errno.EAGAIN, fcntl.flock, other, fcntl.LOCK_EX | fcntl.LOCK_NB), "two have the lock"
        assert get(f"{there}/mapped")[:6] == b"stored"
        with open(f"{there}/mapped", "r+b") as f:
            f.write(b"theirs")
        assert memory[:6] == b"theirs"
        os.unlink(f"{there}/removed")
        time.sleep(1.2)  # So long the server keeps a file for who may be on the way to it.
        for fd in gone, removed:
            os.pwrite(fd, b"W", 0)
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(fd, 7, 0) == b"Written" and os.fstat(fd).st_nlink == 0
        os.close(locked)
        fcntl.flock(other, fcntl.LOCK_EX)


def quota():
    """User 1000 may have 1 MiB in 300 files."""
    for d, there in new_dirs(1):
        os.chmod(d, 0o777)
        os.seteuid(1000)
        blocks = owned = 0
        while not fails(errno.EDQUOT, put, f"{d}/{blocks}", bytes(4096)):
            owned += is_owned(f"{d}/{blocks}")
            blocks += 1
        assert blocks == 256 and owned > 128, (blocks, owned)
        assert fails(errno.EDQUOT, put, f"{there}/theirs", b"x")
        files = len(os.listdir(d))
        while not fails(errno.EDQUOT, os.mknod, f"{d}/empty{files}"):
            files += 1
        assert files == 300, files
        # What one mount has freed and not told of yet, another can use at once.
        os.seteuid(0)
        own(d)
        os.seteuid(1000)
        os.unlink(f"{d}/0")
        put(f"{there}/theirs", bytes(4096))
        assert fails(errno.EDQUOT, append, f"{d}/1", b"x")


# ---- deaths ----

def write_until(over):
    """Each step fails or shows when it is done twice. Says when it has begun."""
    for d, there in new_dirs(1):
        lines = os.open(f"{d}/lines", os.O_CREAT | os.O_WRONLY | os.O_APPEND)
        synced = os.open(f"{d}/synced", os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_DSYNC)
        n = owned = 0
        print("writing", flush=True)
        while not over():
            fd = os.open(f"{d}/new", os.O_CREAT | os.O_EXCL | os.O_WRONLY)
            os.write(fd, b"%d" % n)
            os.close(fd)
            os.rename(f"{d}/new", f"{d}/{n}")
            os.write(lines, b"%d\n" % n)
            if n % 50 == 0:
                os.write(synced, b"%d\n" % n)
            if n % 10:
                os.unlink(f"{d}/{n}")
            owned += is_owned(d)
            n += 1
        print(f"{n} rounds, {owned} of them as the owner")
        assert get(f"{there}/lines") == b"".join(b"%d\n" % i for i in range(n)), "lines are missing, or there twice"
        assert get(f"{there}/synced") == b"".join(b"%d\n" % i for i in range(0, n, 50)), "synced lines are missing, or there twice"
        assert set(os.listdir(there)) == {"lines", "synced", *map(str, range(0, n, 10))}, "names are missing, or too many"
        assert all(get(f"{there}/{i}") == b"%d" % i for i in range(0, n, 10)), "contents are wrong"
        assert owned > n / 4


def daemon_killed():
    killer = os.fork()
    if not killer:
        # The holder makes a pause after the sixth.
        for i in range(6):
            time.sleep(0.25 + i / 100)
            while not (pid := daemon()):
                time.sleep(0.01)
            os.kill(pid, signal.SIGKILL)
        os._exit(0)
    write_until(lambda: os.waitpid(killer, os.WNOHANG)[0])


def until_told():
    write_until(lambda: os.path.exists("/run/enough"))


def fenced():
    """The daemon has to be stopped before its next ship, which is a matter of milliseconds. A process that is to move meanwhile waits
    for that ship, and has to stay when one of its changes conflicts."""
    pid = daemon()
    for d, there in new_dirs():
        process = sleeper()
        # It is started ahead, because a child has to close the open files, which takes the daemon.
        move = subprocess.Popen(["sh", "-c", f"read now; cfs migrate {process.pid} node3"], stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        fd, kept, nameless = (os.open(f"{d}/{name}", os.O_CREAT | os.O_RDWR) for name in ("f", "kept", "nameless"))
        os.unlink(f"{d}/nameless")
        for each in fd, kept, nameless:
            os.write(each, b"synced")
            os.fsync(each)
        put(f"{d}/closed", b"synced")
        os.getxattr(d, "system.cfs.synced")
        log.read()
        append(f"{d}/closed", b", unsent")
        os.pwrite(fd, b"unsent", 0)
        os.kill(pid, signal.SIGSTOP)
        try:
            os.write(move.stdin.fileno(), b"now\n")
            found = get(f"{there}/f")
            append(f"{there}/f", b", theirs")
            put(f"{there}/new")
            time.sleep(0.2)
        finally:
            os.kill(pid, signal.SIGCONT)
        refusal = move.communicate()[1]
        stayed = get(f"/proc/{process.pid}/comm") == b"sleep\n"
        process.kill()
        if found == b"unsent":
            assert os.pread(fd, 99, 0) == b"unsent, theirs"
            continue
        assert found == b"synced", found
        assert move.returncode and "changes to the cluster's files were lost" in refusal and stayed, refusal
        assert os.path.exists(f"{d}/new")
        assert fails(errno.EIO, os.pwrite, fd, b"S", 0), "the loss is not told"
        assert os.pread(fd, 99, 0) == b"synced, theirs"
        os.pwrite(fd, b"S", 0)
        assert fails(errno.EIO, os.fsync, fd) and not fails(errno.EIO, os.fsync, fd)
        assert get(f"{there}/f") == b"Synced, theirs"
        assert get(f"{there}/closed") == get(f"{d}/closed") == b"synced, unsent"
        conflict, = (name for name in os.listdir(there) if name.startswith("f.conflict-node2-"))
        assert get(f"{there}/{conflict}") == b"unsent"
        assert fails(errno.EIO, os.getxattr, d, "system.cfs.synced"), "cfs sync is not told"
        os.getxattr(d, "system.cfs.synced")
        for each in kept, nameless:
            assert os.pread(each, 99, 0) == b"synced"
            os.fsync(each)
        assert conflict in log.read(), "the log does not say so"
        return
    sys.exit("the daemon was never stopped in time")


# ---- barriers ----

def sync_writes():
    """Every one is synced, and once."""
    for d, _ in new_dirs(1):
        for flags in os.O_SYNC, os.O_DSYNC, os.O_SYNC | os.O_APPEND, os.O_DSYNC | os.O_APPEND:
            fd = os.open(f"{d}/{flags}", os.O_CREAT | os.O_WRONLY | flags)
            for _ in range(2):
                sent = messages(lambda: [os.write(fd, b"x") for _ in range(5)])
                assert sent[FSYNC] == 5, (oct(flags), sent)
                fcntl.fcntl(fd, fcntl.F_SETFL, 0)
            assert get(f"{d}/{flags}") == b"x" * 10


def waits_for_copies(begin):
    """This node's copy stands still, so no ship is answered until it goes on, or has been left out a second later. HERE is not in the
    mount's top filesystem, whose ships any question to its server would wait for."""
    copy = pid_of("-x", "cfsd")
    for d, there in new_dirs(1):
        os.statvfs(d)
        os.kill(copy, signal.SIGSTOP)
        stopped = time.monotonic()
        try:
            put(f"{d}/last", b"word")
            process = begin()
            time.sleep(0.2)
            early = process.poll() is not None and time.monotonic() < stopped + 0.3
        finally:
            os.kill(copy, signal.SIGCONT)
        assert process.wait() == 0 and not early, "it has not waited"
        subprocess.run(["pkill", "-KILL", "-f", f"^[^ ]*/(cfs-holder|mount.fuse.cfs) .*{mount}.log"], check=False)
        assert get(f"{there}/last") == b"word"


def umount():
    waits_for_copies(lambda: subprocess.Popen(["umount", mount]))


def umount_by_helper():
    waits_for_copies(lambda: subprocess.Popen(["umount", "-c", mount]))


def terminated():
    """The second signal ends a mount that is still in use."""
    pid = daemon()
    os.chdir(here)
    waits_for_copies(lambda: subprocess.Popen(["sh", "-c", f"kill {pid}; sleep 0.01; kill {pid}; while [ -e /proc/{pid} ]; do sleep 0.01; done"],
                                              cwd="/"))


def goto():
    """The process that moves has nothing to do with the directory, so only the barrier ends the tenure this soon."""
    process = sleeper()
    try:
        for d, _ in new_dirs(1):
            subprocess.run(["cfs", "migrate", str(process.pid), "node3"], check=True)
            assert not is_owned(d)
    finally:
        process.kill()


def barrier_is_roots():
    os.seteuid(1000)
    assert fails(errno.EPERM, os.getxattr, here, "system.cfs.settled")


globals()[case]()
