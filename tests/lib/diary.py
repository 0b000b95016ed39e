#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""A program that works on the cluster's files and keeps a diary of it elsewhere, to be held against the files later.

    diary.py work DIRECTORY DIARY [--lost | --died] [--seed N] [--limit SECONDS] [--meet FOLDER] [--large]
    diary.py verify DIRECTORY DIARY [--lost | --died]

`work` first verifies what an earlier one left, then goes on from there until SIGTERM.  Each change is written down before it is
made and again when the call has returned, so the diary knows what was acknowledged, what may have happened, and what was synced.
Exactly what was acknowledged must be there, each change once, with two exceptions.  With --lost, after a loss of power of all
copies: names and sizes of one moment that is not before the last sync, and every page as it was synced or written since.  With --died,
after the death of the program's node: everything as of one moment that is not before the last sync, nor before what another node has seen.

FOLDER is outside the cluster, too: there the workers of all nodes tell each other what must be seen by now, and what they have seen.
While NAME.away is in it, the node of that worker may be fenced.  If it stands still for a second then, its calls may fail, and it is
held to the rule of --died.  NAME.back says that this is over, and the worker removes both when it has seen so.
With --large, some files are large enough to spread.
Exit status: 0 good, 1 what is there contradicts the diary, or a call failed or took longer than --limit.
"""
import argparse
import contextlib
import errno
import fcntl
import glob
import json
import os
import random
import signal
import struct
import sys
import time

PAGE = 4096
MAX_PAGES = 24
FOLDERS = ("a", "b")
PATHS = [f"{folder}/{n}" for folder in FOLDERS for n in range(8)]
LARGE_PATHS = [f"{folder}/large{n}" for folder in FOLDERS for n in range(2)]
LARGE_PAGES = 1280
LARGE_SHARE = 0.02    # of the changes: so few that data also rests long enough for the primary to move it
# Others read the first all the time.  The second is in a folder that the mount owns, and whoever reads it ends that: so they do it seldom.
BOARDS = ("told", "a/told")
LISTENS_PER_PEEK = 1000
HOLE = 0
OPS_PER_SYNC = 300
FENCED_AFTER = 1    # seconds: a mount that loses changes has taken none for so long
LOCKS_KEPT = 5    # seconds, for a node that cannot be reached


class Contradiction(Exception):
    pass


def page_bytes(file, page, version):
    if version == HOLE:
        return bytes(PAGE)
    return struct.pack("<QQQQ", file, page, version, ~version & (1 << 64) - 1) * (PAGE // 32)


def page_version(page, data):
    """What was written there; None: nothing that ever was.  No two writes have the same version."""
    if len(data) != PAGE:
        return None
    file, _, version = struct.unpack_from("<QQQ", data)
    return version if data == page_bytes(file, page, version) else None


@contextlib.contextmanager
def opened(path, flags=os.O_RDONLY):
    fd = os.open(path, flags, 0o666)
    try:
        yield fd
    finally:
        os.close(fd)


def fsync(path, after_loss=False):
    """After a loss each file may say so, once."""
    with opened(path) as fd:
        try:
            os.fsync(fd)
        except OSError as e:
            if not after_loss or e.errno != errno.EIO:
                raise
            os.fsync(fd)


def number_in(path):
    with open(path, encoding="ascii") as f:
        return int(f.read() or 0)


def post(path, number):
    with open(path + ".new", "w", encoding="ascii") as f:
        f.write(str(number))
    os.rename(path + ".new", path)


class State:
    """Names, the version of each page of each file, and the number on each board, after a number of changes."""

    def __init__(self, names=None, files=None, told=None):
        self.told = dict(told or dict.fromkeys(BOARDS, 0))
        self.names = dict(names or {})
        self.files = {int(f): list(p) for f, p in (files or {}).items()}

    def copy(self):
        return State(self.names, self.files, self.told)

    def apply(self, op):
        getattr(self, "do_" + op[0])(*op[1:])

    def do_create(self, path, file):
        self.names[path] = file
        self.files[file] = []

    def do_write(self, path, page, count, version):
        pages = self.files[self.names[path]]
        pages.extend([HOLE] * (page + count - len(pages)))
        pages[page:page + count] = [version] * count

    def do_truncate(self, path, size):
        pages = self.files[self.names[path]]
        pages.extend([HOLE] * (size - len(pages)))
        del pages[size:]

    def do_rename(self, old, new):
        if self.names[old] != self.names.get(new):    # two names of one file stay as they are
            self.names[new] = self.names.pop(old)

    def do_link(self, old, new):
        self.names[new] = self.names[old]

    def do_unlink(self, path):
        del self.names[path]

    def do_fsync(self, path):
        pass

    def do_tell(self, board, number):
        self.told[board] = number

    def after(self, op):
        """None: OP cannot be done here."""
        if op[0] == "create" and op[1] in self.names or op[0] == "link" and op[2] in self.names:
            return None
        if op[0] not in ("create", "tell") and op[1] not in self.names:
            return None
        state = self.copy()
        state.apply(op)
        return state

    def shape(self):
        """What one moment can be known by: names, sizes, and which names are one file."""
        return {path: (len(self.files[file]), tuple(sorted(p for p, f in self.names.items() if f == file)))
                for path, file in self.names.items()}


def look(directory):
    """The shape of what is there, and the path to read each file by."""
    inodes, sizes = {}, {}
    for folder in FOLDERS:
        try:
            entries = sorted(os.listdir(f"{directory}/{folder}"))
        except FileNotFoundError:
            continue
        for name in entries:
            if f"{folder}/{name}" in BOARDS:
                continue
            st = os.stat(f"{directory}/{folder}/{name}")
            inodes.setdefault(st.st_ino, []).append(f"{folder}/{name}")
            sizes[f"{folder}/{name}"] = st.st_size / PAGE
    return {path: (sizes[path], tuple(paths)) for paths in inodes.values() for path in paths}


class Diary:
    """base: the state at the last sync of everything; ops: what came after it; pending: 1 when the last may not have happened."""

    def __init__(self, path):
        self.path = path
        self.base, self.ops, self.pending = State(), [], 0
        if os.path.exists(path):
            self.read()
        self.out = None

    def read(self):
        with open(self.path, encoding="ascii") as lines:
            for line in lines:
                if not line.endswith("\n"):
                    break    # killed while writing it, so before the call
                entry = json.loads(line)
                if entry == "done":
                    self.pending = 0
                elif isinstance(entry, dict):
                    self.base, self.ops, self.pending = State(**entry), [], 0
                else:
                    self.ops.append(entry)
                    self.pending = 1

    def states(self):
        """The state before the first change, and after each."""
        state = self.base.copy()
        yield state
        for op in self.ops:
            state = state.copy()
            state.apply(op)
            yield state

    def begin(self, state):
        """A diary of its own for what starts from STATE, which is synced."""
        if self.out:
            self.out.close()
        with open(self.path + ".new", "w", encoding="ascii") as out:
            out.write(json.dumps({"names": state.names, "files": state.files, "told": state.told}) + "\n")
        os.rename(self.path + ".new", self.path)
        self.out = open(self.path, "a", encoding="ascii", buffering=1)
        self.base, self.ops, self.pending = state.copy(), [], 0

    def intend(self, op):
        self.out.write(json.dumps(op) + "\n")
        self.ops.append(op)
        self.pending = 1

    def done(self):
        self.out.write('"done"\n')
        self.pending = 0


def read_pages(path):
    with open(path, "rb") as f:
        return [page_version(page, data) for page, data in enumerate(iter(lambda: f.read(PAGE), b""))]


def read_boards(directory):
    return {board: number_in(f"{directory}/{board}") for board in BOARDS}


def differences(found, wanted):
    return "; ".join(f"{p}: {found.get(p, 'missing')}, not {wanted.get(p, 'there')}" for p in sorted(found.keys() | wanted.keys())
                     if found.get(p) != wanted.get(p)) or "same"


def verify_beginning(directory, diary, seen, lives):
    """As verify(), after the node died or was fenced.  SEEN: numbers that others have read.  If the program LIVES, its last change may
    have come after the loss.  Also returns how many changes are lost."""
    states = list(diary.states())
    ops = diary.ops[:len(diary.ops) - lives]
    synced = [i + 1 for i, op in enumerate(diary.ops[:len(diary.ops) - (lives or diary.pending)]) if op[0] == "fsync"]
    first = max([0] + synced + [i + 1 for i, op in enumerate(ops) if op[0] == "tell" and op[2] in seen])
    found, told = look(directory), read_boards(directory)
    pages = {path: read_pages(f"{directory}/{path}") for path in found}
    for moment in range(len(states) - 1, first - 1, -1):
        for state in (states[moment], states[moment].after(diary.ops[-1]) if lives and moment < len(ops) else None):
            if not state or state.shape() != found or state.told != told:
                continue
            # The kernel may cut a write into parts, so some of the next one can be there.
            op = diary.ops[moment] if moment < len(diary.ops) else [None]
            part = (op[4],) if op[0] == "write" else ()
            if all(is_ == was or is_ in part for path, file in state.names.items() for is_, was in zip(pages[path], state.files[file])):
                return State(state.names, {file: pages[path] for path, file in state.names.items()}, told), len(states) - 1 - moment
    raise Contradiction(f"what is there is no beginning of {len(diary.ops)} changes that has the first {first}; against the last: "
                        f"{differences(found, states[-1].shape())}; {told}; {pages}")


def verify(directory, diary, lost):
    """Returns the state that is there; raises Contradiction when the diary does not allow it."""
    states = list(diary.states())
    last = len(states) - 1
    syncs = {file: 0 for file in diary.base.files}    # the state at which each file was synced last
    first = 0
    for i, op in enumerate(diary.ops[:last - diary.pending]):
        if op[0] == "create":
            syncs[op[2]] = i + 1
        if op[0] == "fsync":
            first = i + 1
            syncs[states[i].names[op[1]]] = i + 1
    first = first if lost else last - diary.pending
    found = look(directory)
    moment = next((i for i in range(last, first - 1, -1) if states[i].shape() == found), None)
    if moment is None:
        raise Contradiction(f"names or sizes are of no allowed moment; against the first of {last - first + 1}: "
                            f"{differences(found, states[first].shape())}")
    state = states[moment].copy()
    state.told = {board: 0 for board in BOARDS} if lost else read_boards(directory)
    if not lost and all(s.told != state.told for s in states[first:]):
        raise Contradiction(f"the boards say {state.told}, not {states[last].told}")
    for path, file in state.names.items():
        since = syncs.get(file, 0) if lost else first
        state.files[file] = check_pages(directory, path, file, len(state.files[file]), states[since:])
    state.files = {file: state.files[file] for file in set(state.names.values())}
    return state


def check_pages(directory, path, file, size, states):
    pages = []
    with open(f"{directory}/{path}", "rb") as f:
        for page in range(size):
            data = f.read(PAGE)
            version = page_version(page, data)
            allowed = {s.files[file][page] if page < len(s.files[file]) else HOLE for s in states if file in s.files}
            if version not in allowed:
                raise Contradiction(f"{path}, page {page}: is {version} ({data[:32].hex()}), allowed: {sorted(allowed)}")
            pages.append(version)
    return pages


class Worker:
    def __init__(self, args):
        self.dir, self.limit, self.meet = args.directory, args.limit, args.meet
        self.has_large = args.large
        self.diary = Diary(args.diary)
        self.random = random.Random(args.seed)
        self.me = os.path.basename(self.dir)
        self.calls, self.longest, self.going = 0, (0, "nothing"), True    # since the last report
        self.looks = self.owned = self.lost = 0    # the same: how often its folder was the mount's own, and changes that were lost
        self.version = time.time_ns()    # never one that was used before
        self.counted = None    # what it has written to the counter last
        for folder in FOLDERS:
            os.makedirs(f"{self.dir}/{folder}", exist_ok=True)
        for board in BOARDS:
            os.close(os.open(f"{self.dir}/{board}", os.O_CREAT | os.O_WRONLY | (os.O_TRUNC if args.lost else 0), 0o644))
        if args.died:
            self.state, self.lost = verify_beginning(self.dir, self.diary, self.seen(), False)
        else:
            self.state = verify(self.dir, self.diary, args.lost)
        self.begin_anew()

    def new_version(self):
        self.version += 1
        return self.version

    def sync(self):
        # One by one: the kernel need not tell the mount of syncfs(2).
        files = {file: path for path, file in self.state.names.items()}
        for path in (*files.values(), *BOARDS, *FOLDERS, "."):
            fsync(f"{self.dir}/{path}")

    def begin_anew(self):
        self.sync()
        self.diary.begin(self.state)
        for board in BOARDS if self.meet else ():
            post(self.notice(self.me, board), self.state.told[board])
        self.changed_at = time.monotonic()

    # ---- a node that is fenced ----

    def is_away(self, name):
        return bool(self.meet) and os.path.exists(f"{self.meet}/{name}.away")

    def seen(self):
        return {number_in(path) for path in glob.glob(f"{self.meet}/{self.me}.*.seen")} - {0} if self.meet else set()

    def recover(self):
        """Finds out what is left, and goes on from there.  The first sync waits until the mount knows."""
        fsync(self.dir, True)
        for path in (*look(self.dir), *BOARDS, *FOLDERS):
            fsync(f"{self.dir}/{path}", True)
        self.state, lost = verify_beginning(self.dir, self.diary, self.seen(), True)
        self.lost += lost
        self.begin_anew()

    def come_back(self):
        """No call may fail from here on, so the counter has to say now if it has something to say."""
        with contextlib.suppress(FileNotFoundError):
            fsync(f"{os.path.dirname(self.dir)}/counter", True)
        with open(f"{self.meet}/{self.me}.count", "a", encoding="ascii") as mine:
            mine.write("!")
        os.unlink(f"{self.meet}/{self.me}.away")
        os.unlink(f"{self.meet}/{self.me}.back")

    # ---- the work ----

    def choose_large(self):
        path = self.random.choice(LARGE_PATHS)
        if path not in self.state.names:
            return ["create", path, self.new_version()]
        kind = self.random.choices(("write", "truncate", "fsync", "unlink"), (40, 3, 3, 1))[0]
        page = self.random.randrange(LARGE_PAGES)
        if kind == "write":
            return [kind, path, page, self.random.choice((1, 20, 70, 128)), self.new_version()]
        return [kind, path, page] if kind == "truncate" else [kind, path]

    def read_large(self):
        """While the node may be fenced, only recover() can judge what is left."""
        path = self.random.choice(LARGE_PATHS)
        if path not in self.state.names:
            return
        with opened(f"{self.dir}/{path}") as fd:
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        found, wanted = read_pages(f"{self.dir}/{path}"), self.state.files[self.state.names[path]]
        if found != wanted and not self.is_away(self.me):
            raise Contradiction(f"{path}, by page: {differences(dict(enumerate(found)), dict(enumerate(wanted)))}")

    def choose(self):
        if self.has_large and self.random.random() < LARGE_SHARE:
            return self.choose_large()
        there = sorted(self.state.names.keys() - LARGE_PATHS)
        free = [p for p in PATHS if p not in self.state.names]
        kind = self.random.choices(("create", "write", "truncate", "rename", "link", "unlink", "fsync"), (16, 32, 4, 12, 4, 8, 1))[0]
        if free and (not there or kind == "create"):
            return ["create", self.random.choice(free), self.new_version()]
        path = self.random.choice(there)
        if kind == "write" or kind == "create":
            page = self.random.randrange(MAX_PAGES)
            return ["write", path, page, self.random.randint(1, MAX_PAGES - page), self.new_version()]
        if kind == "truncate":
            return ["truncate", path, self.random.randrange(MAX_PAGES)]
        if kind == "rename":
            return ["rename", path, self.random.choice(PATHS)]
        if kind == "link":
            return ["link", path, self.random.choice(free)] if free else ["fsync", path]
        return [kind, path]

    def call(self, op):
        path = f"{self.dir}/{op[1]}"
        if op[0] == "create":
            os.close(os.open(path, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o644))
        elif op[0] == "write":
            file = self.state.names[op[1]]
            data = b"".join(page_bytes(file, p, op[4]) for p in range(op[2], op[2] + op[3]))
            fd = os.open(path, os.O_WRONLY)
            try:
                if os.pwrite(fd, data, op[2] * PAGE) != len(data):
                    raise OSError(errno.EIO, "short write", path)
            finally:
                os.close(fd)
        elif op[0] == "truncate":
            os.truncate(path, op[2] * PAGE)
        elif op[0] == "fsync":
            fsync(path)
        elif op[0] == "tell":
            with opened(path, os.O_WRONLY | (0 if op[2] else os.O_TRUNC)) as fd:
                if op[2]:
                    os.write(fd, b"%020d" % op[2])
        elif op[0] == "unlink":
            os.unlink(path)
        else:
            getattr(os, op[0])(path, f"{self.dir}/{op[2]}")

    def change(self, op=None):
        op = op or self.choose()
        self.diary.intend(op)
        self.call(op)
        self.diary.done()
        self.state.apply(op)

    def notice(self, name, board):
        return f"{self.meet}/{name}.{BOARDS.index(board)}"

    def tell(self):
        """Writes a number to a file of the cluster, and then outside that it has: from now on everybody must read it."""
        board = self.random.choice(BOARDS)
        if self.state.told[board] and self.random.random() < 0.3:
            post(self.notice(self.me, board), 0)
            self.change(["tell", board, 0])
            return
        self.change(["tell", board, self.new_version()])
        post(self.notice(self.me, board), self.state.told[board])

    def listen(self):
        others = [n[:-2] for n in sorted(os.listdir(self.meet)) if n.endswith(".1") and n[:-2] != self.me]
        if not others:
            return
        other, board = self.random.choice(others), self.random.choices(BOARDS, (LISTENS_PER_PEEK, 1))[0]
        was_away, told = self.is_away(other), number_in(self.notice(other, board))
        read = number_in(f"{os.path.dirname(self.dir)}/{other}/{board}")
        if read:
            post(f"{self.notice(other, board)}.{self.me}.seen", read)
        # An empty board is one that was cleared since, and the other has taken his number back before he did that.
        if read < told and (read or told == number_in(self.notice(other, board))) and not was_away and not self.is_away(other):
            raise Contradiction(f"{other} wrote {told} to {board}, and {self.me} read {read} later")

    def count(self):
        """One more, unless the lock went to another node meanwhile, or the last one was lost: who was away is told so by EIO."""
        start = time.monotonic()
        try:
            self.count_under_lock()
        except OSError as e:
            if e.errno != errno.EIO or (time.monotonic() - start < LOCKS_KEPT and not self.is_away(self.me)):
                raise

    def count_under_lock(self):
        """One counter for all nodes.  What each added is written down outside: ? is begun, + is acknowledged, = says that another node
        has seen all before it, and ! that what came since may have been lost."""
        with open(f"{self.meet}/{self.me}.count", "a+", encoding="ascii") as mine:
            with opened(f"{os.path.dirname(self.dir)}/counter", os.O_CREAT | os.O_RDWR) as fd:
                fcntl.flock(fd, fcntl.LOCK_EX)
                value = int(os.pread(fd, 20, 0) or b"0")
                mine.write("?" if value == self.counted or self.is_away(self.me) else "=?")
                mine.flush()
                self.counted = value + 1
                os.pwrite(fd, b"%020d" % self.counted, 0)
                mine.write("+")

    def report(self):
        """Now and then: one that is killed has no last word."""
        took, what = self.longest
        print(f"{time.strftime('%T')} {self.me}: {self.calls} calls, the longest took {took * 1000:.0f} ms ({what}); "
              f"owned at {self.owned} of {self.looks} looks; {self.lost} changes lost", flush=True)
        self.calls, self.longest = 0, (0, "nothing")
        self.looks = self.owned = self.lost = 0

    def look_at_owner(self):
        self.looks += 1
        self.owned += os.getxattr(f"{self.dir}/{self.random.choice(FOLDERS)}", "system.cfs.owned") == b"1"

    def attempt(self, what):
        error = None
        try:
            what()
        except OSError as e:
            error = e
        now = time.monotonic()
        may_have_lost = now - self.changed_at >= FENCED_AFTER and self.is_away(self.me)
        # Names that the program has made or removed may be as they were before.
        if error and not (may_have_lost and error.errno in (errno.EIO, errno.ENOENT, errno.EEXIST, errno.ESTALE)):
            raise error
        if may_have_lost:
            self.recover()
        elif what == self.sync:
            self.diary.begin(self.state)
        elif what == self.change:
            self.changed_at = now

    def step(self):
        start = time.monotonic()
        is_back = self.meet and os.path.exists(f"{self.meet}/{self.me}.back")
        if is_back or self.calls == OPS_PER_SYNC - 1:
            what = self.sync
        elif self.has_large and self.calls == OPS_PER_SYNC // 2:
            what = self.read_large
        elif self.meet:
            what = self.random.choices((self.change, self.tell, self.listen, self.count, self.look_at_owner), (100, 4, 4, 1, 4))[0]
        else:
            what = self.change
        self.attempt(what)
        if is_back:
            self.come_back()
        self.calls += 1
        took = time.monotonic() - start
        self.longest = max(self.longest, (took, what.__name__))
        if took > self.limit:
            raise Contradiction(f"{what.__name__} took {took:.1f} s")
        if self.calls == OPS_PER_SYNC or self.lost:
            self.report()

    def work(self):
        def stop(*_):
            self.going = False
        signal.signal(signal.SIGTERM, stop)
        held = os.open(f"{self.dir}/held", os.O_CREAT | os.O_RDWR, 0o600)
        os.write(held, page_bytes(1, 0, 1))
        os.unlink(f"{self.dir}/held")
        os.fsync(held)
        while self.going:
            self.step()
            # Changes come in bursts, so that a ship has several.
            time.sleep(self.random.choice((0, 0, 0, 0.008)))
        if os.pread(held, PAGE, 0) != page_bytes(1, 0, 1):
            raise Contradiction("an open file without a name has lost its content")
        self.report()


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("verb", choices=("work", "verify"))
    parser.add_argument("directory")
    parser.add_argument("diary")
    parser.add_argument("--lost", action="store_true")
    parser.add_argument("--died", action="store_true")
    parser.add_argument("--seed", type=int)
    parser.add_argument("--limit", type=float, default=60)
    parser.add_argument("--meet")
    parser.add_argument("--large", action="store_true")
    args = parser.parse_args()
    name = os.path.basename(args.directory)
    try:
        if args.verb == "verify" and args.died:
            verify_beginning(args.directory, Diary(args.diary), set(), False)
        elif args.verb == "verify":
            verify(args.directory, Diary(args.diary), args.lost)
        else:
            Worker(args).work()
    except (Contradiction, OSError) as e:
        print(f"{time.strftime('%T')} {name}: {e}", file=sys.stderr)
        sys.exit(1)


main()
