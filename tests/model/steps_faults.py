# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps in which nodes die, data is lost for good, or a backup is tried out."""
import copy
import re
import time

import rules
import steps_snapshots
import steps_tiers
from lab import eventually, in_parallel, note, require
from steps_files import change_files, is_writable, removal
from world import needs, step

# How long the test looks out for something that must not happen.
WATCH_S = 3


@step(2)
def outage(w):
    """The nodes stay dead during the next steps."""
    nodes = w.random.sample(w.lab.nodes, w.random.randint(1, w.model.max_copies - 1))
    rules.await_healthy(w)
    w.lab.kill(nodes)
    rules.await_down(w, nodes)
    require_unhealthy(w, f"{nodes} are down")
    rules.read_everything(w, w.available())


@step(0.5, moves_data=True)
def restart(w):
    if w.chance(0.5):
        w.lab.shut_down()
    else:
        w.lab.kill(w.lab.nodes)
    w.lab.start()


def require_unhealthy(w, reason):
    require(w.lab.run("cfs", "status", "--check", check=False).returncode, f"the status is HEALTHY, but {reason}")


def await_replicas(w):
    """Waits until dead nodes are no longer a reason for a bad verdict."""
    def are_back():
        status = w.lab.query("status")
        kinds = {problem["kind"] for problem in status["problems"]}
        require(status["quorum"] and not kinds & {"node_down", "replicas", "not_served", "no_answer"},
                f"the status has the problems {status['problems']}")
    eventually(are_back)


def acknowledge(w):
    for name in [fs.name for fs in w.model.filesystems] + [".data"]:
        w.lab.run("cfs", "fs", "acknowledge-loss", name, check=False)


def check_damage_is_reported(w, damaged, verdicts):
    """While a file or snapshot lacks a part, no report is clean, whatever has been acknowledged."""
    for fs in w.model.filesystems:
        paths = [f"{fs.path(snapshot)}/{path}" for each, snapshot, path in damaged if each is fs]
        if not paths:
            continue
        verdict = verdicts.get(fs) or rules.complete_scrub(w, fs.name)
        require(verdict.returncode, f"cfs scrub {fs.name} finds no damage, but {paths} give EIO")
        live = sorted(path for each, snapshot, path in damaged if each is fs and not snapshot)

        def lists_them():
            listed = w.lab.cfs(f"fs lost-files {fs.name}", check=False)
            require(listed.returncode == 1 and sorted(set(listed.stdout.split()) & set(fs.tree.paths())) == live,
                    f"{paths} give EIO, but lost-files exits with {listed.returncode} and says: {listed.said}")
            if advice := re.search(r"find \.snapshots .*", listed.said):
                found = w.lab.shell(f"cd {fs.path(None)}; {advice[0]}", check=False).said
                require(all(f"{snapshot}/{path}:" in found for each, snapshot, path in damaged if each is fs and snapshot),
                        f"{paths} give EIO, but {advice[0]} says: {found}")
        eventually(lists_them)
    note("acknowledge all losses")
    acknowledge(w)
    for _ in range(WATCH_S):
        time.sleep(1)
        require_unhealthy(w, f"{[f'{fs.path(snapshot)}/{path}' for fs, snapshot, path in damaged]} give EIO")


