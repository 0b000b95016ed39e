# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the programs twice and compares the runs. See README.md.

  driver.py COMMAND SEED [NAME...]      as an ordinary user; on node1, except for "advance" and "resume"

  missing     prints the programs that cannot run here, and what they need
  move        the whole test with moves
  start       runs them undisturbed, then starts them as detached jobs and holds each at a random step
  advance     lets these jobs do some more steps
  leave-out   reads the JSON of a drain, and lets the jobs finish that it names as unsafe
  finish      lets all jobs finish, and compares
  resume      gives each program its next run under cfs run --resume; the fourth compares
"""
import json
import os
import random
import re
import shutil
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import resumed
from inputs import write_inputs
from twin import DEADLINE_S, GATES, HERE, HOME, SLOW_STEPS, STEPS, Failure, Twin, wait_until

AT_ONCE = 4
ATTEMPTS = 3
ROUTE = "node2", "node3", "node1"
STEPS_PER_MOVE = 12
SILENT_PERCENT = 95
LAUNCHERS = {
    "nohup": 'nohup sh -c "$0" &',
    "setsid": 'setsid -f sh -c "$0"',
    "tmux": 'tmux -L "job-${PWD##*/}" new-session -d sh -c "$0"',
    "cfs run": 'nohup cfs run --node node1 sh -c "$0" &',
}


def say(text):
    sys.stdout.write(text + "\n")
    sys.stdout.flush()


def for_each(twins, work):
    """Returns the names by outcome. WORK returns the outcome and its details."""
    def attempt(twin):
        try:
            outcome, details = work(twin)
        except Failure as failure:
            outcome, details = "FAILED", failure
        say(f"{outcome} {twin.name}: {details}")
        return outcome

    outcomes = {}
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for twin, outcome in zip(twins, pool.map(attempt, twins)):
            outcomes.setdefault(outcome, []).append(twin.name)
    return outcomes


def is_silent_enough(moves: list[tuple[str, str]]) -> bool:
    """MOVES has the name of each moved program, and what its move has said."""
    noisy = [(name, said) for name, said in moves if said]
    silent = len(moves) - len(noisy)
    say(f"{silent} of {len(moves)} moves were silent")
    for name, said in noisy:
        say(f"  {name}: {said}")
    return silent * 100 >= len(moves) * SILENT_PERCENT


def list_outcomes(twins, outcomes):
    say(f"{len(twins)} ran")
    for outcome, names in sorted(outcomes.items()):
        say(f"{len(names)} {outcome}: {' '.join(names)}")


def summarize(twins, outcomes, moves):
    list_outcomes(twins, outcomes)
    if not is_silent_enough(moves):
        sys.exit(f"FAILED: fewer than {SILENT_PERCENT} % of the moves were silent")
    if "FAILED" in outcomes:
        sys.exit(1)
    if len(twins) >= 10 and len(outcomes.get("moved", [])) * 50 < len(twins) * 42:
        sys.exit("FAILED: fewer than 42 in 50 have moved")


def furnish_home():
    write_inputs(HOME / "data")
    (HOME / "bin").mkdir()
    shutil.copy(HERE / "pace", HOME / "bin")


def migrate(*arguments):
    done = subprocess.run(["timeout", str(DEADLINE_S), "cfs", "migrate", *arguments], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    return done.returncode, " ".join(done.stdout.split())


def where(pid):
    try:
        return Path(f"/cluster/proc/{pid}/where").read_text().strip()
    except OSError as error:
        raise Failure(f"it has ended: {error}") from None


def move_to(node, pid):
    """Returns whether the process has moved, and what each attempt said. Like a user, it tries again if a dry run agrees."""
    source, messages = where(pid), []
    for _ in range(ATTEMPTS):
        status, said = migrate(pid, node)
        if status not in (0, 1) or (status and not said) or where(pid) != (source if status else node):
            raise Failure(f"it is on {where(pid)} after a move to {node} with the status {status}: {said}")
        if not status or migrate("--dry-run", pid, node)[0]:
            return not status, messages + [said]
        messages.append(f"{said} (a dry run does not predict this)")
    return False, messages[-1:]


def move_around(twin, chance, moves):
    twin.run_undisturbed()
    twin.start()
    outcome, notes = "moved", []
    try:
        for i, node in enumerate(ROUTE):
            step = i * STEPS_PER_MOVE + chance.randint(1, STEPS_PER_MOVE - SLOW_STEPS - 1)
            twin.allow(step + SLOW_STEPS)
            twin.reach(step, lambda: twin.process.poll() is not None)
            pid = (twin.gate / "pid").read_text().strip() or str(twin.process.pid)
            if where(pid) == node:
                continue
            has_moved, messages = move_to(node, pid)
            if has_moved:
                moves.append((twin.name, messages[-1]))
            said = "; ".join(filter(None, messages))
            notes.append(f"{'to' if has_moved else 'not to'} {node} at step {step}" + (f" [{said}]" if said else ""))
            outcome = outcome if has_moved else "refused"
        twin.finish()
        twin.compare()
    except Failure as failure:
        if twin.process.poll() is None:
            os.killpg(twin.process.pid, signal.SIGKILL)
        raise Failure(f"{', '.join(notes)}: {failure}") from None
    return outcome, ", ".join(notes)


def move(twins, seed):
    furnish_home()
    moves = []
    outcomes = for_each(twins, lambda twin: move_around(twin, random.Random(f"{seed} {twin.name}"), moves))
    summarize(twins, outcomes, moves)


def has_ended(twin):
    return (twin.work / ".ended").exists()


def start_detached(twin, chance):
    twin.run_undisturbed()
    launcher, step = chance.choice(sorted(LAUNCHERS)), chance.randint(1, 15)
    job = f"({twin.command()}) </dev/null >stdout 2>stderr; echo $? >status; hostname >.node; : >.ended"
    subprocess.run(["sh", "-c", LAUNCHERS[launcher], job], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                   check=True, **twin.prepare())
    twin.allow(step)
    twin.reach(step, lambda: has_ended(twin))
    return "started", f"with {launcher}, at step {step}"


def start(twins, seed):
    furnish_home()
    if "FAILED" in for_each(twins, lambda twin: start_detached(twin, random.Random(f"{seed} {twin.name}"))):
        sys.exit(1)


def advance(twins, _seed):
    for twin in twins:
        if twin.limit() < STEPS:
            twin.allow(min(twin.limit() + SLOW_STEPS, STEPS - 1))


def program_of(process):
    """An agent hides its environment, but its arguments name its directory."""
    for file, pattern in ("environ", r"TWIN_GATE=[^\0]*/([^\0]*)"), ("cmdline", rf"{HOME}/([^/\0]*)/"):
        try:
            found = re.search(pattern, Path(f"/cluster/proc/{process['pid']}/{file}").read_text(errors="replace"))
        except OSError:
            continue
        if found:
            return found[1]
    return None


def drained_moves() -> list[tuple[str, str]]:
    """The moves in the output of the drains, which tests/lib/twins.sh has kept."""
    found = re.findall(r"^  (\d+ .*) has moved to .*\n((?:    warning: .*\n)*)", (GATES / "drains").read_text(), re.M)
    return [(name, " ".join(said.split())) for name, said in found]


def leave_out(twins, _seed):
    reasons = {}
    for process in json.load(sys.stdin)["processes"]:
        if process["at_risk"]:
            losses = [f"{one['kind']} ({one['detail']}): {one['effect']}" for one in process.get("depends") or [] if one["remedy"]]
            reasons.setdefault(program_of(process), []).extend((process.get("reasons") or []) + losses)
    if None in reasons:
        say(f"unsafe, but of no known program: {'; '.join(reasons[None])}")
    unsafe = [twin for twin in twins if twin.name in reasons]
    for twin in unsafe:
        say(f"unsafe {twin.name}: {'; '.join(reasons[twin.name])}")
        (twin.gate / "unsafe").write_text("; ".join(reasons[twin.name]))
        twin.allow(STEPS)
    for twin in unsafe:
        wait_until(f"{twin.name} ends", lambda: has_ended(twin))


def finish_detached(twin):
    is_unsafe = (twin.gate / "unsafe").exists()
    if has_ended(twin) and not is_unsafe:
        raise Failure(f"it has ended at step {twin.position()}\n{twin.errors()}")
    twin.allow(STEPS)
    wait_until("it ends", lambda: has_ended(twin))
    twin.compare()
    if is_unsafe:
        return "unsafe", (twin.gate / "unsafe").read_text()
    node = (twin.work / ".node").read_text().strip()
    if node == "node1":
        raise Failure("it has not left node1")
    return "moved", f"to {node}"


def finish(twins, _seed):
    outcomes, moves = for_each(twins, finish_detached), drained_moves()
    summarize(twins, outcomes, moves)
    if len(moves) < len(outcomes.get("moved", [])):
        sys.exit("FAILED: the drains have not reported every move")


def resume(twins, seed):
    record = GATES / "outcomes.json"
    if record.exists():
        number, outcomes = json.loads(record.read_text())
    else:
        furnish_home()
        number, outcomes = 0, {"saved": [twin.name for twin in twins]}
    waiting = outcomes.pop("saved", [])
    latest = for_each([twin for twin in twins if twin.name in waiting],
                      lambda twin: resumed.run(twin, number, random.Random(f"{seed} {twin.name} {number}")))
    for outcome, names in latest.items():
        outcomes.setdefault(outcome, []).extend(names)
    record.write_text(json.dumps([number + 1, outcomes]))
    if number == resumed.SAVES:
        list_outcomes(twins, outcomes)
        if "FAILED" in outcomes:
            sys.exit(1)


def main(command, seed, *names):
    known = {path.stem: Twin(path) for path in sorted((HERE / "programs").glob("*.*"))}
    for name in set(names) - set(known):
        sys.exit(f"there is no program {name} in tests/twins/programs")
    twins = [known[name] for name in names or known]
    if command == "missing":
        for twin in filter(Twin.missing, twins):
            say(f"skipped scene: {twin.name}: needs {' '.join(twin.missing())}")
        return
    run = {"move": move, "start": start, "advance": advance, "leave-out": leave_out, "finish": finish,
           "resume": resume}[command]
    run([twin for twin in twins if not twin.missing()], seed)


main(*sys.argv[1:])
