# SPDX-License-Identifier: GPL-2.0-or-later
"""What the benchmark scripts share: commands, labs, and libfuse's example."""
import json
import os
import pathlib
import subprocess
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
EXAMPLE = pathlib.Path("/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c")
NODES = ["node1", "node2", "node3"]


def say(text):
    print(f"bench: {text}", file=sys.stderr, flush=True)


def run(*command, timeout=120, **kw):
    return subprocess.run([str(c) for c in command], check=True, timeout=timeout, text=True,
                          stdout=subprocess.PIPE, **kw).stdout


class Lab:
    """A cluster for the time of a `with`. SOURCE is the tree whose tests/lab knows that build."""

    def __init__(self, build, name="bench", source=TOP, nr_nodes=None, options=()):
        self.base = [source / "tests/lab"]
        # The baselines and the client without a replica need unspread data. Other runs set spread=on.
        self.env = dict(os.environ, CFS_SPREAD="off", CFS_LAB=name, CFS_BUILDDIR=str(build))
        self.build = build
        self.name = name
        self.options = options
        self.nr_nodes = nr_nodes or len(NODES)

    def __call__(self, *verb, timeout=120, **kw):
        return run(*self.base, *verb, timeout=timeout, env=self.env, **kw)

    def __enter__(self):
        self("up", self.nr_nodes, "--build", self.build, *self.options, timeout=600)
        return self

    def __exit__(self, *_):
        self("down", timeout=600)

    def node(self, name, *command, timeout=120, **kw):
        return self("exec", name, "--", *command, timeout=timeout, **kw)

    def start(self, name, *command):
        return subprocess.Popen([str(c) for c in [*self.base, "exec", name, "--", *command]], env=self.env,
                                text=True, stdout=subprocess.PIPE, stdin=subprocess.DEVNULL)

    def status(self, name="node1"):
        return json.loads(self.node(name, "cfs", "status", "--json"))


def build_passthrough(work):
    """Returns the program, or None if its source is not there."""
    if not EXAMPLE.exists():
        say(f"passthrough_ll left out: {EXAMPLE} is not there (package libfuse3-dev)")
        return None
    flags = run("pkg-config", "--cflags", "--libs", "fuse3").split()
    run("cc", "-O2", "-o", work / "passthrough_ll", EXAMPLE, *flags, stderr=subprocess.DEVNULL)
    return work / "passthrough_ll"
