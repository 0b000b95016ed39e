# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps of cfs fs and cfs scrub."""
import rules
from agent import MIB
from lab import require
from model import Filesystem
from steps_files import change_files, is_writable
from world import needs, step

MAX_FILESYSTEMS = 4


def random_copies(w, other_than=None):
    return w.pick(n for n in [1] + 4 * list(range(2, w.model.max_copies + 1)) if n != other_than)


def create(w):
    needs(len(w.model.filesystems) < MAX_FILESYSTEMS)
    name = w.model.new_name("fs")
    fs = w.subject = Filesystem(name, f"/{name}", random_copies(w))
    w.lab.cfs(f"fs create {name} --at {fs.path()} --copies {fs.copies}")
    w.model.filesystems.append(fs)
    return fs


def set_settings(w, fs, settings, options=""):
    w.lab.cfs(f"fs set {fs.name} {' '.join(w.random.sample(settings, len(settings)))} {options}")


@step(5)
def fs_create(w):
    needs(len(w.model.filesystems) < MAX_FILESYSTEMS - 1)  # the last one is for a receive
    change_files(w, create(w))


@step(4)
def fs_destroy(w):
    fs = w.pick_fs(root=False)
    command = f"fs destroy {fs.name}"
    if fs.tree.paths() or fs.snapshots:
        held = sum(snapshot.held for snapshot in fs.snapshots.values())
        w.lab.refuses(command, f"it has {len(fs.tree.paths())} files and {len(fs.snapshots)} snapshots, {held} held")
        if w.chance(0.6):
            return
        command += " --force --yes"
    w.lab.cfs(command)
    w.model.filesystems.remove(fs)


@step(1)
def fs_rename(w):
    fs, name = w.pick_fs(root=False), w.model.new_name("fs")
    w.lab.cfs(f"fs rename {fs.name} {name}")
    fs.name = name


@step(4)
def fs_set(w):
    fs = w.pick_fs()
    choices = [[("rate=4M", "rate", 4 * MIB), ("rate=none", "rate", 0), ("rate=default", "rate", None)],
               [(f"spread-after={s}s", "spread_after_seconds", s) for s in (1, 2, 300)],
               [(f"ack={mode}", "ack", mode) for mode in ("node", "copies")]]
    chosen = [w.pick(values) for values in w.random.sample(choices, w.random.randint(1, 3))]
    set_settings(w, fs, [setting for setting, _, _ in chosen])
    fs.settings.update({key: value for _, key, value in chosen})


@step(1, moves_data=True)
def fs_move(w):
    fs, node = w.pick_fs(), w.pick(w.model.storing_nodes())
    w.lab.cfs(w.pick([f"fs move {fs.name} {node}"] * 3 + ["fs balance --apply"]))


def change_copies(w, fs):
    fs.copies = random_copies(w, other_than=fs.copies)
    set_settings(w, fs, [f"copies={fs.copies}"], w.pick(["", "--no-wait"]))


@step(3, moves_data=True)
def copies_set(w):
    change_copies(w, w.pick_fs(root=False))  # all paths lead through the root, so it keeps the most replicas


@step(1.5)
def copies_slowly(w):
    """With more data and the lowest rate, the change takes long enough to look at its middle."""
    fs = w.pick_fs(is_writable, root=False)
    path = w.model.new_name("f")
    rules.await_healthy(w)
    w.change(fs, [("create", path, 0), ("write", path, 0, 20 * MIB, 0)])
    set_settings(w, fs, ["rate=1M"])
    change_copies(w, fs)
    rules.check_survival(w)
    w.change(fs, [("unlink", path)])
    set_settings(w, fs, ["rate=default"])
    fs.settings["rate"] = None


@step(1.5, moves_data=True)
def copies_node(w):
    fs = w.pick_fs(root=False)
    rules.await_healthy(w)
    holders = [member["node"] for member in rules.await_placed(w, fs)["members"]]
    if fs.copies == 1:
        w.lab.refuses(f"fs copies remove {fs.name} {holders[0]}", "that is the last replica")
    if fs.copies < w.model.max_copies:
        node = w.pick(n for n in w.model.storing_nodes() if n not in holders)
        result = w.lab.cfs(f"fs copies add {fs.name} {node}", check=False)
        if w.model.has_classes and f"{node} has no disk of the class" in result.said:
            return
        require(not result.returncode or (w.model.racks and "another replica is in that rack" in result.said), result.said)
        fs.copies += 1
    else:
        w.lab.cfs(f"fs copies remove {fs.name} {w.pick(holders)}")
        fs.copies -= 1


@step(2.5, moves_data=True)
def spread(w):
    fs, mode = w.pick_fs(), w.pick(["on", "off", "auto"])
    set_settings(w, fs, [f"spread={mode}", "spread-after=1s"])
    fs.settings.update(spread=mode, spread_after_seconds=1)
    if mode == "auto":
        del fs.settings["spread"]
    if mode == "off":
        left = (w.lab.query(f"fs show {fs.name}").get("spreading") or {}).get("bytes")
        require(not left, f"spread=off has returned, but {left} bytes are still on data volumes")


@step(2)
def scrub(w):
    name = w.pick(["", w.pick_fs().name])
    rules.await_healthy(w)
    result = rules.complete_scrub(w, name)
    require(result.returncode == 0, f"nothing is damaged, but the scrub fails:\n{result.said}")
