#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Records docs/images/demo.svg, the terminal session in the README. Run it as root, after a build.

It starts three nodes with tests/lab and types STEPS into real shells. The picture shows what these
printed and how long each command took; only the headings, the pauses and the typing are staged.
termtosvg is not used because a viewer that does not animate would show its first, empty frame.
"""
import json
import os
import pty
import re
import select
import subprocess
import sys
import time
from contextlib import ExitStack, closing
from dataclasses import dataclass
from html import escape
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
PICTURE = TOP / "docs/images/demo.svg"
TITLE = "A terminal: nodes share a file, a running job moves, and both survive the death of a node"
ENVIRONMENT = {**os.environ, "CFS_LAB": "recording", "TERM": "dumb", "HISTFILE": "/dev/null"}
HOST = "host"  # the machine that runs the lab
TIMEOUT_S = 60

COLUMN_PX, ROW_PX, MARGIN_PX = 8.4, 19, 16
BACKGROUND, TEXT, HEADING = "#1d2733", "#f3f6fa", "#a3aebb"
PROMPT_COLOURS = {"node1": "#8fc1ff", "node2": "#7fdca4", HOST: "#ffb874"}
KEY_S, STILL_S = 0.035, 4.0


@dataclass
class Step:
    machine: str
    command: str
    expected: str = ""  # a regular expression for the whole output
    pause_s: float = 0.8


STEPS: list[Step | str] = [
    "# Write a file on one node, and read it on another.",
    Step("node1", "echo hello >/cluster/greeting"),
    Step("node2", "cd /cluster; cat greeting", "hello"),
    "# Move a running job. It keeps its memory and its open files.",
    Step("node2", "(while sleep 2; do echo step $((++n)) on $(hostname); done) >log &",
         r"\[1\] \d+", pause_s=1.5),
    Step("node2", "echo node3 >/cluster/proc/$!/goto", pause_s=1.5),
    Step("node2", "cat log", r"step 1 on node2(\nstep \d on node[23])*\nstep \d on node3"),
    "# Kill node1, which serves the files. Another node takes over.",
    Step(HOST, "tests/lab crash node1", pause_s=2),
    Step("node2", "cat greeting; tail -n 1 log", r"hello\nstep \d+ on node3"),
]


@dataclass
class Line:
    time_s: float  # when it appears; a command is then typed
    text: str
    machine: str = ""  # set for a command
    colour: str = TEXT


def prompt_of(machine: str) -> str:
    return f"{machine}$ " if machine else ""


class Shell:
    """An interactive bash on a terminal of its own."""

    def __init__(self, machine: str) -> None:
        self.prompt = prompt_of(machine)
        enter = [] if machine == HOST else ["tests/lab", "exec", machine, "--"]
        self.terminal, other_end = pty.openpty()
        self.process = subprocess.Popen(
            ["setsid", "--ctty", *enter, "env", f"PS1={self.prompt}", "bash", "--norc",
             "--noediting"],
            stdin=other_end, stdout=other_end, stderr=other_end, cwd=TOP, env=ENVIRONMENT)
        os.close(other_end)
        self.read_to_prompt()

    def read_to_prompt(self) -> list[str]:
        screen = b""
        while not screen.endswith(self.prompt.encode()):
            if not select.select([self.terminal], [], [], TIMEOUT_S)[0]:
                sys.exit(f"no prompt {self.prompt!r} after {screen!r}")
            screen += os.read(self.terminal, 4096)
        return screen.decode().replace("\r", "").splitlines()[:-1]

    def run(self, command: str) -> list[str]:
        os.write(self.terminal, f"{command}\n".encode())
        return self.read_to_prompt()[1:]  # without the terminal's echo

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        os.close(self.terminal)


def lab(*words: str) -> bytes:
    return subprocess.check_output(["tests/lab", *words], cwd=TOP, env=ENVIRONMENT,
                                   stdin=subprocess.DEVNULL)


def await_replicas() -> None:
    """Waits until node1 serves the files, as a heading says, and they can survive its death."""
    for _ in range(TIMEOUT_S):
        root = json.loads(lab("exec", "node1", "--", "cfs", "status", "--json"))["filesystems"][0]
        if root["server"] == "node1" and len(root["in_sync"]) == 3:
            return
        time.sleep(1)
    sys.exit(f"node1 does not serve three replicas in sync: {root}")


def record(shells: dict[str, Shell]) -> list[Line]:
    lines = []
    start = time.monotonic()
    for step in STEPS:
        now = time.monotonic() - start
        if isinstance(step, str):
            lines.append(Line(now, step, colour=HEADING))
            time.sleep(1)
            continue
        lines.append(Line(now, step.command, step.machine))
        time.sleep(len(step.command) * KEY_S)
        output = shells[step.machine].run(step.command)
        if not re.fullmatch(step.expected, "\n".join(output)):
            sys.exit(f"{step.command}: unexpected output: {output}")
        lines += [Line(time.monotonic() - start, text) for text in output]
        time.sleep(step.pause_s)
    return lines


def keyframes(lines: list[Line], length_s: float) -> str:
    """Moves the curtain's corner to the end of what has been printed so far."""
    def frame(time_s: float, row: int, column: int, keys: int = 1) -> str:
        return (f"{100 * (STILL_S + time_s) / length_s:.2f}%{{"
                f"transform:translate({column * COLUMN_PX:.0f}px,{row * ROW_PX}px);"
                f"animation-timing-function:steps({keys})}}")

    frames = []
    for row, line in enumerate(lines):
        column, keys = len(prompt_of(line.machine)), len(line.text)
        if line.machine:
            frames.append(frame(line.time_s, row, column, keys + 1))
            frames.append(frame(line.time_s + (keys - 1) * KEY_S, row, column + keys + 1))
        else:
            frames.append(frame(line.time_s, row + 1, 0))
    return "\n".join(frames)


