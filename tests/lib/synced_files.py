# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes and syncs files, keeps a journal of that outside the cluster, and compares the two.

synced_files.py COMMAND DIRECTORY JOURNAL [ARGUMENT]

write SEED        creates files of all sizes, named cold-* and hot-*
write-large SEED  creates two files that can spread; `work` then also writes in bulk
append COUNT      appends to that many hot files
overwrite COUNT   overwrites a part of that many hot files
work STOP         creates files and changes hot ones until the file STOP exists; calls may fail
verify [EXCUSE]   reads everything. EXCUSE says what may be lost: `all`, `after-mark` (the files that
                  were changed after the line ["mark"] was added to the journal), or NAME:BLOCK

Every write is synced. A file is left alone after a failure, so only its last write can be in doubt.
The exit status of verify is 0 if nothing is lost, 3 for excused errors or missing names, 4 if excused
files also have older contents, and 1 otherwise. Bytes that were never written are never excused.
"""
import collections
import dataclasses
import errno
import itertools
import json
import os
import random
import sys
import time

BLOCK = 4096
SIZES = [1, 700, 3000, BLOCK, 9000, 70000, 300000]
LARGE, BULK = 2500000, 300000


@dataclasses.dataclass
class Write:
    offset: int
    length: int
    seed: int
    is_synced: bool = False
    is_after_mark: bool = False

    def applied_to(self, old: bytes) -> bytes:
        return old[:self.offset] + self.data() + old[self.offset + self.length:]

    def data(self) -> bytes:
        return random.Random(self.seed).randbytes(self.length)


class Files:
    def __init__(self, directory: str, journal: str) -> None:
        self.directory = directory
        self.history: dict[str, list[Write]] = collections.defaultdict(list)
        self.journal = open(journal, "a+", buffering=1)
        self.journal.seek(0)
        self.nr_writes = 0
        is_after_mark = False
        for kind, *rest in map(json.loads, self.journal):
            if kind == "write":
                self.history[rest[0]].append(Write(*rest[1:], is_after_mark=is_after_mark))
                self.nr_writes += 1
            elif kind == "synced":
                # The mark may have come while this write was under way.
                self.history[rest[0]][-1].is_synced = True
                self.history[rest[0]][-1].is_after_mark = is_after_mark
            is_after_mark |= kind == "mark"

    def note(self, *entry: object) -> None:
        self.journal.write(json.dumps(entry) + "\n")

    def write(self, name: str, offset: int, length: int) -> None:
        self.nr_writes += 1
        write = Write(offset, length, self.nr_writes)
        flags = os.O_WRONLY if self.history[name] else os.O_WRONLY | os.O_CREAT | os.O_EXCL
        self.history[name].append(write)
        self.note("write", name, offset, length, write.seed)
        fd = os.open(f"{self.directory}/{name}", flags, 0o644)
        try:
            if os.pwrite(fd, write.data(), offset) != length:
                raise OSError(errno.ENOSPC, "short write")
            os.fsync(fd)
            write.is_synced = True
            self.note("synced", name)
        finally:
            os.close(fd)

    def change(self, how: str, rng: random.Random) -> None:
        hot = [name for name, writes in self.history.items()
               if name.startswith("hot") and writes[-1].is_synced]
        if how == "create" or not hot:
            self.write(f"hot-{self.nr_writes}", 0, rng.choice(SIZES[:-1]))
            return
        name = rng.choice(hot)
        size = max(w.offset + w.length for w in self.history[name])
        if how == "append":
            self.write(name, size, rng.choice([100, 5000]))
        else:
            self.write(name, rng.randrange(size), rng.choice([300, 2 * BLOCK]))


def create(files: Files, seed: str) -> None:
    os.makedirs(files.directory, exist_ok=True)
    for size, kind in itertools.product(SIZES, ["cold", "hot"]):
        files.write(f"{kind}-{seed}-{size}", 0, size)
    for i in range(10):
        files.write(f"cold-{seed}-small{i}", 0, 2000)


def change_large(files: Files, rng: random.Random) -> None:
    names = [name for name, writes in files.history.items()
             if name.startswith("hot-large") and writes[-1].is_synced]
    if names:
        files.write(rng.choice(names), rng.randrange(LARGE), rng.choice([300, BULK]))


def work(files: Files, stop: str) -> None:
    rng = random.Random(files.nr_writes)
    files.note("work")
    while not os.path.exists(stop):
        try:
            files.change(rng.choice(["create", "append", "overwrite"]), rng)
            if files.nr_writes % 4 == 0:
                change_large(files, rng)
            time.sleep(0.1)
        except OSError as e:
            files.note("failed", e.strerror)
            time.sleep(0.5)


def is_mix_of(got: bytes, versions: list[bytes]) -> bool:
    return any(version.startswith(got) for version in versions) or all(
        any(version[i:i + 1] == got[i:i + 1] for version in versions) for i in range(len(got)))


def compare(path: str, writes: list[Write]) -> list[tuple[str, int]]:
    """What is not as it must be, and in which block; -1 stands for the whole file."""
    versions = list(itertools.accumulate(writes, lambda old, w: w.applied_to(old), initial=b""))
    newest = versions[-1]
    synced = newest if writes[-1].is_synced else versions[-2]
    # A write in doubt may have made the file longer without its bytes.
    current = [newest, synced.ljust(len(newest), b"\0")]
    # A write behind one that was lost leaves a hole in its place.
    if writes[-1].is_after_mark:
        versions.append(bytes(len(newest)))
    try:
        fd = os.open(path, os.O_RDONLY | os.O_DIRECT)
        size = os.fstat(fd).st_size
    except OSError as e:
        if e.errno == errno.ENOENT:
            return [("missing", -1)] if synced else []
        return [("EIO" if e.errno == errno.EIO else f"wrong error ({e.strerror})", -1)]
    found = [("wrong size", -1)] if size > len(newest) else [("stale", -1)] * (size < len(synced))
    for at in range(0, min(size, len(newest)), BLOCK):
        try:
            got = os.pread(fd, BLOCK, at)
        except OSError as e:
            found.append(("EIO" if e.errno == errno.EIO else f"wrong error ({e.strerror})", at // BLOCK))
            continue
        if len(got) != min(BLOCK, size - at):
            found.append(("wrong length", at // BLOCK))
        elif not is_mix_of(got, [version[at:at + BLOCK] for version in current]):
            is_old = is_mix_of(got, [version[at:at + BLOCK] for version in versions])
            found.append(("stale" if is_old else "wrong bytes", at // BLOCK))
    os.close(fd)
    return found


def verify(files: Files, excuse: str) -> int:
    counts: collections.Counter[str] = collections.Counter()
    violations = []
    for name, writes in files.history.items():
        found = compare(f"{files.directory}/{name}", writes)
        counts.update({what for what, _ in found} or {"intact"})
        may_be_lost = excuse == "all" or (excuse == "after-mark" and writes[-1].is_after_mark)
        violations += [f"{name}: {what}" + (f" in block {block}" if block >= 0 else "")
                       for what, block in found if what.startswith("wrong") or
                       not (may_be_lost or (excuse == f"{name}:{block}" and what == "EIO"))][:1]
    print("files:", ", ".join(f"{nr} {what}" for what, nr in counts.most_common()))
    if violations:
        print(f"{len(violations)} without an excuse:", "; ".join(violations[:8]))
        return 1
    return 4 if counts["stale"] else 3 if set(counts) - {"intact"} else 0


def main(command: str, directory: str, journal: str, argument: str = "") -> int:
    files = Files(directory, journal)
    if command == "verify":
        return verify(files, argument)
    if command == "write":
        create(files, argument)
    elif command == "write-large":
        for kind in "cold", "hot":
            files.write(f"{kind}-large-{argument}", 0, LARGE)
    elif command == "work":
        work(files, argument)
    else:
        for _ in range(int(argument)):
            files.change(command, random.Random(files.nr_writes))
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
