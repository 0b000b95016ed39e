# SPDX-License-Identifier: GPL-2.0-or-later
"""What the benchmark scripts share: commands, labs, and libfuse's example."""
import contextlib
import json
import os
import pathlib
import re
import subprocess
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
EXAMPLE = pathlib.Path("/usr/share/doc/libfuse3-dev/examples/passthrough_ll.c")
NODES = ["node1", "node2", "node3"]
CFS_PROGRAMS = ("cfs", "mount.fuse.cfs")


def say(text):
    print(f"bench: {text}", file=sys.stderr, flush=True)


def run(*command, timeout=120, **kw):
    return subprocess.run([str(c) for c in command], check=True, timeout=timeout, text=True,
                          stdout=subprocess.PIPE, **kw).stdout


def source_of(build):
    return pathlib.Path(re.search(r"^abs_top_srcdir = (.*)", (build / "Makefile").read_text(), re.M)[1]).resolve()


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

    def start(self, name, *command, stdin=subprocess.DEVNULL, **kw):
        return subprocess.Popen([str(c) for c in [*self.base, "exec", name, "--", *command]], env=self.env,
                                text=True, stdout=subprocess.PIPE, stdin=stdin, **kw)

    def cgroup(self):
        mounts = [line.split() for line in pathlib.Path("/proc/mounts").read_text().splitlines()]
        return pathlib.Path(next(m[1] for m in mounts if m[2] == "cgroup2"), "cfs-lab", self.name)

    def pids(self, programs):
        """The processes of all nodes whose names begin with one of PROGRAMS."""
        found = []
        for pid in (pid for procs in self.cgroup().rglob("cgroup.procs") for pid in procs.read_text().split()):
            with contextlib.suppress(OSError):
                found += [pid] * pathlib.Path(f"/proc/{pid}/comm").read_text().startswith(programs)
        return found

    def await_health(self, seconds=0):
        """Waits until the cluster has been HEALTHY for so many seconds."""
        self.node("node1", "bash", "-c", "while :; do if ! cfs status --check >/dev/null; then SECONDS=0; "
                  f"elif ((SECONDS >= {seconds})); then exit; fi; sleep 0.2; done", timeout=900)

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
