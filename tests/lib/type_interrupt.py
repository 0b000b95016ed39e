#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""type_interrupt.py TEXT FILE COMMAND...: runs COMMAND on a terminal, and types ^C when its output
has TEXT and FILE exists. Prints the output, and then how COMMAND has ended."""
import os
import pty
import select
import sys

text, file, *command = sys.argv[1:]
pid, master = pty.fork()
if not pid:
    os.execvpe(command[0], command, dict(os.environ, TERM="xterm"))
output, has_typed = "", False
try:
    while True:
        if select.select([master], [], [], 0.1)[0]:
            output += os.read(master, 4096).decode()
        if not has_typed and text in output and os.path.exists(file):
            os.write(master, b"\x03")
            has_typed = True
except OSError:  # EIO: the terminal has no user left
    pass
print(output)
print("ended with", os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))