def recover_from_loss(w):
    """Finds the damage, and removes it as the manual says: then the cluster must become healthy."""
    w.lab.kill(w.lab.up())  # the primaries cache objects, which would hide the loss
    w.lab.start()
    await_replicas(w)
    # A scrub must also find what no read has run into.
    verdicts = {fs: rules.complete_scrub(w, fs.name) for fs in w.model.filesystems if w.chance(0.5)}
    damaged = rules.read_everything(w, w.model.filesystems, after_loss=True)
    note(f"{len(damaged)} files lack a part")
    if damaged:
        check_damage_is_reported(w, damaged, verdicts)
    for fs, snapshot, path in damaged:
        steps_snapshots.make_writable(w, fs)
        if not snapshot:
            w.change(fs, removal(fs, [path]))
    if in_snapshots := [entry for entry in damaged if entry[1]]:
        check_damage_is_reported(w, in_snapshots, {})
    for fs, snapshot, _ in in_snapshots:
        if snapshot in fs.snapshots:
            steps_snapshots.remove(w, fs, snapshot)

    def is_clean():
        # A snapshot keeps removed files and old blocks whole, so it can keep a lost part that it does not read.
        for fs in w.model.filesystems:
            said = w.lab.cfs(f"fs lost-files {fs.name}", check=False).said
            for snapshot in [name for name in fs.snapshots if f"snapshot {name} keeps" in said]:
                steps_snapshots.make_writable(w, fs)
                steps_snapshots.remove(w, fs, snapshot)
        acknowledge(w)
        w.lab.cfs("scrub")
        w.lab.cfs("status --check")
    eventually(is_clean)


@step(1, moves_data=True)
def lose_volume(w):
    rules.await_healthy(w)
    name = w.pick(v["name"] for v in rules.replicated_volumes(w) if v.get("bytes") and not v["pending"])
    # The command takes a volume with one working replica, so the quorum stays.
    nodes = w.lab.query(f"fs show {name}")["in_sync"][1:w.model.max_copies]
    w.lab.kill(nodes)
    rules.await_down(w, nodes)
    # The cluster may have given it another replica meanwhile. Then nothing is lost.
    note(w.lab.cfs(f"fs destroy --force --yes {name}", check=False).said)
    recover_from_loss(w)


@step(1, moves_data=True)
def lose_objects(w):
    tier, fs = w.pick(w.model.tiers), w.pick_fs(is_writable)
    if not steps_tiers.tier_bytes(w, tier):
        steps_tiers.cool(w, fs, tier)
    rules.await_healthy(w)
    keys = steps_tiers.objects(w, tier)
    keys = w.random.sample(keys, min(len(keys), 100, 1 + len(keys) * 2 // 3))
    note(f"delete {len(keys)} objects of {tier} from the bucket")
    w.lab.s3("; ".join(f"minio_request DELETE archive/{key}" for key in keys))
    recover_from_loss(w)


def for_all_storage(w, script):
    """Runs the script for each state directory and disk, as $dir, with a name for its archive."""
    in_parallel(lambda node: w.lab.shell(f"for dir in {' '.join(w.model.storage(node))}; do "
                                         f"archive=/tmp/${{dir##*/}}.tar; {script}; done", node=node), w.lab.nodes)


def use_cluster(w, filesystems):
    w.lab.start()
    rules.read_everything(w, filesystems)
    if w.chance(0.5):
        change_files(w, w.pick(filter(is_writable, filesystems)))
    time.sleep(WATCH_S)


def back_up(w):
    """Stops the cluster, and returns the model of the backup's filesystems."""
    rules.await_healthy(w)
    w.lab.shut_down()
    note("back up the state directories and disks")
    for_all_storage(w, "tar -C $dir --sparse -cf $archive .")
    return copy.deepcopy(w.model.filesystems)


def try_backup(w, backup):
    note("restore the backup on other disks")
    for node, disks in w.model.disks.items():
        w.lab.shell("mount -t tmpfs -o size=2g drill /var/lib/cfs", node=node)
        for path in disks:
            w.lab.mount_new_disk(node, path)
    for_all_storage(w, "tar -C $dir -xf $archive; rm $archive")
    use_cluster(w, backup)
    w.lab.kill(w.lab.nodes)
    note("return to the original")
    for_all_storage(w, "umount -l $dir")
    w.lab.start()
    rules.read_everything(w, w.model.filesystems)


@step(0.8, moves_data=True)
def drill_now(w):
    """A backup of all nodes is whole, and using it does not harm the original."""
    try_backup(w, back_up(w))


@step(0.6, moves_data=True)
def drill_later(w):
    """Within the grace time of the tiers, that also holds after the original has gone on."""
    needs(all(w.model.tiers.values()))
    backup = back_up(w)
    use_cluster(w, w.model.filesystems)
    w.lab.shut_down()
    try_backup(w, backup)
