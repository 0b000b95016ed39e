#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Moves the programs of everyday_programs.py there and back, and prints a table.

    everyday.py [--missing] [NAME...]

tests/system/everyday.sh runs this on node1, as an ordinary user. A program must work after each
move, or be refused for the reason that its entry states and work on. --missing only prints the
commands that are not installed.
"""
import shutil
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor

from everyday_programs import PROGRAMS
from everyday_scene import Scene

WORKING_MIN = 27
AT_ONCE = 3


def play(name):
    """Returns the result and its explanation. A result in capitals fails the test."""
    program, scene = PROGRAMS[name], Scene(name)
    try:
        program.play(scene)
    except Exception as error:
        print(f"--- {name}, {scene.stage}\n{traceback.format_exc()}{scene.describe()}", flush=True)
        return "FAILS", f"{scene.stage}: {error}"
    finally:
        scene.close()
    if not scene.refusal:
        return ("MOVES", "it should be refused") if program.refused else ("works", program.use)
    is_true = program.refused and program.refused in scene.refusal.split()
    return "refused" if is_true else "REFUSED", scene.refusal


def play_and_tell(name):
    result, why = play(name)
    print(f"{name}: {result}", file=sys.stderr, flush=True)
    return result, " ".join(why.split())


def main(args):
    names = [arg for arg in args if arg != "--missing"] or list(PROGRAMS)
    for name in names:
        if name not in PROGRAMS:
            sys.exit(f"everyday: there is no program {name!r}: use some of {' '.join(PROGRAMS)}")
    if "--missing" in args:
        needed = {command for name in names for command in PROGRAMS[name].needs}
        print(", ".join(sorted(command for command in needed if not shutil.which(command))))
        return
    with ThreadPoolExecutor(AT_ONCE) as pool:
        rows = dict(zip(names, pool.map(play_and_tell, names)))
    print(f"\n{'PROGRAM':12} {'RESULT':8} USE, OR REASON")
    for name, (result, why) in rows.items():
        print(f"{name:12} {result:8} {why}")
    results = [result for result, _ in rows.values()]
    failed = sum(result.isupper() for result in results)
    print(f"{results.count('works')} of {len(rows)} work, {results.count('refused')} refused, {failed} failed")
    if len(rows) == len(PROGRAMS) and results.count("works") < WORKING_MIN:
        sys.exit(f"fewer than {WORKING_MIN} programs work")
    sys.exit(failed > 0)


if __name__ == "__main__":
    main(sys.argv[1:])
