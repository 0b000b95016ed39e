# SPDX-License-Identifier: GPL-2.0-or-later
"""Work that a job and a second program share, and the results that the two can have on one machine.

  shared_work.py KIND LIMIT      the job; it does step N when the file LIMIT has N bytes, and then prints a byte

Both call step() in the same directory. check() gets the number of steps that the second program has
done, and the numbers of steps that the job may have done.
"""
import fcntl
import os
import sqlite3
import subprocess
import sys
import time
from pathlib import Path

STEPS = 30
HOLD_S = 0.02


class Impossible(Exception):
    pass


def check_steps(entries, other, job):
    """ENTRIES are "WHO STEP". Each program's steps stand once and in order."""
    for who, counts in ("other", [other]), ("job", job):
        own = [entry for entry in entries if entry.startswith(f"{who} ")]
        if len(own) not in counts or own != [f"{who} {i + 1}" for i in range(len(own))]:
            raise Impossible(f"the steps of the {who} are {' '.join(entry.split(None, 1)[1] for entry in own)}, "
                             f"and it has done {counts[-1]}")
    if strays := [entry for entry in entries if not entry.startswith(("other ", "job "))]:
        raise Impossible(f"nobody has written {strays[:3]}")


class Work:
    def __init__(self, directory, who):
        self.directory, self.who = directory, who

    def close(self):
        pass


class ClosedLog(Work):
    def step(self, i):
        with open(self.directory / "log", "a") as log:
            log.write(f"{self.who} {i}\n")

    def check(self, other, job):
        check_steps((self.directory / "log").read_text().splitlines(), other, job)


class OpenLog(ClosedLog):
    def __init__(self, directory, who):
        super().__init__(directory, who)
        self.log = open(directory / "log", "a", buffering=1)

    def step(self, i):
        self.log.write(f"{self.who} {i}\n")

    def close(self):
        self.log.close()


class Database(Work):
    def __init__(self, directory, who):
        super().__init__(directory, who)
        self.db = self.connect()
        self.db.execute("create table if not exists t (entry)")

    def connect(self):
        return sqlite3.connect(self.directory / "db", timeout=300, isolation_level=None, check_same_thread=False)

    def step(self, i):
        self.db.execute("insert into t values (?)", (f"{self.who} {i}",))

    def close(self):
        self.db.close()

    def check(self, other, job):
        db = self.connect()
        if (verdict := db.execute("pragma integrity_check").fetchone()[0]) != "ok":
            raise Impossible(verdict)
        check_steps([entry for entry, in db.execute("select entry from t order by rowid")], other, job)


class FlockedCounter(Work):
    lock = staticmethod(fcntl.flock)

    def __init__(self, directory, who):
        super().__init__(directory, who)
        self.fd = os.open(directory / "counter", os.O_RDWR | os.O_CREAT, 0o644)

    def step(self, _i):
        self.lock(self.fd, fcntl.LOCK_EX)
        count = int(os.pread(self.fd, 8, 0) or 0)
        time.sleep(HOLD_S)
        os.pwrite(self.fd, b"%8d" % (count + 1), 0)
        self.lock(self.fd, fcntl.LOCK_UN)

    def close(self):
        os.close(self.fd)

    def check(self, other, job):
        count = int((self.directory / "counter").read_text())
        if count - other not in job:
            raise Impossible(f"the counter is {count} after {other} steps of the other and {job[-1]} of the job")


class LockedCounter(FlockedCounter):
    lock = staticmethod(fcntl.lockf)


class RenamedLog(OpenLog):
    """The second program only renames the job's log."""

    def __init__(self, directory, who):
        super().__init__(directory, who)
        self.name = directory / "log"

    def step(self, i):
        if self.who == "job":
            super().step(i)
        else:
            self.name = self.name.rename(self.directory / f"log.{i}")
            time.sleep(1)  # CFS refuses a checkpoint during which the file is renamed.

    def check(self, other, job):
        names = [path.name for path in self.directory.iterdir()]
        if names != [f"log.{other}"]:
            raise Impossible(f"the files are {names} after {other} renames")
        check_steps((self.directory / names[0]).read_text().splitlines(), 0, job)


class Child(Work):
    """The second program watches a child that lives until the job's last step."""

    def __init__(self, directory, who):
        super().__init__(directory, who)
        if who == "job":
            self.child = subprocess.Popen(["sleep", "1000"])
            (directory / "pid").write_text(str(self.child.pid))

    def step(self, i):
        if self.who == "other":
            pid = (self.directory / "pid").read_text()
            if not Path("/proc", pid).exists() and not (self.directory / "ends").exists():
                raise Impossible(f"the child {pid} seems to have ended")
        elif self.child.poll() is not None:
            raise Impossible("the child has ended")
        elif i == STEPS:
            (self.directory / "ends").touch()
            self.child.kill()
            self.child.wait()

    def check(self, _other, _job):
        if not (self.directory / "ends").exists():
            raise Impossible("the job has not ended its child")


KINDS = {"open-log": OpenLog, "closed-log": ClosedLog, "database": Database, "flock": FlockedCounter,
         "lockf": LockedCounter, "renamed": RenamedLog, "child": Child}


def run_job(kind, limit):
    work = KINDS[kind](Path.cwd(), "job")
    for i in range(1, STEPS + 1):
        time.sleep(0.05)
        while os.stat(limit).st_size < i:
            time.sleep(0.05)
        work.step(i)
        os.write(1, b".")


if __name__ == "__main__":
    run_job(*sys.argv[1:])
