# SPDX-License-Identifier: GPL-2.0-or-later
"""One program of programs/: how to start it, hold it at a step, and compare its two runs."""
import difflib
import importlib.util
import os
import re
import shutil
import subprocess
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
HOME = Path.home()
GATES = Path("/cluster/twins")
STEPS, SLOW_STEPS = 40, 6  # as in pace
DEADLINE_S = 600


class Failure(Exception):
    pass


def wait_until(what, condition, deadline_s=DEADLINE_S):
    began = time.monotonic()
    while not condition():
        waited = time.monotonic() - began
        if waited > deadline_s:
            raise Failure(f"not within {deadline_s} s: {what}")
        time.sleep(min(1, 0.02 + waited / 10))


def contents(top):
    """The mode and contents of everything below TOP, except its own hidden entries."""
    found = {}
    for path in top.rglob("*"):
        name = str(path.relative_to(top))
        if not name.startswith("."):
            data = os.fsencode(os.readlink(path)) if path.is_symlink() else path.read_bytes() if path.is_file() else b""
            found[name] = path.lstat().st_mode, data
    return found


def difference(name, first, second):
    if not first or not second:
        return f"{name} is {'missing' if first else 'new'}"
    if first[0] != second[0]:
        return f"{name} has the mode {second[0]:o} instead of {first[0]:o}"
    if b"\0" in first[1] + second[1]:
        return f"{name} differs, with {len(second[1])} bytes for {len(first[1])}"
    lines = difflib.unified_diff(*(data.decode(errors="replace").splitlines()[:5000] for _, data in (first, second)), n=0)
    return "\n    ".join([f"{name} differs"] + [line.rstrip()[:200] for line in list(lines)[2:22]])


class Twin:
    def __init__(self, source):
        self.source, self.name = source, source.stem
        self.work = HOME / self.name
        self.gate = GATES / self.name
        self.shared = self.gate / "shared"

    def missing(self):
        needs = re.search(r"^# needs: (.*)", self.source.read_text(), re.M)
        return [need for need in (needs[1].split() if needs else [])
                if not (importlib.util.find_spec(need[8:]) if need.startswith("python3-") else shutil.which(need))]

    def prepare(self):
        """Both runs have the same paths. Returns the arguments of Popen() that a run needs."""
        self.work.mkdir()
        self.shared.mkdir(parents=True)
        shutil.copy(self.source, self.work / f".job{self.source.suffix}")
        for name in "limit", "position", "pid":
            (self.gate / name).write_bytes(b"")
        return self.options()

    def options(self):
        env = dict(os.environ, HOME=self.work, DATA=HOME / "data", SHARED=self.shared, TWIN_GATE=self.gate,
                   PATH=f"{HOME}/bin:{os.environ['PATH']}", LC_ALL="C.UTF-8")
        return {"cwd": self.work, "env": env, "stdin": subprocess.DEVNULL, "start_new_session": True}

    def command(self):
        return "pace | python3 .job.py" if self.source.suffix == ".py" else "exec bash -eu -o pipefail .job.sh"

    def start(self):
        """Starts it as a child, with a pipe for its output and a file for its errors."""
        options = self.prepare()
        with open(self.work / "stdout", "wb") as out, open(self.work / "stderr", "wb") as err:
            self.process = subprocess.Popen(["sh", "-c", self.command()], stdout=subprocess.PIPE, stderr=err, **options)
            self.reader = subprocess.Popen(["cat"], stdin=self.process.stdout, stdout=out)
        self.process.stdout.close()

    def finish(self):
        self.allow(STEPS)
        wait_until("it ends", lambda: self.process.poll() is not None and self.reader.poll() is not None)
        (self.work / "status").write_text(f"{self.process.returncode}\n")

    def allow(self, step):
        os.truncate(self.gate / "limit", step)

    def limit(self):
        return (self.gate / "limit").stat().st_size

    def position(self):
        return (self.gate / "position").stat().st_size

    def errors(self):
        return (self.work / "stderr").read_text(errors="replace")[-2000:]

    def reach(self, step, has_ended):
        wait_until(f"it reaches step {step}", lambda: self.position() >= step or has_ended())
        if has_ended():
            raise Failure(f"it has ended at step {self.position()}\n{self.errors()}")

    def run_undisturbed(self):
        self.start()
        self.finish()
        if self.process.returncode or not (self.work / "stdout").stat().st_size:
            raise Failure(f"the undisturbed run has the status {self.process.returncode}, or no output\n{self.errors()}")
        for directory in self.work, self.shared:
            directory.rename(f"{directory}.undisturbed")

    def compare(self):
        differences = []
        for directory in self.work, self.shared:
            first, second = contents(Path(f"{directory}.undisturbed")), contents(directory)
            differences += [difference(name, first.get(name), second.get(name))
                            for name in sorted(first | second) if first.get(name) != second.get(name)]
        if differences:
            raise Failure("\n  ".join([f"{len(differences)} files differ"] + differences[:8]))
