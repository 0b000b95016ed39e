#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""An interactive shell on a real terminal, as somebody would use it; prints all that its screen was sent.

  session.py stay|move SCENE...

With "move" the program in the foreground goes to another node in the middle of each scene. Nobody who looks at the screen should
see a difference, so a test compares the two. Runs in /cluster/w.
"""
import fcntl
import os
import pty
import re
import select
import signal
import struct
import subprocess
import sys
import termios
import time

MOVES = sys.argv[1] == "move"
PROMPT = "$ "
DEADLINE_S = 150


def started(program, *prefix):
    """Waits for the process with these arguments, and returns its pid."""
    end = time.time() + DEADLINE_S
    while not (pid := subprocess.run([*prefix, "pgrep", "-fnx", program], stdout=subprocess.PIPE, text=True).stdout.strip()):
        if time.time() > end:
            sys.exit("%s does not run" % program)
        time.sleep(0.05)
    return pid


def open_gate():
    """Ends the command `sh gate`."""
    open("open", "w").close()


class Session:
    def __init__(self):
        self.shell, self.master = pty.fork()
        if self.shell == 0:
            os.environ.update(PS1=PROMPT, TERM="vt100", HISTFILE="/dev/null", HOME="/cluster/w", PYTHONSTARTUP="")
            os.execlp("bash", "bash", "--norc", "--noprofile", "-i")
        self.screen = b""
        self.resize(30, 100)
        self.until(PROMPT)

    def resize(self, rows, cols):
        fcntl.ioctl(self.master, termios.TIOCSWINSZ, struct.pack("HHHH", rows, cols, 0, 0))

    def until(self, text):
        """Reads until the screen's last output ends with TEXT, and nothing comes for a moment."""
        start, end = len(self.screen), time.time() + DEADLINE_S
        while True:
            ready = select.select([self.master], [], [], 0.3)[0]
            if ready:
                self.screen += os.read(self.master, 65536)
            elif self.screen[start:] and self.screen.endswith(text.encode()):
                return
            elif time.time() > end:
                sys.exit("no %r after %r" % (text, self.screen[start:]))

    def type(self, text, then=PROMPT):
        os.write(self.master, text.encode())
        self.until(then)

    def go(self, program, node):
        """Moves the process that was started with these arguments; None: the shell."""
        pid = started(program) if program else self.shell
        if not MOVES:
            return
        with open("/cluster/proc/%s/goto" % pid, "w") as f:
            f.write(node)
        with open("/cluster/proc/%s/where" % pid) as f:
            if f.read().strip() != node:
                sys.exit("%s is not on %s" % (program, node))


def lines(s):
    s.type("bash lines.sh\n", "lines.sh\r\n")
    s.type("one\n", "]\r\n")
    s.go("bash lines.sh", "node2")
    s.type("two\n", "]\r\n")
    s.type("thx\x7free wrong\x17right\n", "]\r\n")
    s.go("bash lines.sh", "node3")
    s.resize(40, 120)
    s.type("four\n", "]\r\n")
    s.type("\x1a")
    s.type("jobs\n")
    s.type("fg\n", "lines.sh\r\n")
    s.type("five\n", "]\r\n")
    s.type("\x04")
    s.type("echo $?\n")


def resized(s):
    """What is typed after a window has got another size finds that size, though the deputy hears of all at once, and late."""
    s.type("python3 size.py\n", "size.py\r\n")
    s.go("python3 size.py", "node2")
    s.type("one\n", "]\r\n")
    deputies = subprocess.run(["pgrep", "-nx", "cfs-deputy"], stdout=subprocess.PIPE).stdout.split() if MOVES else []
    for pid in deputies:
        os.kill(int(pid), signal.SIGSTOP)
    s.go("python3 size.py", "node3")
    s.resize(50, 132)
    os.write(s.master, b"two\n")
    time.sleep(0.1)
    for pid in deputies:
        os.kill(int(pid), signal.SIGCONT)
    s.until("]\r\n")
    s.type("\x04")


def interrupted(s):
    for key in "\x03", "\x1c":
        s.type("sleep 1000\n", "1000\r\n")
        s.go("sleep 1000", "node2")
        s.type(key)
        s.type("echo $?\n")


