# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands on the lab's nodes."""
import os
import subprocess


def lab(*words):
    return subprocess.check_output([os.environ["CFS_SRCDIR"] + "/tests/lab", *words], text=True,
                                   stdin=subprocess.DEVNULL, timeout=300).strip()


def on(node, *command):
    return lab("exec", node, "--", *command)


def start(node, user, name, code):
    """Starts Python CODE as a process called NAME, and returns its pid on that node."""
    program = f"import os, time; open('/proc/self/comm', 'w').write({name!r})\n{code}"
    return on(node, "sh", "-c", 'setsid "$@" </dev/null >/dev/null 2>&1 & echo $!', "sh", "setpriv",
              "--reuid", user, "--regid", "users", "--clear-groups", "python3", "-c", program)
