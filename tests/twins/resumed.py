# SPDX-License-Identifier: GPL-2.0-or-later
"""The runs of one program under cfs run --resume. Each is on another node, so $HOME is on /cluster."""
import contextlib
import os
import re
import signal
import subprocess
import sys
import time

from twin import HERE, SLOW_STEPS, STEPS, Failure, wait_until

sys.path.append(str(HERE.parent / "lib"))
from bounds import time_bound

SAVES = 3
STEPS_PER_RUN = 12
WARNING_BOUND_S, WARNING_DEADLINE_S = 60, 240  # on a quiet machine, and on any
WARNING = re.compile(r"^cfs run: warning: cannot save the job.*\n(?:  .*\n)*", re.M)
FROM_BEGINNING = re.compile(r"^cfs run: warning: the last run has left no checkpoint.*\n", re.M)
REFUSED = dict(line.split(None, 1) for line in (HERE / "unsaved.txt").read_text().splitlines() if line and line[0] != "#")


@contextlib.contextmanager
def running(twin):
    """Like Slurm, it empties the output files for each run."""
    command = ["cfs", "run", f"--resume={twin.gate}/saved", "sh", "-c", twin.command()]
    with open(twin.work / "stdout", "wb") as out, open(twin.work / "stderr", "wb") as err:
        process = subprocess.Popen(command, stdout=out, stderr=err, **twin.options())
    try:
        yield process
    finally:
        process.kill()


def said(twin):
    return (twin.work / "stderr").read_bytes().decode(errors="replace")


def finish(twin, process):
    twin.allow(STEPS)
    wait_until("it ends", lambda: process.poll() is not None)
    (twin.work / "status").write_text(f"{process.returncode}\n")


def save_at(twin, step):
    twin.allow(step + SLOW_STEPS)
    with running(twin) as process:
        twin.reach(step, lambda: process.poll() is not None)
        process.terminate()
        wait_until("it is saved", lambda: process.poll() is not None)
    if (process.returncode != 128 + signal.SIGTERM or re.search("^cfs[ :]", said(twin), re.M)
            or not (twin.gate / "saved" / "clean-end").exists()):
        raise Failure(f"the save at step {step} has the status {process.returncode}\n{twin.errors()}")


def run_last(twin):
    with running(twin) as process:
        finish(twin, process)
    twin.compare()
    if (twin.gate / "saved").exists():
        raise Failure("its checkpoint stays")


def run_refused(twin):
    """CFS must warn unasked, and the program must run on unharmed. Returns the warning."""
    twin.allow(STEPS_PER_RUN)
    began = time.monotonic()
    with running(twin) as process:
        wait_until("CFS warns, as unsaved.txt expects", lambda: WARNING.search(said(twin)) or process.poll() is not None,
                   WARNING_DEADLINE_S)
        waited = round(time.monotonic() - began)
        finish(twin, process)
    warning = " ".join("".join(WARNING.findall(said(twin))).split())
    if not re.search(REFUSED[twin.name], warning):
        raise Failure(f"it is not refused for the reason in unsaved.txt\n{twin.errors()}")
    time_bound(f"CFS warns of {twin.name}", waited, WARNING_BOUND_S)
    (twin.work / "stderr").write_text(WARNING.sub("", said(twin)))
    twin.compare()
    return f"after {waited} s: {warning}"


def run_unsaved(twin):
    """The job has no checkpoint, so it must start from the beginning."""
    warning = " ".join("".join(WARNING.findall(said(twin))).split())
    os.truncate(twin.gate / "position", 0)
    with running(twin) as process:
        finish(twin, process)
    if not FROM_BEGINNING.search(said(twin)):
        raise Failure(f"it does not say that it starts from the beginning\n{twin.errors()}")
    (twin.work / "stderr").write_text(FROM_BEGINNING.sub("", said(twin)))
    twin.compare()
    return warning


def run(twin, number, chance):
    """NUMBER counts the runs from 0. Returns the outcome and its details."""
    node = os.uname().nodename
    if number == 0:
        twin.run_undisturbed()
        twin.prepare()
    if twin.name in REFUSED:
        return "refused", run_refused(twin)
    if number == SAVES:
        run_last(twin)
        return "resumed", f"ended on {node}"
    step = number * STEPS_PER_RUN + chance.randint(1, STEPS_PER_RUN - SLOW_STEPS - 1)
    try:
        save_at(twin, step)
    except Failure:
        reason = REFUSED.get(f"{twin.name}?")
        if number or not reason or not re.search(reason, "".join(WARNING.findall(said(twin)))):
            raise
        return "refused", run_unsaved(twin)
    return "saved", f"on {node} at step {step}"
