# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs commands on the nodes of the lab, and stops and starts them."""
import json
import os
import shlex
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
PATIENCE_S = int(os.environ.get("CFS_MODEL_PATIENCE", 240))
STOP_CFSD = "kill $(pidof cfsd); flock /var/lib/cfs/cfsd.lock true"


class Failure(Exception):
    pass


def require(condition, message):
    if not condition:
        raise Failure(message)


def note(text):
    print(f"{time.strftime('%T')}     {text}", flush=True)


def eventually(check):
    """Repeats the check until it raises no Failure. It probes less often on a slow machine."""
    start, is_noted = time.monotonic(), False
    while True:
        began = time.monotonic()
        try:
            return check()
        except Failure as failure:
            require(time.monotonic() - start < PATIENCE_S, f"after {PATIENCE_S} s: {failure}")
            if began - start > 10 and not is_noted:
                note(f"waited 10 s so far: {' '.join(str(failure).split())[:300]}")
                is_noted = True
        time.sleep(min(0.1 + 2 * (time.monotonic() - began), 2))


def execute(command, stdin="", check=True):
    # Files, because a program that hangs in a node would keep a pipe open.
    with tempfile.TemporaryFile("w+") as out, tempfile.TemporaryFile("w+") as err:
        try:
            result = subprocess.run(command, input=stdin, stdout=out, stderr=err, text=True, timeout=PATIENCE_S)
        except subprocess.TimeoutExpired:
            raise Failure(f"no end within {PATIENCE_S} s: {shlex.join(command)} {stdin}") from None
        out.seek(0)
        err.seek(0)
        result.stdout, result.stderr = out.read(), err.read()
    result.said = (result.stdout + result.stderr).strip()
    require(not check or result.returncode == 0,
            f"exit status {result.returncode} of {shlex.join(command)}:\n{result.said}")
    return result


def in_parallel(function, nodes):
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(function, nodes))


def address(node):
    return "10.99.0." + node.removeprefix("node")


class Lab:
    def __init__(self, count):
        self.nodes = [f"node{i + 1}" for i in range(count)]
        self.down = set()
        self.preferred = self.nodes[0]

    def up(self):
        return [node for node in self.nodes if node not in self.down]

    def here(self):
        """The node that runs the commands."""
        return self.up()[0] if self.preferred in self.down else self.preferred

    def run(self, *command, node=None, **options):
        return execute([f"{TESTS}/lab", "exec", node or self.here(), "--", *map(str, command)], **options)

    def shell(self, script, **options):
        return self.run("bash", "-eo", "pipefail", "-c", script, **options)

    def agent(self, function, *arguments, node=None):
        result = self.run("python3", "-IS", f"{TESTS}/model/agent.py", function, node=node, stdin=json.dumps(arguments))
        return json.loads(result.stdout)

    def cfs(self, words, **options):
        note(f"{options.get('node') or self.here()}: cfs {words}")
        return self.run("cfs", *words.split(), **options)

    def refuses(self, words, reason):
        result = self.cfs(words, check=False)
        require(result.returncode == 1 and result.said,
                f"cfs {words} must fail because {reason}, but its exit status is {result.returncode}:\n{result.said}")

    def query(self, words):
        return json.loads(eventually(lambda: self.run("cfs", *words.split(), "--json")).stdout)

    def s3(self, script):
        """Runs functions of tests/lib/s3.sh."""
        return execute(["bash", "-c", f'. "$0/lib/functions.sh"; . "$0/lib/s3.sh"; {script}', TESTS]).stdout

    def mount_new_disk(self, node, path):
        """The image has no name, so its space returns when it is unmounted."""
        self.shell(f"truncate -s 3G /tmp/image; mkfs.ext4 -q -m 0 -N 8192 -J size=4 /tmp/image; "
                   f"mount --mkdir -o loop,discard /tmp/image {path}; rm /tmp/image", node=node)

    def kill(self, nodes):
        note(f"kill {' '.join(nodes)}")
        self.down.update(nodes)
        in_parallel(lambda node: execute([f"{TESTS}/lab", "kill", node]), nodes)

    def shut_down(self):
        """Stops the whole cluster as docs/operations.md says."""
        note("stop all nodes")
        for script in "cfs sync; umount -R /cluster", STOP_CFSD:
            in_parallel(lambda node: self.shell(script, node=node), self.nodes)
        self.kill(self.nodes)

    def start(self):
        """Starts all nodes that are down."""
        if self.down:
            note(f"start {' '.join(sorted(self.down))}")
            in_parallel(lambda node: execute([f"{TESTS}/lab", "start", node]), self.down)
            self.down.clear()
