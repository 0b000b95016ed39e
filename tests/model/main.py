# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs random administrative commands, file operations and faults, and compares CFS with a model."""
import argparse
import collections
import importlib
import itertools
import random
import sys
import time
import traceback

import rules
from lab import TESTS, Failure, execute
from world import KINDS, NotNow, World

for area in "files", "filesystems", "nodes", "snapshots", "tiers", "faults", "storage", "space":
    importlib.import_module(f"steps_{area}")

SHORT_FORM = ["--seed", "1", "--steps", "20", "--nodes", "3", "--without", "node,outage,quota,storage,space"]
MAX_UNCHECKED_STEPS = 10
FIRST_TIME_FACTOR = 8  # for the weight, so that a short run has many kinds of steps


def kinds(text):
    found = []
    for word in text.split(","):
        matches = [word] if word in KINDS else [kind for kind in KINDS if kind.startswith(f"{word}-")]
        if not matches:
            raise argparse.ArgumentTypeError(f"there is no kind of step '{word}'; --help lists them")
        found += matches
    return found


def parse_arguments():
    parser = argparse.ArgumentParser(
        prog="tests/system/model.sh", description=f"{__doc__} Without options: {' '.join(SHORT_FORM)}.",
        epilog=f"KINDS is a list with commas, in which 'tier' stands for all 'tier-*': {', '.join(KINDS)}")
    parser.add_argument("--seed", type=int, default=random.randrange(10**9), help="the default is a random one")
    parser.add_argument("--steps", type=int, help="end after so many steps (100 without --minutes)")
    parser.add_argument("--minutes", type=float, help="begin no step after this time")
    parser.add_argument("--nodes", type=int, choices=range(3, 9), default=5, help="the default is 5")
    parser.add_argument("--only", type=kinds, default=list(KINDS), metavar="KINDS", help="run only these steps")
    parser.add_argument("--without", type=kinds, default=[], metavar="KINDS", help="leave out these steps")
    args = parser.parse_args(sys.argv[1:] or SHORT_FORM)
    args.kinds = [kind for kind in KINDS if kind in args.only and kind not in args.without]
    if args.steps is None and args.minutes is None:
        args.steps = 100
    return args


def set_up(w, args):
    # Disks in memory have a known size, and no other test fills them.
    execute([f"{TESTS}/lab", "up", str(args.nodes), "--disk", "2g"])
    if w.model.root.copies != 3:
        w.lab.cfs(f"fs set root copies={w.model.root.copies}")
    rules.await_voters(w)
    rules.await_healthy(w)


def run_step(w, args, history):
    """Runs a step that fits, and returns its kind, or None if none does."""
    number = len(history) + 1
    # Each step is seeded anew, so a choice that depends on the cluster's placement does not shift the others.
    w.random.seed(f"{args.seed} {number}")
    w.lab.preferred = w.pick(w.lab.nodes)
    weights = {name: KINDS[name].weight * (1 if name in history else FIRST_TIME_FACTOR) for name in args.kinds}
    for name in sorted(weights, key=lambda name: w.random.expovariate(weights[name])):
        if w.lab.down and not KINDS[name].in_outage:
            continue
        history.append(name)
        try:
            KINDS[name].run(w)
        except NotNow:
            history.pop()
            continue
        print(f"{time.strftime('%T')} step {number} is done: {name}", flush=True)
        return KINDS[name]
    return None


def check(w, filesystems):
    w.lab.start()
    rules.check_survival(w)
    rules.check_reports(w, [fs for fs in w.model.filesystems if fs in filesystems])


def run(w, args, history):
    began = time.monotonic()
    unchecked = []
    for _ in itertools.islice(itertools.count(), args.steps):
        if args.minutes is not None and time.monotonic() - began >= 60 * args.minutes:
            break
        kind = run_step(w, args, history)
        if not kind and not w.lab.down:
            raise Failure("none of the chosen kinds of steps can run; allow more")
        unchecked.append(w.subject)
        if not kind or kind.moves_data or len(unchecked) >= MAX_UNCHECKED_STEPS:
            check(w, unchecked)
            unchecked = []
    if unchecked:
        check(w, w.model.filesystems)


def report_failure(w, args, history, error):
    if not isinstance(error, Failure):
        traceback.print_exc()
    for command in ("status", "fs list", "fs volumes", "tier list") if w.lab.up() else ():
        print(f"--- cfs {command}\n{w.lab.run('timeout', 20, 'cfs', *command.split(), check=False).said}")
    only = f" --only {','.join(args.only)}" if args.only != list(KINDS) else ""
    only += f" --without {','.join(args.without)}" if args.without else ""
    print("the steps:", ", ".join(f"{number} {name}" for number, name in enumerate(history, 1)))
    print(f"FAILED: seed {args.seed}, step {len(history)}: {error}")
    print(f"to repeat: tests/system/model.sh --seed {args.seed} --steps {len(history)} --nodes {args.nodes}{only}")


def main():
    args = parse_arguments()
    w, history = World(args.nodes), []
    print(f"seed {args.seed}, {args.nodes} nodes", flush=True)
    try:
        set_up(w, args)
        run(w, args, history)
    except Exception as error:
        report_failure(w, args, history, error)
        return 1
    counts = ", ".join(f"{count} {name}" for name, count in sorted(collections.Counter(history).items()))
    print(f"seed {args.seed} is clean after {len(history)} steps: {counts}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