def text_element(row: int, line: Line) -> str:
    y = row * ROW_PX + 14
    if not line.machine:
        return f'<text y="{y}" fill="{line.colour}">{escape(line.text)}</text>'
    prompt = prompt_of(line.machine)
    return (f'<text y="{y}" fill="{PROMPT_COLOURS[line.machine]}">{prompt}'
            f'<tspan x="{len(prompt) * COLUMN_PX:.0f}" fill="{line.colour}">{escape(line.text)}'
            '</tspan></text>')


def picture(lines: list[Line]) -> str:
    """Draws the last screen, and a curtain that uncovers it line by line.

    The curtain rests below the picture. So the whole session is visible at the start of each round,
    and in a viewer that does not animate.
    """
    columns = max(len(prompt_of(line.machine) + line.text) for line in lines)
    width = round(columns * COLUMN_PX) + 2 * MARGIN_PX
    height = len(lines) * ROW_PX + 2 * MARGIN_PX
    length_s = STILL_S + lines[-1].time_s + 1
    texts = "\n".join(text_element(row, line) for row, line in enumerate(lines))
    return f"""\
<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" \
viewBox="0 0 {width} {height}" role="img"
  font-family="DejaVu Sans Mono,Menlo,Consolas,monospace" font-size="14">
<title>{TITLE}</title>
<style>
text{{white-space:pre}}
@media (prefers-reduced-motion:no-preference){{\
#curtain{{animation:play {length_s:.1f}s steps(1) infinite}}}}
@keyframes play{{
{keyframes(lines, length_s)}
}}
</style>
<rect width="{width}" height="{height}" fill="{BACKGROUND}"/>
<g transform="translate({MARGIN_PX} {MARGIN_PX})">
{texts}
<path id="curtain" transform="translate(0 {height})" fill="{BACKGROUND}" \
d="M0 0H{width}V{height}H-{width}V{ROW_PX}H0z"/>
</g>
</svg>
"""


def main() -> None:
    with ExitStack() as stack:
        lab("up", "3")
        stack.callback(lab, "down")
        await_replicas()
        lines = record({name: stack.enter_context(closing(Shell(name))) for name in PROMPT_COLOURS})
    PICTURE.write_text(picture(lines), encoding="utf-8")


if __name__ == "__main__":
    main()
