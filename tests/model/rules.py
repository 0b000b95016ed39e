# SPDX-License-Identifier: GPL-2.0-or-later
"""The manual's promises that hold after any sequence of steps."""
import json

from agent import MIB, UNREADABLE
from lab import Failure, eventually, note, require
from model import USERS

FRESH_MOUNT = "/run/model-mount"


def await_healthy(w):
    eventually(lambda: w.lab.run("cfs", "status", "--check"))


def await_voters(w):
    eventually(lambda: require(sum(n["voter"] for n in w.lab.query("node list")) == w.model.voters,
                               f"the cluster does not have {w.model.voters} voters"))


def await_down(w, nodes):
    def are_down():
        states = {n["name"]: n["state"].lower() for n in w.lab.query("node list")}
        require(all(states[node] == "down" for node in nodes), f"{nodes} are dead, but the states are {states}")
    eventually(are_down)


def await_placed(w, fs):
    """Returns the filesystem's row once no replica of it is on the move."""
    def placed():
        row = w.lab.query(f"fs show {fs.name}")
        require(not row["pending"] and len(row["members"]) == fs.copies, f"the replicas still move: {row}")
        return row
    return eventually(placed)


def complete_scrub(w, name):
    """A scrub is incomplete if a replica moves or falls behind meanwhile, and is then repeated."""
    def scrub():
        result = w.lab.cfs(f"scrub {name} --json", check=False)
        require(result.stdout, result.said)
        report = json.loads(result.stdout)
        rows = report["filesystems"] + report["data_volumes"]
        unfinished = [row for row in rows if row["error"] or row["result"] not in ("clean", "damaged")]
        require(result.returncode == 0 or not unfinished, f"the scrub is incomplete: {unfinished}")
        return result
    return eventually(scrub)


def lacks_only_parts(got, expected, is_all_spread):
    """The attributes stay on the replicas. So does the first MiB, unless it is packed or a snapshot's."""
    kept = 2 if is_all_spread else 3
    return (got and expected and len(got) == len(expected) and got[:kept] == expected[:kept] and
            all(g in (e, UNREADABLE) for g, e in zip(got, expected)))


def read_everything(w, filesystems, after_loss=False):
    """Compares live trees and snapshots with the model, through a mount that has nothing cached.

    After a loss, returns the (filesystem, snapshot, path) of the files that lack a part."""
    note(f"{w.lab.here()}: read {' '.join(fs.name for fs in filesystems)}")
    trees = [(fs, snapshot, tree) for fs in filesystems for snapshot, tree in fs.trees().items()]
    w.lab.run("mount", "--mkdir", "-t", "fuse.cfs", "-o", "nosyncfs", "cfs", FRESH_MOUNT)
    found = w.lab.agent("read", *(fs.path(snapshot, FRESH_MOUNT) for fs, snapshot, _ in trees))
    w.lab.run("umount", "-R", FRESH_MOUNT)
    damaged = []
    for (fs, snapshot, tree), files in zip(trees, found):
        for path in sorted({*files, *tree.paths()}):
            got, expected = files.get(path), tree.inodes[path].summary() if path in tree.inodes else None
            if got != expected:
                require(after_loss and lacks_only_parts(got, expected, snapshot or fs.was_packed),
                        f"{fs.path(snapshot)}/{path} is {got}, expected {expected} (mode, owner, CRC of each MiB)")
                damaged.append((fs, snapshot, path))
    return damaged


def replicated_volumes(w):
    return [volume for volume in w.lab.query("fs volumes") if "stripe" not in volume]


def weakest_nodes_if_healthy(w, copies):
    """The worst nodes to lose are those of the fullest data volume with fewer replicas."""
    weak = [v for v in replicated_volumes(w) if v.get("bytes") and len(v["in_sync"]) < copies]
    w.lab.run("cfs", "status", "--check")
    return max(weak, key=lambda v: v["bytes"])["in_sync"] if weak else []


