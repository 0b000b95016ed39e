# SPDX-License-Identifier: GPL-2.0-or-later
"""`growth --operations`, `--returns` and `--space`: does the cost follow the job?"""
import json
import os
import pathlib
import re
import subprocess
import sys
import time

import operations
from harness import NODES, Lab, say

SELF = pathlib.Path(__file__).resolve()
MB = 1e6
# Each is added to both figures of a ratio, because smaller costs drown in what an idle cluster does.
FLOORS = {"cpu_ms": 100, "sent_mb": 0.5, "read_mb": 1, "memory_mb": 50}
TOLERANCE = 1.5


def in_node(lab, node, function, *arguments):
    lab.node(node, sys.executable, "-B", SELF, json.dumps([function, *arguments]), timeout=3000)


def proc(pid, name):
    return pathlib.Path(f"/proc/{pid}/{name}").read_text()


def number(text, label):
    return int(re.search(rf"^{label}:\s*(\d+)", text, re.M)[1])


def daemons(lab, node, names=("cfsd", "mount.fuse.cfs")):
    return [int(pid) for pid in lab("pids", node).split() if proc(pid, "comm").strip() in names]


def traffic(pid):
    """The bytes that the process's node has received and sent."""
    fields = re.search(r"eth0:(.*)", proc(pid, "net/dev"))[1].split()
    return int(fields[0]), int(fields[8])


def usage(pids):
    """PIDS has the daemons of each node. Bytes that they read from sockets count as read too."""
    every = [pid for node in pids for pid in node]
    return {"cpu_ms": sum(time.clock_gettime(~pid << 3 | 2) for pid in every) * 1e3,
            "sent_mb": sum(traffic(node[0])[1] for node in pids) / MB,
            "read_mb": sum(number(proc(pid, "io"), "rchar") for pid in every) / MB,
            "memory_mb": sum(number(proc(pid, "status"), "RssAnon") for pid in every) * 1024 / MB}


def await_rest(pids):
    """Compactions and the return of delegations belong to the step before."""
    for _ in range(60):
        before = usage(pids)["cpu_ms"]
        time.sleep(0.5)
        if usage(pids)["cpu_ms"] < before + 25:
            return


def measure_all(lab, scale):
    pids = [daemons(lab, node) for node in NODES]
    costs = {}
    for title, op in operations.OPERATIONS.items():
        if op["before"]:
            in_node(lab, op["node"], "before", title, scale)
        lab.node(op["node"], "cfs", "sync")
        await_rest(pids)
        before = usage(pids)
        in_node(lab, op["node"], "run", title, scale)
        after = usage(pids)
        costs[title] = {what: max(after[what] - before[what], 0) for what in FLOORS}
    return costs


def measure_scale(build, scale):
    # With the default, only the usual size would fit into the caches.
    os.environ["CFS_LAB_CFSD_OPTION"] = "--memory=32M"
    with Lab(build, os.environ.get("CFS_LAB", "growth")) as lab:
        for name, spread in ("spread", "on"), ("holes", "off"):
            lab.node("node1", "cfs", "fs", "create", name, "--at", f"/cluster/{name}", "--server", "node1", "--spread", spread)
        lab.node("node1", "cfs", "fs", "set", "spread", "spread-after=1s")
        lab.node("node1", "cfs", "fs", "move", "root", "node1")
        lab.await_health()
        costs = {}
        for state, step in ("fresh", "build"), ("churned", "churn"):
            say(f"size {scale}, {state}")
            in_node(lab, "node2", step, scale)
            time.sleep(5)
            costs[state] = measure_all(lab, scale)
        return costs


def compare_operations(build):
    """Prints the table. Returns the figures, and whether all ratios are within the tolerance."""
    small, large = measure_scale(build, 1), measure_scale(build, 10)
    is_met = True
    print(f'{"":46}{"job":>4}' + "".join(f"{state:^40}" for state in small))
    print(f'{"":50}' + "".join(f"{what:>10}" for _ in small for what in FLOORS))
    for title, op in operations.OPERATIONS.items():
        job = 10 if op["grows"] else 1
        ratios = [(large[state][title][what] + floor) / (small[state][title][what] + floor)
                  for state in small for what, floor in FLOORS.items()]
        is_met &= max(ratios) <= job * TOLERANCE
        print(f"{title:46}{job:4}" + "".join(f'{r:9.1f}{"!" if r > job * TOLERANCE else " "}' for r in ratios))
    return {"usual": small, "tenfold": large}, is_met


# ---- a replica returns ----