def background(s):
    s.type("sleep 1000 &\n")
    s.go("sleep 1000", "node3")
    s.type("jobs\n")
    # The shell tells of the end at its next prompt, so that must not come before the job is gone.
    s.type("kill %1; read\n", "read\r\n")
    while subprocess.run(["pgrep", "-xP", str(s.shell), "sleep"], stdout=subprocess.DEVNULL).returncode == 0:
        time.sleep(0.05)
    s.type("\n")
    s.type("wait; echo $?\n")


def python(s):
    # The editor of Python 3.13 repaints by the timing of its input.
    s.type("PYTHON_BASIC_REPL=1 python3 -q\n", ">>> ")
    s.type("x = 41\n", ">>> ")
    s.go("python3 -q", "node2")
    s.type("x + 1\n", ">>> ")
    s.type("y + 2\x01\x04x\n", ">>> ")
    s.type("import time; print('asleep'); time.sleep(1000)\n", "asleep\r\n")
    s.type("\x03", ">>> ")
    s.type("exit(3)\n")
    s.type("echo $?\n")


def pipeline(s):
    s.type("(seq 5; sh gate; seq 5) | sort -u | (cat; exit 4); echo ${PIPESTATUS[*]}\n", "]}\r\n")
    s.go("sort -u", "node2")
    open_gate()
    s.until(PROMPT)


def pager(s):
    """Its text comes through a pipe, and its keys from the terminal."""
    s.type("seq 3 | python3 pager.py\n", "key? ")
    s.go("python3 pager.py", "node2")
    s.type("x\n", "key? ")
    s.go("python3 pager.py", "node3")
    s.type("y\n")


def members(s):
    """The keys are for all of a pipeline, wherever its members are."""
    s.type("sleep 1001 | sleep 1002 | sleep 1003\n", "1003\r\n")
    started("sleep 1001")
    s.go("sleep 1003", "node2")
    s.go("sleep 1002", "node3")
    s.type("\x1a")
    s.type("fg\n", "1003\r\n")
    s.type("\x03")
    s.type("echo $?\n")


def editor(s):
    start = len(s.screen)
    s.type("vi -u NONE text\n", "")
    while b"~" not in s.screen[start:]:
        s.until("")
    s.type("ifirst line\nsecond", "")
    s.go("vi -u NONE text", "node2")
    s.type(" line\n\x1b", "")
    s.type(":wq\n")
    s.type("cat text; rm text\n")


def shell(s):
    """Everything that is started from now on is on the other node, too."""
    s.go(None, "node2")
    s.type("(sh gate; read x </dev/tty; echo $x) &\n")
    s.go(None, "node3")
    open_gate()
    s.type("until [[ $(jobs -s) ]]; do sleep 0.1; done\n")
    s.type("jobs\n")
    # Only builtins: after a program, bash would report a job that is slow to die as stopped again.
    s.type("kill -9 %1; while kill -0 $! 2>/dev/null; do read -t 0.1; done\n")
    s.go(None, "node2")
    s.type("sleep 2000\n", "2000\r\n")
    started("sleep 2000", "globalview")
    s.type("\x1a")
    s.go(None, "node3")
    s.type("jobs\n")
    s.type("fg\n", "2000\r\n")
    s.type("\x03")
    s.type("echo $?\n")


with open("/cluster/w/lines.sh", "w") as script:
    script.write('while read -r l; do echo "[$l, $(stty size)]"; done\nexit 7\n')
with open("/cluster/w/gate", "w") as script:
    script.write("until [ -e open ]; do sleep 0.1; done\nrm open\n")
with open("/cluster/w/size.py", "w") as script:
    script.write('import os, sys\nfor line in sys.stdin:\n    print("[%s, %d %d]" % (line.strip(), *os.get_terminal_size(0)))\n')
with open("/cluster/w/pager.py", "w") as script:
    script.write('import os, sys\nkeys = open(os.ttyname(1))\nprint(sys.stdin.read())\n'
                 'for _ in range(2):\n    print("key? ", end="", flush=True)\n    print(keys.readline())\n')
with open("/cluster/w/.inputrc", "w") as settings:
    settings.write("set enable-bracketed-paste off\n")
os.chdir("/cluster/w")
session = Session()
for scene in sys.argv[2:]:
    globals()[scene](session)
# Numbers of jobs' processes are others each time.
sys.stdout.write(re.sub(r"\[1\] \d+", "[1] PID", session.screen.decode()))
