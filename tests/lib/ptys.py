#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Moves trees that have pseudo-terminals: ptys.py SCENE

Run on node1 by tests/system/ptys.sh. The lab's nodes share /dev/pts, so every number that a tree brings is in use at its target.
"""
import os, pty, select, signal, subprocess, sys, termios, tty


def same(got, expected):
    assert got == expected, f"{got!r:.500} ({len(got)}), expected {expected!r:.500} ({len(expected)})"


def go(pid, *nodes):
    for node in nodes:
        subprocess.run(["cfs", "migrate", str(pid), node], check=True)


def until(fd, text):
    said = b""
    while not said.endswith(text):
        assert select.select([fd], [], [], 150)[0], f"no {text[-80:]} after {said[-500:]}"
        said += os.read(fd, 65536)
    return said


def start(steps):
    """Runs a generator in a child, which waits for SIGUSR1 where that yields."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    pid = os.fork()
    if pid == 0:
        for _ in steps:
            os.kill(os.getppid(), signal.SIGUSR1)
            signal.sigwait([signal.SIGUSR1])
        sys.exit()
    signal.sigwait([signal.SIGUSR1])
    return pid


def finish(pid):
    os.kill(pid, signal.SIGUSR1)
    assert os.waitpid(pid, 0)[1] == 0


def travel(steps):
    """After a checkpoint the original goes on, as it does after a move that failed."""
    pid = start(steps)
    subprocess.run(["cfs", "checkpoint", str(pid), f"/cluster/saved{pid}"], check=True)
    go(pid, "node2", "node3")
    finish(pid)


def unread():
    """It keeps its name, its owner and what waits in it, and the target's terminals are out of reach."""
    def steps():
        *below, (master, slave) = [os.openpty() for _ in range(40)]
        for fd in sum(below, ()):
            os.close(fd)
        name = os.ttyname(slave)
        os.chown(name, 1000, 1000)
        os.write(slave, b"said\n")
        os.write(master, b"line\n\x04halx")
        yield
        same((os.ttyname(slave), os.stat(name).st_uid), (name, 1000))
        same(sorted(os.listdir("/dev/pts")), [os.path.basename(name), "ptmx"])
        same(os.read(master, 100), b"said\r\nline\r\nhalx")
        os.write(master, b"\x7ff\n")
        same([os.read(slave, 100) for _ in range(3)], [b"line\n", b"", b"half\n"])
    travel(steps())


