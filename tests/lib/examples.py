# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the examples of a Markdown page in one shell:  examples.py PAGE PREFIX...

An example is a block that is fenced as `console`. A command begins with "$ ", and continues for as
long as the shell finds it incomplete. The shell is started as PREFIX... bash -c SCRIPT.

Every command must succeed. The other lines of a block are output: they must be printed in this
order, but more may be printed. Blanks, numbers that stand alone and lines of "..." are ignored.
"""
import dataclasses
import pathlib
import re
import subprocess
import sys

MARK = "@@ status"


@dataclasses.dataclass
class Command:
    line: int
    text: str
    output: list


def is_incomplete(text):
    parsed = subprocess.run(["bash", "-n", "-c", text], stderr=subprocess.PIPE, check=False)
    # An open here-document is only a warning.
    return parsed.returncode != 0 or bool(parsed.stderr) or text.endswith("\\")


def commands_of(page):
    commands, inside = [], False
    for number, line in enumerate(page.read_text().splitlines(), 1):
        if line.startswith("```"):
            inside = line == "```console"
        elif not inside:
            continue
        elif line.startswith("$ "):
            commands.append(Command(number, line[2:], []))
        elif not commands:
            sys.exit(f"{page}:{number}: output before any command")
        elif is_incomplete(commands[-1].text):
            commands[-1].text += "\n" + line
        elif line.strip() not in ("", "..."):
            commands[-1].output.append(line)
    return commands


def script_of(commands):
    check = f's=$?; echo "{MARK} $s"; [ $s = 0 ] || exit'
    # A job that is left running would keep the pipe open.
    start = "exec 2>&1; trap 'kill $(jobs -p) 2>/dev/null' EXIT"
    return "\n".join([start, *(f"{command.text}\n{check}" for command in commands)])


def shape(line):
    return re.sub(r"\b\d+\b", "0", line).split()


def first_missing(expected, printed):
    rest = map(shape, printed.splitlines())
    return next((line for line in expected if shape(line) not in rest), None)


def main():
    page = pathlib.Path(sys.argv[1])
    commands = commands_of(page)
    if not commands:
        sys.exit(f"{page}: no console block")
    shell = subprocess.run([*sys.argv[2:], "bash", "-c", script_of(commands)], text=True,
                           stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, check=False)
    rest = shell.stdout
    for command in commands:
        printed, ended, rest = rest.partition(MARK)
        status, _, rest = rest.partition("\n")
        print(f"$ {command.text}\n{printed}", end="", flush=True)
        where = f"{page}:{command.line}"
        if not ended:
            sys.exit(f"{where}: the shell ended or timed out, with status {shell.returncode}")
        if int(status):
            sys.exit(f"{where}: the command failed with status {int(status)}")
        missing = first_missing(command.output, printed)
        if missing:
            sys.exit(f"{where}: the command did not print: {missing}")


if __name__ == "__main__":
    main()
