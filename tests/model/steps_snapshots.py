# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps of cfs snapshot."""
import time

import rules
import steps_filesystems
from lab import eventually, note, require
from model import Snapshot, diff, split_renames
from steps_files import is_writable
from world import needs, step

MAX_SNAPSHOTS = 4


def has_room(fs):
    return len(fs.snapshots) < MAX_SNAPSHOTS


def listed_names(w, fs):
    return [snapshot["name"] for snapshot in rules.list_snapshots(w, fs)["snapshots"]]


def remove(w, fs, name):
    if fs.snapshots.pop(name).held:
        w.lab.cfs(f"snapshot release {fs.name} {name}")
    w.lab.cfs(f"snapshot remove {fs.name} {name}")


def make_writable(w, fs):
    if fs.base:
        w.lab.cfs(f"snapshot writable {fs.name}")
        fs.base = None


def take(w, fs, held=False):
    name = w.model.new_name("s")
    w.lab.cfs(f"snapshot create {fs.name} {name} {'--hold' if held else ''}")
    fs.snapshots[name] = Snapshot(fs.tree.snapshot(), held)
    return name


@step(8, in_outage=True)
def snapshot_create(w):
    take(w, w.pick_fs(lambda fs: is_writable(fs) and has_room(fs)), w.chance(0.4))


@step(8, in_outage=True)
def snapshot_remove(w):
    fs = w.pick_fs(lambda fs: len(fs.snapshots) > w.pick([0, 2, 2]))
    name = w.pick(name for name in fs.snapshots if name != fs.base)
    if fs.snapshots[name].held:
        w.lab.refuses(f"snapshot remove {fs.name} {name}", "the snapshot is held")
        if w.chance(0.5):
            return
    remove(w, fs, name)


@step(2, in_outage=True)
def snapshot_hold(w):
    fs = w.pick_fs(lambda fs: fs.snapshots)
    name, snapshot = w.pick(fs.snapshots.items())
    snapshot.held = not snapshot.held
    w.lab.cfs(f"snapshot {'hold' if snapshot.held else 'release'} {fs.name} {name}")


@step(1)
def snapshot_schedule(w):
    """No file changes while the schedule is on, so the model knows what its snapshots contain."""
    fs, count = w.pick_fs(lambda fs: is_writable(fs) and has_room(fs)), w.pick([1, 2])
    due = time.strftime("auto-%Y-%m-%d-%H%M", time.gmtime())
    command = f"snapshot schedule {fs.name} --minutely {count}"
    earlier = [snapshot for snapshot in fs.snapshots.values() if snapshot.scheduled and not snapshot.held]
    if len(earlier) > count:
        w.lab.refuses(command, "it would remove snapshots of an earlier schedule")
    w.lab.cfs(command + (" --force" if earlier else ""))

    def follow():
        names = [name for name in listed_names(w, fs) if name.startswith("auto-")]
        for name in names:
            fs.snapshots.setdefault(name, Snapshot(fs.tree.snapshot(), scheduled=True))
        scheduled = sorted(name for name, snapshot in fs.snapshots.items() if snapshot.scheduled)
        expired = [name for name in scheduled[:-count] if not fs.snapshots[name].held]
        for name in set(expired) - set(names):
            del fs.snapshots[name]
        return names and max(names) >= due and not set(expired) & set(names)

    eventually(lambda: require(follow(), f"the schedule does not take {due} and keep {count}: {list(fs.snapshots)}"))
    w.lab.cfs(f"snapshot schedule {fs.name} --off")
    follow()


def check_diff_explains(old, new, changes):
    """For trees whose inodes cannot be compared: the changes must lead from one to the other."""
    renamed = {was: path for change, path, was in changes if change == "renamed"}

    def new_path(path):
        directory, _, name = path.rpartition("/")
        return renamed.get(path) or (f"{new_path(directory)}/{name}" if directory else name)

    kept = {new_path(path): path for path in old.paths() if ("removed", path, None) not in changes}
    paths = sorted([*kept, *(path for change, path, _ in changes if change == "added")])
    require(paths == new.paths(), f"the diff {changes} leads to {paths}, expected {new.paths()}")
    for path, was in kept.items():
        require(("modified", path, None) in changes or old.inodes[was].summary() == new.inodes[path].summary(),
                f"the diff {changes} lacks the modified {path}")


