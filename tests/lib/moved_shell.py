#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Types cfs commands into a shell that has moved: moved_shell.py [SCENE...]

Run on node1 by tests/system/moved-shell.sh.
"""
import os
import re

from shell_jobs import Shell, eventually, read, run_scenes

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../docs/processes.md")
NOBODY = "setpriv --reuid 65534 --regid 65534 --clear-groups"


def run(shell, line):
    """Returns the exit status of the line, and the screen up to it."""
    # In one line, because cfs run would read a second one as its job's input.
    shell.type(line + ("" if line.endswith("&") else ";") + " echo status $?.\n")
    match = shell.expect(r"(?s)(.*?)status (\d+)\.")
    return int(match[2]), match[1]


def succeeds(shell, line, output=""):
    status, screen = run(shell, line)
    assert status == 0 and re.search(output, screen), f"{line}: status {status}, {screen!r}"


def is_refused(shell, line, reason):
    status, screen = run(shell, line)
    assert status != 0 and reason in screen, f"{line}: status {status}, {screen!r}"


def await_node(shell, node):
    eventually(lambda: read(f"/cluster/proc/{shell.pid}/where").strip(), node, "the shell's node")


def first_moves():
    block = re.search(r"Move a job, then the shell itself\..*?\n\n(.*?)\n\n", read(PAGE), re.S)[1]
    *lines, restart = [line.strip() for line in block.splitlines()]
    shell = Shell()
    node = "node1"
    for line in lines:
        succeeds(shell, line.split("  #")[0].strip())
        if "$$/goto" in line:
            node = "node2"
            await_node(shell, node)
        elif "$!/goto" in line:
            shell.expect(r"node3\r")
        elif line.endswith("&"):
            shell.expect(node + r"\r")
    shell.type(restart + "\n")
    shell.expect(r"node3\r")
    shell.type("\x03")
    shell.expect(r"\$ ")
    shell.close()


def commands():
    shell = Shell()
    succeeds(shell, "echo node2 >/cluster/proc/$$/goto")
    await_node(shell, "node2")
    succeeds(shell, "cfs run --node node3 hostname", r"node3\r")
    succeeds(shell, "echo text | cfs run tr a-z A-Z", "TEXT")
    succeeds(shell, f"{NOBODY} cfs run --node node3 id -u", r"65534\r")
    succeeds(shell, "cfs run --tty --node node3 tty", "/dev/pts/")

    succeeds(shell, "sleep 1000 </dev/null &>/dev/null &")
    is_refused(shell, f"{NOBODY} cfs migrate $! node3", "only root and its owner")
    is_refused(shell, "cfs checkpoint $! /tmp/saved", "/tmp is private to this shell")
    is_refused(shell, "cfs restart /tmp", "/tmp is private to this shell")
    succeeds(shell, "cfs migrate $! node3 && cat /cluster/proc/$!/where", r"node3\r")
    succeeds(shell, "cfs migrate $! node1 && cat /cluster/proc/$!/where", r"node1\r")
    succeeds(shell, "kill $!; wait")
    is_refused(shell, "cfs migrate $! node3", "no such process")

    for sandbox in f"{NOBODY} --no-new-privs", "unshare --net", f"unshare --mount {NOBODY}":
        is_refused(shell, sandbox + " cfs run true", "does not work in a sandbox")

    succeeds(shell, "echo home >/cluster/proc/$$/goto")
    await_node(shell, "node1")
    succeeds(shell, "cfs run --node node3 hostname", r"node3\r")
    shell.close()


run_scenes([first_moves, commands])
