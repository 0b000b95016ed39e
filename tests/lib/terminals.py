#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Moves programs that hold their standard streams in unusual ways: terminals.py [SCENE...]

Run on node1 by tests/system/terminals.sh.
"""
import socket
import subprocess

from shell_jobs import Shell, eventually, move, read, run_scenes, same

# Answers each line with its node's name. SETUP may choose other descriptors for that.
ECHO = """
import os, select, socket
source, sink = 0, 1
{setup}
os.write(sink, b"pid %d.\\n" % os.getpid())
while select.select([source], [], []) and (line := os.read(source, 100).strip()):
    os.write(sink, b"%s on %s\\n" % (line, socket.gethostname().encode()))
"""
CLOEXEC = "for fd in 0, 1, 2: os.set_inheritable(fd, False)"

# Ignores SIGHUP. Uses its terminal as USE says, notes the result and its node, and does so again
# whenever the file "again" appears.
SURVIVOR = """
import errno, os, signal, socket, time
signal.signal(signal.SIGHUP, signal.SIG_IGN)
os.write(1, b"pid %d.\\n" % os.getpid())
def reads():
    try:
        while os.read(0, 100):
            pass
    except OSError as e:  # the kernel gives EIO to a read that the hang-up interrupts
        assert e.errno == errno.EIO
    return "end of file" if os.read(0, 100) == b"" else "input"
def writes():
    try:
        while os.write(1, b"."):
            time.sleep(0.05)
    except OSError as e:
        return errno.errorcode[e.errno]
for _ in range(3):
    result = {use}()
    with open("seen", "w") as f:
        f.write(result + " on " + socket.gethostname())
    while not os.path.exists("again"):
        time.sleep(0.02)
    os.unlink("again")
"""


def start(setup, command="python3 echo.py"):
    with open("echo.py", "w") as f:
        f.write(ECHO.format(setup=setup))
    shell = Shell()
    shell.type(command + "; echo status $?\n")
    return shell, int(shell.expect(r"pid (\d+)\.")[1])


def converse(shell, pid):
    for node in "node2", "node3":
        move(pid, node)
        shell.type("hello\n")
        shell.expect("hello on " + node)
    shell.type("\x04")
    shell.expect("status 0")
    shell.close()


def refusal(pid):
    done = subprocess.run(["cfs", "migrate", str(pid), "node2"], capture_output=True, text=True)
    assert done.returncode, "the move was not refused"
    return done.stderr


def close_on_exec():
    converse(*start(CLOEXEC))


def reopened():
    """As libuv does it for Node.js: non-blocking, close-on-exec, and under a second number."""
    converse(*start("""
new = [os.open(os.ttyname(fd), os.O_RDWR | os.O_NONBLOCK | os.O_NOCTTY) for fd in range(3)]
for fd in range(3): os.dup2(new[fd], fd, inheritable=False)
source, sink = new[:2]
"""))


def open_one_way():
    converse(*start("", "python3 echo.py <$(tty) >$(tty) 2>&1"))


def close_on_exec_pipes():
    converse(*start(CLOEXEC, "cat | python3 echo.py 2>&1 | cat"))


def prompt_beside_one_pipe():
    converse(*start('sink = os.open("/dev/tty", os.O_WRONLY)', "python3 echo.py 2>&1 | cat"))


def refused_terminals():
    for setup, command in (
        ('sink = os.open("/dev/tty", os.O_WRONLY)', "python3 echo.py 2> >(cat) | cat"),
        ("source = sink = 5", "python3 echo.py 5<&0 </dev/null &>/dev/null"),
    ):
        shell, pid = start(setup, command)
        assert "tty fd" in (said := refusal(pid)), said
        shell.type("hello\n")
        shell.expect("hello on node1")
        shell.close()


def socket_streams():
    ours, theirs = socket.socketpair()
    child = subprocess.Popen(["python3", "-c", ECHO.format(setup=CLOEXEC)],
                             stdin=theirs, stdout=theirs)
    ours.recv(100)
    move(child.pid, "node2")
    ours.sendall(b"hello\n")
    same(ours.recv(100), b"hello on node2\n", "the answer")
    ours.close()
    same(child.wait(), 0, "status")


def outlive_terminal(use, result, command, before, after):
    """Closes the terminal after moves to the nodes BEFORE, and then moves to the nodes AFTER."""
    with open("survivor.py", "w") as f:
        f.write(SURVIVOR.format(use=use))
    shell = Shell()
    shell.type(command + "\n")
    pid = int(shell.expect(r"pid (\d+)\.")[1])
    move(pid, *before)
    shell.close()
    eventually(lambda: read("seen"), f"{result} on {(['node1'] + before)[-1]}", "after the hang-up")
    for node in after:
        move(pid, node)
        open("again", "w").close()
        eventually(lambda: read("seen"), f"{result} on {node}", "after the next move")
    open("again", "w").close()
    eventually(lambda: read(f"/proc/{pid}/cmdline"), "", "the process after its end")


def hang_up_ends_input():
    outlive_terminal("reads", "end of file", "python3 survivor.py", ["node2"], ["node3", "node1"])


def hang_up_fails_output():
    outlive_terminal("writes", "EIO", "python3 survivor.py & disown", ["node2", "node3"],
                     ["node2", "node3"])


def hung_up_before_move():
    outlive_terminal("writes", "EIO", "python3 survivor.py & disown", [], ["node2", "node3"])


run_scenes([close_on_exec, reopened, open_one_way, close_on_exec_pipes, prompt_beside_one_pipe,
            refused_terminals, socket_streams, hang_up_ends_input, hang_up_fails_output,
            hung_up_before_move])
