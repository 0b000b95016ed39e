#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Moves real servers on Unix sockets, and uses them from home: unix_programs.py [SCENE...]

Run on node1 by tests/system/unix-programs.sh.
"""
import fcntl
import os
import re
import struct
import subprocess
import termios

from shell_jobs import Shell, eventually, move, run_scenes, same
from unix_sockets import QUIET, TOUR, refusal, relays


def sh(command):
    done = subprocess.run(command, shell=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          text=True)
    return done.stdout.strip()


def terminal():
    shell = Shell()
    resize(shell, 24, 80)
    shell.type("export TERM=vt100\n")
    return shell


def resize(shell, rows, columns):
    fcntl.ioctl(shell.master, termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))


def shell_runs_on(shell, node):
    shell.type("echo on-$(hostname)-$((6 * 7))\r")
    shell.expect(f"on-{node}-42")


def is_sane(shell):
    """The outer shell has its terminal back, with its settings."""
    shell.type("stty -a | grep -o -- '-*icanon' | tr a-z A-Z; echo at-$(hostname)\n")
    shell.expect(r"(?s)[^-]ICANON.*at-node1")


def ssh_agent():
    pid = re.search(r"PID=(\d+)", said := sh("ssh-agent -s"))[1]
    os.environ["SSH_AUTH_SOCK"] = path = re.search(r"SOCK=([^;]+)", said)[1]
    sh("ssh-keygen -qt ed25519 -N '' -f key && ssh-add -q key && rm key")
    for node in TOUR + ("node2",):
        move(pid, node)
        same(sh("ssh-add -T key.pub && echo signs"), "signs", f"the agent on {node}")
    sh(f"SSH_AGENT_PID={pid} ssh-agent -k")
    eventually(lambda: os.path.exists(path), False, "the agent's socket")
    eventually(relays, 0, "the relays")


def redis():
    server = subprocess.Popen(["redis-server", "--port", "0", "--save", "", "--unixsocket",
                               "/tmp/redis"], **QUIET)
    eventually(lambda: sh("redis-cli -s /tmp/redis ping 2>&1"), "PONG", "redis")
    clients = [subprocess.Popen(["redis-cli", "-s", "/tmp/redis", "-r", "-1", "-i", "0.02", "incr",
                                 f"n{i}"], stdout=open(f"/tmp/count{i}", "w")) for i in range(10)]
    for node in TOUR:
        move(server.pid, node)
        before = int(sh("redis-cli -s /tmp/redis incrby n9 0"))
        eventually(lambda: int(sh("redis-cli -s /tmp/redis get n9")) > before + 2, True, "the count")
    for i, client in enumerate(clients):
        same(client.poll(), None, "the status of a client")
        client.terminate()
        client.wait()
        counts = sh(f"cat /tmp/count{i}").split()
        same(counts, [str(n + 1) for n in range(len(counts))], "the counts")
    sh("redis-cli -s /tmp/redis shutdown")
    same(server.wait(), 0, "the status of redis")
    eventually(relays, 0, "the relays")


def tmux():
    pid = sh("tmux -f /dev/null new -d -s work sh \\; set status off \\; display -p '#{pid}'")
    shell = terminal()

    def attach(node):
        shell.type("tmux attach\n")
        eventually(lambda: sh("tmux ls -F '#{session_attached}'"), "1", "attached clients")
        shell_runs_on(shell, node)

    def detach():
        shell.type("\x02d")
        shell.expect("detached")
        is_sane(shell)

    attach("node1")
    for rows, node in enumerate(TOUR + ("node2",), 30):
        move(pid, node)
        shell_runs_on(shell, node)
        resize(shell, rows, 100)
        eventually(lambda: sh("tmux display -p '#{window_height}'"), str(rows), "the height")
        detach()
        same(sh("tmux ls -F '#S' | cat"), "work", "tmux ls into a pipe")
        same(sh("tmux ls -F '#S' >list; cat list"), "work", "tmux ls into a file")
        same(sh("echo kept | { tmux has; cat; }"), "kept", "input that tmux does not read")
        same(sh("echo text | tmux loadb - && tmux showb"), "text", "input that tmux reads")
        attach(node)
        shell.type("tmux ls -F 'inside-#S'\r")
        shell.expect("inside-work")
    shell.type("exit\r")
    shell.expect("exited")
    is_sane(shell)
    shell.close()
    eventually(relays, 0, "the relays")


def screen():
    sh("screen -c /dev/null -dmS work sh")
    eventually(lambda: "Detached" in sh("screen -ls"), True, "screen has started")
    pid = re.search(r"(\d+)\.work", sh("screen -ls"))[1]
    shell = terminal()

    def attach(node):
        shell.type("screen -r\n")
        eventually(lambda: "Attached" in sh("screen -ls"), True, "screen is attached")
        shell_runs_on(shell, node)

    def leaves_with(message):
        """screen prints MESSAGE while the terminal is still raw, so the relay would take keys."""
        shell.expect(message)
        shell.expect(r"\$ ")
        is_sane(shell)

    def detach():
        shell.type("\x01d")
        leaves_with("detached from")
        eventually(lambda: "Detached" in sh("screen -ls"), True, "screen is detached")

    attach("node1")
    assert "detach screen" in (said := refusal("migrate", pid, "node2")), said
    detach()
    move(pid, "node2")
    attach("node2")
    for node in "node3", "node1", "node2":
        move(pid, node)
        shell_runs_on(shell, node)
        detach()
        attach(node)
    shell.type("exit\r")
    leaves_with("screen is terminating")
    shell.close()
    eventually(relays, 0, "the relays")


def nvim():
    shell = terminal()
    shell.type("nvim --clean -n -i NONE --listen /tmp/nvim notes; echo status $?\n")
    shell.expect("notes")

    def evaluate(expression):
        return sh(f"nvim --clean -i NONE --headless --server /tmp/nvim --remote-expr '{expression}' 2>&1")

    eventually(lambda: evaluate("6 * 7"), "42", "nvim's answer")
    # From version 0.9 on, the process in the terminal is a client, and its child is the editor.
    pid = sh(f"pgrep -P {shell.pid} nvim")
    for node in TOUR:
        move(pid, node)
        same(evaluate("hostname()"), node, "nvim's node")
        shell.type(f"otyped on {node}\x1b")
        eventually(lambda: evaluate('getline("$")'), f"typed on {node}", "the last line")
    shell.type(":wq\r")
    shell.expect("status 0")
    same(sh("grep -c typed notes"), "3", "the saved lines")
    shell.close()
    eventually(relays, 0, "the relays")


def as_ordinary_user(scene):
    os.chmod(".", 0o777)
    if (pid := os.fork()) == 0:
        os.setgroups([])
        os.setgid(65534)
        os.setuid(65534)
        os.environ.update(HOME=os.getcwd(), SHELL="/bin/sh")
        scene()
        os._exit(0)
    same(os.waitpid(pid, 0)[1], 0, "the status of the user's scene")


def users_tmux():
    as_ordinary_user(tmux)


if __name__ == "__main__":
    run_scenes([ssh_agent, redis, users_tmux, screen, nvim])