def check_survival(w):
    """From the first HEALTHY on, a filesystem with N replicas survives the death of any N - 1 nodes."""
    first = w.subject if w.subject in w.model.filesystems else w.model.root
    victims = w.random.sample(w.lab.nodes, len(w.lab.nodes))
    # The filesystem that has just changed goes first, before the cluster can catch up.
    for copies in sorted({fs.copies for fs in w.model.filesystems}, key=lambda n: (n < first.copies, n)):
        if len(w.lab.down) >= copies:
            w.lab.start()
        if not w.lab.down:
            weakest = eventually(lambda: weakest_nodes_if_healthy(w, copies))
            victims.sort(key=lambda node: node not in weakest)
        if copies > 1:
            w.lab.kill(victims[len(w.lab.down):copies - 1])
        try:
            read_everything(w, [fs for fs in w.model.filesystems if fs.copies == copies])
        except Failure as failure:
            raise Failure(f"HEALTHY with copies={copies}, but without {sorted(w.lab.down)}: {failure}") from None
    w.lab.start()
    await_healthy(w)


def list_snapshots(w, fs):
    return w.lab.query(f"snapshot list {fs.name} --no-space")["filesystems"][0]


def check_snapshots(w, fs):
    listing = list_snapshots(w, fs)
    got = listing["mode"], {s["name"]: (s["held"], s["scheduled"]) for s in listing["snapshots"]}
    expected = "received" if fs.base else "writable", {n: (s.held, s.scheduled) for n, s in fs.snapshots.items()}
    require(got == expected, f"the snapshots of {fs.name} are {got}, expected {expected} (held, scheduled)")


def check_settings(w):
    """A command changes only the settings that it names."""
    listed = {row["name"]: row for row in w.lab.query("fs list")}
    require(set(listed) == {fs.name for fs in w.model.filesystems}, f"the filesystems are {list(listed)}")
    for fs in w.model.filesystems:
        for key, value in (fs.settings | {"copies_due": fs.copies}).items():
            require(listed[fs.name][key] == value, f"{key} of {fs.name} is {listed[fs.name][key]}, expected {value}")


def require_between(what, value, least, most):
    require(least <= value <= most, f"{what} is {value}, expected {least:.0f} to {most:.0f}")


def user_usage(w, fs, user):
    """Returns the bytes that the user is charged, after comparing them with the model."""
    rows = [r for r in w.lab.query(f"quota report --fs {fs.name}") if r["filesystem"] and r["type"] == "user"]
    row = next((r for r in rows if int(r["id"]) == user), {"files": {"used": 0}, "bytes": {"used": 0}})
    paths = [p for p in fs.tree.paths() if fs.tree.inodes[p].owner == user]
    count = len(fs.tree.distinct(paths))
    require_between(f"the number of files of user {user} in {fs.name}", row["files"]["used"], count, count)
    require_between(f"the usage of user {user} in {fs.name}", row["bytes"]["used"], *fs.tree.usage(paths))
    return row["bytes"]["used"]


def check_quotas(w, fs):
    """Usage counts the live files wherever their data lies, and no snapshots."""
    for user in USERS:
        user_usage(w, fs, user)
    for top, limit in fs.quota_trees.items():
        path = f"{fs.path()}/{top}"
        [df] = w.lab.agent("df", path)
        require(df["size"] == limit, f"df gives {path} the size {df['size']}, but its limit is {limit}")
        require_between(f"the used space in df {path}", df["used"], *fs.tree.usage(fs.tree.subtree(top)))


def capacity(spaces, copies):
    """How much fits if each replica needs a node of its own."""
    return min(sum(sorted(spaces, reverse=True)[i:]) / (copies - i) for i in range(copies))


def check_df(w, fs):
    """df promises no space that the disks lack, and hides no more than the reserves."""
    shown = w.lab.query(f"fs show {fs.name}")
    spreads = shown["spread"] == "on"
    free = [[disk["available"] for disk in w.lab.agent("df", *w.model.storage(node), node=node)]
            for node in (w.model.storing_nodes() if spreads else shown["in_sync"])]
    least, most = min(map(min, free)), min(map(max, free))
    if spreads:
        most = capacity([sum(disks) for disks in free], fs.copies)
        least = least if w.model.racks or w.model.has_classes else most
    if spreads and fs.is_coded:
        k, m = map(int, fs.settings["code"].split("+"))
        coded = k * capacity([sum(disks) for disks in free], k + m)
        least, most = min(least, coded), max(most, coded)
    [df] = w.lab.agent("df", fs.path())
    require_between(f"the available space in df {fs.path()}", df["available"], 0.65 * least, most + MIB)
    require_between(f"the used space in df {fs.path()}", df["used"], 0, df["size"] - df["available"])


def check_reports(w, filesystems):
    """Figures may lag, so they only have to become right."""
    eventually(lambda: check_settings(w))
    for fs in filesystems:
        check_snapshots(w, fs)
        eventually(lambda: check_df(w, fs))