def stopped():
    """A move would let stopped output flow, and cannot tell a zero in a line from an end of file."""
    def steps():
        master, slave = os.openpty()
        os.write(master, b"\x13")
        while select.select([], [slave], [], 0.01)[1]:
            pass
        yield
        same(select.select([], [slave], [], 0)[1], [])
        os.write(master, b"\x11a\0b\n")
        select.select([slave], [], [])
        yield
        same(os.read(slave, 100), b"a")

    def migrate(*options):
        done = subprocess.run(["cfs", "migrate", *options, str(pid), "node2"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        return done.returncode, done.stdout

    pid = start(steps())
    for status, said in migrate("--dry-run"), migrate():
        assert status and "has its output stopped: press Ctrl-Q" in said, said
    os.kill(pid, signal.SIGUSR1)
    signal.sigwait([signal.SIGUSR1])
    for status, said in migrate("--dry-run"), migrate():
        assert not status and "a zero byte in the unread input of /dev/pts/" in said, said
    finish(pid)


def fill(fd, size):
    os.set_blocking(fd, False)
    sent = b""
    while select.select([], [fd], [], 0.05)[1]:
        piece = os.urandom(size)
        sent += piece[:os.write(fd, piece)]
    return sent


def full():
    """How much a pty holds depends on the sizes of the writes."""
    def steps():
        waiting = {}
        for size in 64, 1000, 1792, 65536:
            master, slave = os.openpty()
            tty.setraw(slave)
            waiting[slave], waiting[master] = fill(master, size), fill(slave, size)
        yield
        for fd, sent in waiting.items():
            same(until(fd, sent), sent)
    travel(steps())


def says(*words):
    done = subprocess.run(["cfs", *map(str, words)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert not done.returncode, done.stdout
    return done.stdout


def silence():
    """What a tree only could notice of its terminals causes no warning."""
    def moves_silently(pid):
        same(says("migrate", pid, "node2"), "")
        os.kill(pid, signal.SIGKILL)

    def at_terminal(prepare):
        """Returns the process in which PREPARE returns, in a new session with a terminal."""
        pid, master = pty.fork()
        if pid == 0:
            os.closerange(3, 100)  # the masters of earlier cases
            prepare()
            os.write(0, b"%d." % os.getpid())
            while True:
                signal.pause()
        return int(until(master, b".")[:-1])

    def two_pipes():
        for fd in 1, 2:
            os.dup2(os.pipe()[1], fd)

    def background(action):
        if os.fork():
            os.wait()
            os._exit(0)
        os.setpgid(0, 0)
        signal.signal(signal.SIGTTIN, action)

    def stopped_job():
        job = subprocess.Popen(["sleep", "600"], preexec_fn=os.setpgrp)
        job.send_signal(signal.SIGSTOP)
        os.waitpid(job.pid, os.WUNTRACED)

    def without_output(prepare):
        os.closerange(3, 100)
        master, slave = os.openpty()
        prepare(slave)
        yield

    moves_silently(at_terminal(lambda: None))
    moves_silently(at_terminal(lambda: background(signal.SIG_DFL)))
    moves_silently(at_terminal(lambda: background(signal.SIG_IGN)))
    moves_silently(at_terminal(lambda: signal.signal(signal.SIGHUP, lambda *_: None)))
    moves_silently(at_terminal(stopped_job))
    moves_silently(start(without_output(lambda slave: fill(slave, 1000))))
    pid = start(without_output(lambda slave: termios.tcflow(slave, termios.TCOOFF)))
    said = says("checkpoint", pid, f"/cluster/saved{pid}")
    same(said, "")
    finish(pid)

    # Its terminal is open only as its input, or the move would be refused.
    moves_silently(at_terminal(two_pipes))


def output_beside_pipes() -> None:
    """With two pipes, the terminal still gets its output and settings, also across a second move."""
    for size in 1, 1 << 20:
        out, err = os.pipe(), os.pipe()
        pid, master = pty.fork()
        if pid == 0:
            os.dup2(out[1], 1)
            os.dup2(err[1], 2)
            os.closerange(3, 100)
            os.execlp("sh", "sh", "-c", "echo ready; read a; stty -echo; echo $a >&2; printf first >/dev/tty; read a; "
                      f"head -c {size} /dev/zero >/dev/tty; echo last >&2; printf end >/dev/tty")
        os.close(out[1])
        os.close(err[1])
        until(out[0], b"ready\n")
        same(says("migrate", pid, "node2"), "")
        os.write(master, b"typed\n")
        same(until(err[0], b"typed\n"), b"typed\n")
        same(until(master, b"first"), b"typed\r\nfirst")
        same(says("migrate", pid, "node3"), "")
        os.write(master, b"\n")
        same(until(master, b"end"), bytes(size) + b"end")
        assert os.waitpid(pid, 0)[1] == 0
        same(os.read(err[0], 65536), b"last\n")
        assert not termios.tcgetattr(master)[tty.LFLAG] & termios.ECHO


def script():
    """The tree has its session's terminal, too. The inner shell does not lead its session, and has /dev/tty open."""
    pid, master = pty.fork()
    if pid == 0:
        os.execlp("sh", "sh", "-c", "exec 7</dev/tty; script -qec 'exec 7<&-; PS1=ready: sh -i; exit $?' /dev/null")

    def ask(text, then=b"ready:"):
        os.write(master, text)
        return until(master, then)

    look = b"tty; stty -g </dev/tty\n"
    until(master, b"ready:")
    go(pid, "node2")
    # This one gets a low number, which the session's terminal must leave to it at the next node.
    ask(b"script -qec 'PS1=ready: sh -i' /dev/null; exit $?\n")
    before = ask(look)
    ask(b"sh -c 'echo asleep; exec sleep 1000'\n", b"asleep\r\n")
    go(pid, "node3", "node1")
    assert b"Stopped" in ask(b"\x1a")
    ask(b"kill -9 %1; fg\n")
    same(ask(look), before)
    os.write(master, b"exit 7\n")
    assert os.waitpid(pid, 0)[1] == 7 << 8


def refused(pid):
    why = open(f"/cluster/proc/{pid}/cantmove").read()
    assert why.startswith("tty fd "), why
    assert subprocess.run(["cfs", "migrate", str(pid), "node2"], capture_output=True).returncode
    finish(pid)


def keep(ends, which):
    for i in {0, 1} - which:
        os.close(ends[i])
    yield


def outside():
    """Who stays has one of the ends, or no descriptor at all but the terminal as the controlling one."""
    for moves, stays in ({0}, {1}), ({1}, {0}), ({0, 1}, {0}), ({0, 1}, {1}):
        ends = os.openpty()
        pid = start(keep(ends, moves))
        next(keep(ends, stays))
        refused(pid)
        os.close(ends[stays.pop()])

    def lead():
        signal.signal(signal.SIGHUP, signal.SIG_IGN)
        os.setsid()
        os.close(os.open(os.ttyname(ends[1]), os.O_RDWR))
        yield from keep(ends, set())

    ends = os.openpty()
    pid, leader = start(keep(ends, {0, 1})), start(lead())
    next(keep(ends, set()))
    refused(pid)
    finish(leader)


os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
os.chdir("/cluster")
globals()[sys.argv[1]]()
