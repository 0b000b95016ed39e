# SPDX-License-Identifier: GPL-2.0-or-later
"""Moves, restarts and resumes jobs while a second program works on their files. See README.md.

  second_actor.py SEED [PATTERN...]      as an ordinary user on node1; a case is named KIND.PLACE.DISTURBANCE
"""
import fnmatch
import os
import random
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from shared_work import KINDS, STEPS, Impossible
from twin import GATES, HERE, HOME, SLOW_STEPS, Failure, wait_until

PLACES = {"local": HOME, "cluster": GATES / "work"}
DEADLINE_S = 120


class Other(threading.Thread):
    """The second program. It never pauses."""

    def __init__(self, work):
        super().__init__(daemon=True)
        self.work, self.steps, self.error, self.ends = work, 0, None, threading.Event()
        self.start()

    def run(self):
        try:
            while not self.ends.wait(0.05):
                self.work.step(self.steps + 1)
                self.steps += 1
        except Exception as error:
            self.error = error

    def do_some_steps(self):
        goal = self.steps + 3
        wait_until("the other goes on", lambda: self.steps >= goal or self.error, DEADLINE_S)

    def end(self):
        self.ends.set()
        self.join(DEADLINE_S)
        if self.error or self.is_alive():
            raise Failure(f"the other has failed: {self.error or 'it hangs'}")
        self.work.close()


class Case:
    def __init__(self, name, seed):
        self.name, self.chance = name, random.Random(f"{seed} {name}")
        self.kind, self.place, self.disturbance = name.split(".")
        self.directory, self.gate = PLACES[self.place] / name, GATES / name
        self.saved = self.gate / "saved"
        self.job = ["python3", "-B", HERE / "shared_work.py", self.kind, self.gate / "limit"]
        self.process = self.other = None
        self.most = 0  # steps that the job has reported in any run

    def run(self, *command):
        with open(self.gate / "progress", "ab") as out, open(self.gate / "errors", "ab") as err:
            self.process = subprocess.Popen(command, cwd=self.directory, stdin=subprocess.DEVNULL, stdout=out,
                                            stderr=err, start_new_session=True)

    def begin(self, *launcher):
        self.directory.mkdir(parents=True)
        self.gate.mkdir()
        (self.gate / "limit").touch()
        self.run(*launcher, *self.job)
        self.advance_to(1, is_busy=False)
        self.other = Other(KINDS[self.kind](self.directory, "other"))

    def errors(self):
        return " ".join((self.gate / "errors").read_text(errors="replace").split())

    def position(self):
        steps = (self.gate / "progress").stat().st_size
        self.most = max(self.most, steps)
        return steps

    def advance_to(self, step, is_busy):
        """A busy job has more steps to do. False: it has stopped."""
        os.truncate(self.gate / "limit", min(step + is_busy * SLOW_STEPS, STEPS - 1))
        wait_until(f"step {step}", lambda: self.position() >= step or self.process.poll() is not None, DEADLINE_S)
        return self.process.poll() is None

    def advance(self, is_busy):
        step = (self.gate / "limit").stat().st_size + self.chance.randint(1, 3)
        return self.advance_to(min(step, STEPS - 1), is_busy)

    def wait(self):
        wait_until("the job ends", lambda: self.process.poll() is not None, DEADLINE_S)
        self.position()

    def end_with(self, number):
        self.process.send_signal(number)
        self.wait()
        self.other.do_some_steps()

    def cfs(self, *arguments):
        """False: the command has refused, and has said why."""
        done = subprocess.run(["cfs", *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True,
                              timeout=DEADLINE_S)
        if done.returncode not in (0, 1) or (done.returncode and not done.stderr):
            raise Failure(f"cfs {arguments[0]} has the status {done.returncode}: {done.stderr}")
        return not done.returncode

    def judge(self):
        allowed = (self.gate / "limit").stat().st_size
        os.truncate(self.gate / "limit", STEPS)
        self.wait()
        self.other.end()
        if not self.process.returncode:
            self.other.work.check(self.other.steps, [STEPS])
            return "finished"
        if self.must_finish() or f"{self.directory}/" not in self.errors() or "Traceback" in self.errors():
            raise Failure(f"the job has the status {self.process.returncode}")
        # It may have been killed between a step and its report. A crash loses all reports that the supervisor had.
        last = max(self.most + 1, allowed if self.disturbance == "crash" else 0)
        self.other.work.check(self.other.steps, range(self.most, last + 1))
        return "stopped"

    def must_finish(self):
        """On a local disk, cfs restart cannot tell who has written."""
        return self.disturbance == "move" or ("log" in self.kind and (
            self.disturbance == "resume" or (self.disturbance, self.place) == ("restart", "cluster")))


def move(case):
    case.begin()
    for node in "node2", "node3", "node1":
        case.advance(is_busy=True)
        # A rename during the dump makes a move fail.
        if not any(case.cfs("migrate", str(case.process.pid), node) for _ in range(5)) and case.kind != "renamed":
            raise Failure(f"it does not move to {node}")
        case.other.do_some_steps()


def restart(case, is_busy=False):
    case.begin()
    case.advance(is_busy)
    if not any(case.cfs("checkpoint", str(case.process.pid), case.saved) for _ in range(5)):
        if case.kind == "renamed":
            return
        raise Failure("it is not saved")
    if is_busy:
        case.advance(is_busy)
    case.end_with(signal.SIGKILL)
    case.run("cfs", "restart", *case.chance.choice([[], ["--node", "node2"]]), case.saved)


def resume(case, is_busy=False, crashes=False):
    launcher = "cfs", "run", f"--resume={case.saved}", "--every", "1h"
    case.begin(*launcher)
    case.advance(is_busy)
    case.end_with(signal.SIGTERM)
    if case.kind == "renamed" and "try again" in case.errors():
        return
    case.run(*launcher, *case.job)
    if crashes and case.advance(is_busy=True):
        case.end_with(signal.SIGKILL)
        case.run(*launcher, *case.job)


DISTURBANCES = {"move": move, "restart": restart, "busy-restart": lambda case: restart(case, is_busy=True),
                "resume": resume, "busy-resume": lambda case: resume(case, is_busy=True),
                "crash": lambda case: resume(case, crashes=True)}


def is_possible(kind, place, disturbance):
    """A child ends with its saved job. CFS saves no job that shares a local file with a running program, except a log."""
    return disturbance == "move" or (kind != "child" and (place == "cluster" or kind not in ("database", "flock", "lockf")))


def attempt(case):
    began = time.monotonic()
    try:
        DISTURBANCES[case.disturbance](case)
        outcome = case.judge()
    except (Failure, Impossible) as failure:
        outcome = f"FAILED ({failure})"
        if case.other:
            case.other.ends.set()
        case.process.kill()
    sys.stdout.write(f"{case.name}, {time.monotonic() - began:.0f} s: {outcome} {case.errors()}\n")
    sys.stdout.flush()
    return outcome.split()[0]


def main(seed, *patterns):
    names = [f"{kind}.{place}.{how}" for kind in KINDS for place in PLACES for how in DISTURBANCES
             if is_possible(kind, place, how)]
    cases = [Case(name, seed) for name in names if any(fnmatch.fnmatch(name, p) for p in patterns or ["*"])]
    if not cases:
        sys.exit("no case has such a name")
    with ThreadPoolExecutor(3) as pool:
        outcomes = list(pool.map(attempt, cases))
    print(", ".join(f"{outcomes.count(outcome)} {outcome}" for outcome in sorted(set(outcomes))))
    sys.exit("FAILED" in outcomes)


main(*sys.argv[1:])