@step(6, in_outage=True)
def snapshot_diff(w):
    fs = w.pick_fs(lambda fs: fs.snapshots, root=False)
    names = [*fs.snapshots, None]
    first, second = sorted(w.random.sample(names, 2), key=names.index)
    command = f"snapshot diff {fs.name} {first} {second or ''}"
    note(f"cfs {command}")
    changes = {(c["change"], c["path"], c.get("from")) for c in w.lab.query(command)["changes"]}
    old, new = fs.trees()[first], fs.trees()[second]
    check_diff_explains(old, new, changes)
    if old.lineage is new.lineage:
        required, optional = diff(old, new)
        changes = set(split_renames(old, new, changes))
        require(required <= changes, f"the diff lacks {required - changes}")
        require(changes <= required | optional, f"the diff invents {changes - required - optional}")


@step(4, in_outage=True)
def snapshot_rollback(w):
    fs = w.pick_fs(lambda fs: is_writable(fs) and fs.snapshots and has_room(fs), root=False)
    name, snapshot = w.pick(fs.snapshots.items())
    # The model has limits only at the top, and the rollback may move this directory elsewhere.
    for top in list(fs.quota_trees):
        if top not in snapshot.tree.inodes:
            w.lab.cfs(f"quota remove --tree {fs.path()}/{top}")
            del fs.quota_trees[top]
    w.lab.cfs(f"snapshot rollback {fs.name} {name}")
    added = [name for name in listed_names(w, fs) if name not in fs.snapshots]
    require(len(added) == 1 and added[0].startswith("before-rollback-"), f"the rollback took the snapshots {added}")
    fs.snapshots[added[0]] = Snapshot(fs.tree)
    fs.tree = snapshot.tree.restored()
    # The same goes for a removed directory, which comes back with its limit.
    limited = {row["name"] for row in w.lab.query(f"quota report --fs {fs.name}")
               if row["type"] == "tree" and row["bytes"]["hard"]}
    expected = {f"{fs.path()}/{top}" for top in fs.quota_trees}
    require(expected <= limited, f"after the rollback {limited} have limits, expected {expected}")
    for path in limited & {f"{fs.path()}/{path}" for path in fs.tree.paths()} - expected:
        w.lab.cfs(f"quota remove --tree {path}")


def transfer(w, source, name, target, through="cat", **options):
    since = f" --since {target.base}" if target.base else ""
    script = f"cfs snapshot send {source.name} {name}{since} | {through} | cfs snapshot receive {target.name}"
    note(f"{w.lab.here()}: {script}")
    return w.lab.shell(script, **options)


@step(5)
def snapshot_send(w):
    pairs = [(source, target) for source in w.model.filesystems for target in w.model.filesystems
             if target.base in source.snapshots and source is target.source]
    if pairs:
        source, target = w.pick(pairs)
        needs(is_writable(source) and has_room(source) and has_room(target))
        name = take(w, source)
    else:
        source = w.pick_fs(lambda fs: fs.snapshots, root=False)
        name = w.pick(name for name in source.snapshots if name.startswith("s"))
        target = steps_filesystems.create(w)
    w.subject = target
    if w.chance(0.3):
        require(transfer(w, source, name, target, "head -c -9", check=False).returncode, "a cut stream was accepted")
        rules.read_everything(w, [target])
    transfer(w, source, name, target)
    target.source, target.base, target.tree = source, name, source.snapshots[name].tree.restored()
    target.snapshots[name] = Snapshot(target.tree.snapshot())


@step(1, in_outage=True)
def snapshot_writable(w):
    make_writable(w, w.pick_fs(lambda fs: fs.base))
