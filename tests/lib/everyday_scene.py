# SPDX-License-Identifier: GPL-2.0-or-later
"""What a program of everyday_programs.py is given: a directory, a terminal with a shell, and moves."""
import contextlib
import os
import pathlib
import re
import socket
import subprocess
import termios
import threading
import time

HOME, AWAY = "node1", "node2"
DEADLINE_S = int(os.environ["DEADLINE_S"])
TRIES_MAX = 20
ESCAPES = re.compile(r"\x1b(\[[0-?]*[ -/]*[@-~]|[()].|[=>78M])")


def wait_until(what, condition):
    """Returns the first true value of the condition."""
    end = time.monotonic() + DEADLINE_S
    while not (value := condition()):
        if time.monotonic() > end:
            raise TimeoutError(f"not within {DEADLINE_S} s: {what}")
        time.sleep(0.1)
    return value


def must_be(got, expected):
    assert got == expected, f"got {got!r:.200}, expected {expected!r:.200}"


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def has_ended(pid):
    return not os.path.exists(f"/proc/{pid}")


def in_background(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


class Terminal:
    """An interactive bash whose prompt shows the last exit status."""

    def __init__(self, directory, env):
        self.master, slave = os.openpty()
        termios.tcsetwinsize(self.master, (30, 120))
        self.shell = subprocess.Popen(["setsid", "--ctty", "bash", "--norc", "-i"], cwd=directory,
                                      env=env | {"PS1": "[status $?] "}, stdin=slave, stdout=slave, stderr=slave)
        os.close(slave)
        self.output, self.typed_at = b"", 0
        in_background(self.read_all)
        self.expect_status(0)

    def read_all(self):
        with contextlib.suppress(OSError):
            while data := os.read(self.master, 65536):
                self.output += data
                if b"\x1b[6n" in data:  # ipython asks where the cursor is.
                    os.write(self.master, b"\x1b[1;1R")

    def text(self, start=0):
        return ESCAPES.sub("", self.output[start:].decode(errors="replace"))

    def expect(self, pattern):
        """Waits for the pattern in what came since the last key."""
        return wait_until(f"the terminal shows {pattern!r}", lambda: re.search(pattern, self.text(self.typed_at)))

    def expect_status(self, status):
        must_be(int(self.expect(r"\[status (\d+)\] ")[1]), status)

    def type(self, keys, then=None):
        self.typed_at = len(self.output)
        os.write(self.master, keys.encode())
        return then and self.expect(then)

    def finish(self, keys, status=0):
        """Types the keys that end the foreground program."""
        self.type(keys)
        self.expect_status(status)


class Valve:
    """A TCP proxy that lets a download through piece by piece, so that no move can come too late."""

    def __init__(self, address):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.allowed = 0
        in_background(self.connect, address)

    def connect(self, address):
        client, server = self.listener.accept()[0], socket.create_connection(address)
        in_background(self.copy, client, server, lambda: float("inf"))
        self.copy(server, client, lambda: self.allowed)

    @staticmethod
    def copy(source, target, limit):
        passed = 0
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                while passed >= limit():
                    time.sleep(0.1)
                target.sendall(data)
                passed += len(data)
            target.shutdown(socket.SHUT_WR)


class Scene:
    def __init__(self, name):
        self.dir = pathlib.Path.home() / name
        self.dir.mkdir()
        self.env = os.environ | {"TERM": "xterm", "LANG": "C.UTF-8"}
        self.stage, self.refusal, self.terminal = "at its start", None, None

    def open_terminal(self):
        self.terminal = self.terminal or Terminal(self.dir, self.env)
        return self.terminal

    def start(self, command, ready):
        """Types the command, and returns the terminal and the pid once the pattern is shown."""
        terminal = self.open_terminal()
        terminal.type(command + "\r", ready)
        wait_until("it is in the foreground", lambda: os.tcgetpgrp(terminal.master) != terminal.shell.pid)
        return terminal, os.tcgetpgrp(terminal.master)

    def enter(self, command):
        """Types a command that must succeed, and returns what the terminal showed."""
        terminal = self.open_terminal()
        terminal.finish(command + "\r")
        return terminal.text(terminal.typed_at)

    def run(self, command):
        """Runs a command of the same user on the home node, and returns its output."""
        done = subprocess.run(command, shell=True, cwd=self.dir, env=self.env, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=DEADLINE_S)
        assert done.returncode == 0, f"{command}: status {done.returncode}: {done.stderr}"
        return done.stdout.strip()

    def write(self, name, text):
        (self.dir / name).write_text(text)

    def read(self, name):
        try:
            return (self.dir / name).read_text()
        except FileNotFoundError:
            return ""

    def pid_in(self, name):
        return int(wait_until(f"there is a pid in {name}", lambda: self.read(name)).split()[0])

    def move(self, pid, node):
        for _ in range(TRIES_MAX):
            done = subprocess.run(["cfs", "migrate", str(pid), node], capture_output=True, text=True,
                                  timeout=DEADLINE_S)
            if "try again" not in done.stderr:
                break
        if done.returncode:
            self.refusal = done.stderr.strip() or f"status {done.returncode}"
        return done.returncode == 0

    def travel(self, pid):
        """Yields the number of the use and the node: at home, away, and at home again."""
        self.stage, node = "before the move", HOME
        yield 1, node
        for number, target, stage in (2, AWAY, "away"), (3, HOME, "home again"):
            self.stage = f"in the move to {target}"
            if not self.refusal and self.move(pid, target):
                node = target
            self.stage = f"after the refusal ({self.refusal})" if self.refusal else stage
            must_be(pathlib.Path(f"/cluster/proc/{pid}/where").read_text().strip(), node)
            yield number, node
        self.stage += ", at its end"

    def describe(self):
        screen = self.terminal.text()[-1500:] if self.terminal else ""
        logs = "".join(f"\nthe end of {log.name}:\n{log.read_text(errors='replace')[-1500:]}"
                       for log in self.dir.glob("*.log"))
        return f"the end of its terminal:\n{screen}{logs}"

    def close(self):
        if self.terminal:
            self.terminal.shell.kill()
            self.terminal.shell.wait()
