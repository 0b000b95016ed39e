# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps that change nodes and disks."""
import rules
from lab import address, eventually, require
from world import needs, step


@step(1, moves_data=True)
def disk_add(w):
    needs(sum(map(len, w.model.disks.values())) < 2)
    node, path = w.pick(w.model.storing_nodes()), w.model.new_name("/run/disk")
    w.lab.mount_new_disk(node, path)
    w.lab.cfs(f"disk add {path} --node {node}")
    w.model.disks[node].append(path)


@step(1, moves_data=True)
def disk_remove(w):
    node, path = w.pick((node, path) for node, paths in w.model.disks.items() for path in paths)
    w.lab.cfs(f"disk remove {path} --node {node}")
    w.lab.run("umount", path, node=node)
    w.model.disks[node].remove(path)


def empty(w, node, command):
    w.lab.cfs(f"{command} {node}")
    left = [row["name"] for row in w.lab.query("fs list") + w.lab.query("fs volumes") if node in row["in_sync"]]
    require(not left, f"cfs {command} has returned, but {node} still has replicas of {left}")


@step(1.5, moves_data=True)
def node_drain(w):
    if w.model.drained:
        node, command = w.model.drained
        w.lab.cfs(f"{command} --undo {node}")
        w.model.drained = None
    else:
        w.model.drained = w.pick(w.lab.nodes), w.pick(["drain", "drain", "fs witness"])
        empty(w, *w.model.drained)


@step(0.7, moves_data=True)
def node_rack(w):
    if len(w.model.racks) < 3:
        changes = {node: w.pick(["left", "right"]) for node in w.random.sample(w.lab.nodes, 2)}
        w.model.racks.update(changes)
    else:
        changes, w.model.racks = dict.fromkeys(w.model.racks, "none"), {}
    for node, rack in changes.items():
        w.lab.cfs(f"node set {node} rack={rack}")


@step(0.5)
def node_rename(w):
    node, name = w.pick(w.lab.nodes), w.model.new_name("host")
    w.lab.cfs(f"node rename {node} {name}")
    rules.read_everything(w, [w.pick_fs()])
    w.lab.cfs(f"node rename {name} {node}")


@step(1, moves_data=True)
def node_replace(w):
    """A node dies with all its disks, and an empty machine takes its name."""
    needs(not w.model.drained)
    node = w.pick(w.lab.nodes)
    if any(row["copies_due"] == 1 for row in w.lab.query("fs list") + rules.replicated_volumes(w)):
        empty(w, node, "drain")
    rules.await_healthy(w)
    w.lab.kill([node])
    while w.model.disks[node]:
        w.lab.run("umount", "-l", w.model.disks[node].pop(), node=node)
    w.lab.run("find", "/var/lib/cfs", "-mindepth", 1, "-delete", node=node)
    w.model.racks.pop(node, None)
    rules.await_down(w, [node])
    eventually(lambda: w.lab.cfs(f"node remove {node}"))
    token = w.lab.cfs("token").stdout.strip()
    w.lab.run("cfs", "join", address(w.lab.here()), token, "--name", node, "--address", address(node), node=node)
    w.lab.start()
    rules.await_voters(w)
