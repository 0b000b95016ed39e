# SPDX-License-Identifier: GPL-2.0-or-later
"""Commands on the lab's nodes."""
import json
import os
import subprocess


def lab(*words):
    return subprocess.check_output([os.environ["CFS_SRCDIR"] + "/tests/lab", *words], text=True,
                                   stdin=subprocess.DEVNULL, timeout=300).strip()


def on(node, *command):
    return lab("exec", node, "--", *command)


def cfs(*words):
    return json.loads(on("node1", "cfs", *words, "--json"))


def shell(script, node="node1"):
    return on(node, "sh", "-ec", script)


def as_user(user):
    return "setpriv", "--reuid", user, "--regid", "users", "--clear-groups"


def detach(node, user, *command):
    return on(node, "sh", "-c", 'setsid "$@" </dev/null >/dev/null 2>&1 & echo $!', "sh", *as_user(user), *command)


def start(node, user, name, code):
    """Starts Python CODE as a process called NAME, and returns its pid on that node."""
    program = f"import os, time; open('/proc/self/comm', 'w').write({name!r})\n{code}"
    return detach(node, user, "python3", "-c", program)