FILES, BYTES, CHANGE = 100_000, 5_000_000_000, 40 << 20


def fill_for_returns():
    """Half of the bytes are in small files, and half in ten large ones."""
    for i in range(FILES):
        os.makedirs(f"/cluster/tree/{i // 100}", exist_ok=True)
        operations.write(f"/cluster/tree/{i // 100}/{i % 100}", BYTES // 2 // FILES)
    for i in range(10):
        operations.write(f"/cluster/large{i}", BYTES // 20)
    operations.cfs("sync")


def change_for_returns(name):
    """A half goes into new small files, and a half into blocks of one large file."""
    os.mkdir(f"/cluster/{name}")
    for i in range(CHANGE // 2 // 32768):
        operations.write(f"/cluster/{name}/{i}", 32768)
    operations.overwrite("/cluster/large0", CHANGE // 2 // operations.BLOCK)
    operations.cfs("sync")


def return_after(lab, name, *fault):
    lab(*fault)
    in_node(lab, "node2", "change_for_returns", name)
    received = traffic(daemons(lab, "node3")[0])[0]
    lab("start", "node3", timeout=600)
    lab.await_health()
    pid, = daemons(lab, "node3", ["cfsd"])
    return (traffic(pid)[0] - received) / CHANGE, 100 * number(proc(pid, "io"), "read_bytes") / BYTES


def measure_returns(build):
    with Lab(build, os.environ.get("CFS_LAB", "growth"), options=["--disk", "ext4:8G"]) as lab:
        lab.node("node1", "cfs", "fs", "move", "root", "node1")
        in_node(lab, "node2", "fill_for_returns")
        lab.await_health()
        say("waiting until the replicas have synced all files")
        time.sleep(65)
        received, _ = return_after(lab, "killed", "kill", "node3", "cfsd")
        time.sleep(65)
        lab.node("node2", "sh", "-c", "head -c 4M /dev/urandom >>/cluster/large1; sleep 3")
        _, read = return_after(lab, "unpowered", "lose-power", "node3", "--seed", "1")
    print(f"after a kill: received {received:.2f} times the changed bytes")
    print(f"after a power loss: read {read:.2f} % of the stored bytes")
    return {"received": received, "read_percent": read}, received <= 2 and read <= 5


# ---- space and memory ----

VOLUMES, SPREAD_BYTES = 24, 1200 << 20


def add_disks():
    """A disk brings two data volumes, and with three nodes each node has a replica of all."""
    script = """for name in a b c; do
        truncate -s 2G /tmp/$name.img; mkfs.ext4 -q -F /tmp/$name.img
        mkdir /run/$name; mount -o loop /tmp/$name.img /run/$name; cfs disk add /run/$name
    done"""
    subprocess.run(["sh", "-ec", script], check=True)


def stored_bytes(lab):
    return int(lab.node("node1", "du", "-scB1", "/var/lib/cfs", "/run/a", "/run/b", "/run/c").split()[-2])


def measure_space(build):
    with Lab(build, os.environ.get("CFS_LAB", "growth"), options=["--spread"]) as lab:
        for node in NODES:
            in_node(lab, node, "add_disks")
        lab.node("node1", "cfs", "fs", "set", "root", "spread=on")
        for _ in range(120):
            if len(lab.status()["data_volumes"]) == VOLUMES:
                break
            time.sleep(1)
        else:
            sys.exit(f"the cluster has not made {VOLUMES} data volumes")
        lab.await_health()
        in_node(lab, "node2", "write", "/cluster/image", SPREAD_BYTES)
        lab.node("node2", "cfs", "sync")
        time.sleep(60)
        memory = max(usage([daemons(lab, node, ["cfsd"])])["memory_mb"] for node in NODES)
        lab.node("node2", "sh", "-ec", "cfs snapshot create root first; rm /cluster/image; cfs sync")
        before = stored_bytes(lab)
        lab.node("node2", "sh", "-ec", "cfs snapshot rollback root first; cfs sync", timeout=600)
        extra = 100 * (stored_bytes(lab) - before) / SPREAD_BYTES
    print(f"the largest idle cfsd with {VOLUMES} data volumes: {memory:.0f} MB")
    print(f"the rollback of a removed spread file: {extra:.2f} % extra space")
    return {"idle_mb": memory, "extra_percent": extra}, memory <= 250 and extra <= 2


if __name__ == "__main__":
    what, *rest = json.loads(sys.argv[1])
    if what in ("before", "run"):
        operations.OPERATIONS[rest[0]][what](rest[1])
    else:
        (globals().get(what) or getattr(operations, what))(*rest)
