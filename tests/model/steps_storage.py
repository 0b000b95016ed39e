# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps that change the classes of disks, and pack and code data."""
import time

import rules
from agent import MIB
from lab import STOP_CFSD, eventually, note, require
from steps_files import is_writable
from steps_filesystems import set_settings
from world import needs, step


def spread_with(w, fs, settings):
    set_settings(w, fs, ["spread=on", "spread-after=1s", *settings])
    fs.settings.update(spread="on", spread_after_seconds=1)


def shard_volumes(w):
    return [volume for volume in w.lab.query("fs volumes") if "stripe" in volume]


def await_coded(w, fs):
    def is_coded():
        row = w.lab.query(f"fs show {fs.name}")
        require(row["data"] and row["data"]["coded"] == row.get("spreading", {}).get("bytes"),
                f"not all spread data is coded: {row}")
    eventually(is_coded)


@step(2, moves_data=True)
def storage_pack(w):
    fs, mode = w.pick_fs(), w.pick(["on", "on", "off"])
    spread_with(w, fs, [f"pack={mode}", "pack-after=1s"])
    fs.settings.update(pack=mode, pack_after_seconds=1)
    fs.was_packed |= mode == "on"


@step(2, moves_data=True)
def storage_code(w):
    """The code survives as many faults as the most replicas do, and leaves a node for a drain."""
    fs, nr_nodes, m = w.pick_fs(), len(w.model.storing_nodes()), w.model.max_copies - 1
    w.lab.refuses(f"fs set {fs.name} spread=on code={nr_nodes}+1", f"only {nr_nodes} nodes store files")
    needs(len(w.lab.nodes) > 2 + m)
    if fs.is_coded and w.chance(0.4):
        set_settings(w, fs, ["code=off"])
        fs.settings.update(code="off")
        left = w.lab.query(f"fs show {fs.name}")["data"]["coded"]
        require(not left, f"code=off has returned, but {left} bytes are still coded")
        return
    code = f"{w.random.randint(2, len(w.lab.nodes) - 1 - m)}+{m}"
    spread_with(w, fs, [f"code={code}", "code-after=1s", "data-class=any"])
    fs.settings.update(code=code, code_after_seconds=1, data_class="any")
    await_coded(w, fs)


@step(1, moves_data=True)
def storage_lose_shards(w):
    """The cluster rebuilds a volume of shards, and no file loses anything."""
    rules.await_healthy(w)
    volumes = {v["name"]: v for v in shard_volumes(w) if v.get("bytes") and not v["pending"]}
    volume = volumes[w.pick(volumes)]
    w.lab.refuses(f"fs destroy --force --yes {volume['name']}", "slot of a stripe set that works")
    node, fs_id = volume["in_sync"][0], 10**9 + int(volume["name"].removeprefix(".data-"))
    note(f"remove {volume['name']} from {node}")
    w.lab.shell(f"{STOP_CFSD}; "
                f"rm -r $(find {' '.join(w.model.storage(node))} -maxdepth 3 -path '*/fs/{fs_id}')", node=node)
    w.lab.kill([node])
    w.lab.start()


@step(1.5, moves_data=True)
def storage_class(w):
    fs, wanted = w.pick_fs(), w.pick(["ssd", "hdd"])
    rules.await_healthy(w)
    w.model.has_classes = True
    holders = set()
    for node in w.model.storing_nodes():
        for path in w.model.storage(node):
            disk_class = w.pick(["ssd", "hdd", wanted])
            w.lab.cfs(f"disk set {path} class={disk_class} --node {node}")
            holders |= {node} if disk_class == wanted else set()
    command = f"fs set {fs.name} class={wanted}"
    if len(holders) < fs.copies:
        eventually(lambda: require(w.lab.cfs(f"{command} --no-wait", check=False).returncode == 1,
                                   f"only {holders} have a disk of that class"))
        fs.settings.pop("class", None)  # The cluster may have known the old classes at first.
        return
    has_few_racks = len({w.model.racks.get(node, node) for node in holders}) < fs.copies

    def is_set():
        result = w.lab.cfs(command, check=False)
        is_refused = has_few_racks and "nothing was changed" in result.said and "in a rack without" in result.said
        require(not result.returncode or is_refused, f"cfs {command} has failed:\n{result.said}")
        return not is_refused

    if not eventually(is_set):
        return
    fs.settings["class"] = wanted
    wrong = [disk for disk in w.lab.query("disk list") if fs.name in disk["replicas"] and disk["class"] != wanted]
    require(not wrong, f"cfs {command} has returned, but it has replicas on {wrong}")


def pick_safest(w):
    """A filesystem with the most replicas, mostly a coded one. The same faults strike either kind."""
    needs(len(w.model.storing_nodes()) > w.model.max_copies)
    fits = [fs for fs in w.model.filesystems if is_writable(fs) and fs.copies == w.model.max_copies]
    coded = [fs for fs in fits if fs.is_coded]
    fits = coded if coded and w.chance(0.8) else fits
    return w.pick_fs(lambda fs: fs in fits)


def add_slow_file(w, fs):
    """Adds so much data that a rebuild takes a while. Returns the function that undoes this."""
    path = w.model.new_name("f")
    w.change(fs, [("create", path, 0), ("write", path, 0, 30 * MIB, 0)])
    if fs.is_coded and fs.settings.get("spread") == "on":
        await_coded(w, fs)
    rules.await_healthy(w)
    set_settings(w, fs, ["rate=1M"])

    def undo():
        w.change(fs, [("unlink", path)])
        set_settings(w, fs, ["rate=default"])
        fs.settings["rate"] = None
    return undo


@step(1.5, moves_data=True)
def storage_comeback(w):
    """A node returns while its data is being rebuilt, and then as many others die as may."""
    fs = pick_safest(w)
    node, *others = w.random.sample(w.model.storing_nodes(), w.model.max_copies)
    undo = add_slow_file(w, fs)
    w.lab.cfs("fs rebuild-after 1s")
    w.lab.kill([node])
    rules.await_down(w, [node])
    time.sleep(w.random.uniform(2, 5))
    w.lab.cfs("fs rebuild-after 1h")
    w.lab.start()

    def has_caught_up():
        rows = [w.lab.query(f"fs show {each.name}") for each in w.model.filesystems] + rules.replicated_volumes(w)
        behind = [row["name"] for row in rows if len(row["in_sync"]) < row["copies"]]
        require(not behind, f"{behind} are short of replicas")
    eventually(has_caught_up)
    rules.await_voters(w)
    w.lab.kill(others)
    rules.read_everything(w, w.available())
    w.lab.start()
    undo()


@step(1.5, moves_data=True)
def storage_old_image(w):
    """A node's data volumes go back in time, and it cannot tell. The first HEALTHY must be true."""
    fs, node = pick_safest(w), w.pick(w.model.storing_nodes())

    def for_volumes(script):
        rules.await_healthy(w)
        ids = [10**9 + int(v["name"].removeprefix(".data-")) for v in w.lab.query("fs volumes")
               if node in v["in_sync"] and ("stripe" in v or len(v["in_sync"]) > 1)]
        dirs = " ".join(f"{path}/fs/{number}" for path in w.model.storage(node) for number in ids)
        w.lab.shell(f"{STOP_CFSD}; for dir in {dirs}; do image=/tmp/image${{dir//\\//_}}; "
                    f"[[ ! -d $dir/meta ]] || {{ cd $dir; {script}; }}; done", node=node)
        w.lab.kill([node])
        w.lab.start()
    note(f"take an image of the data volumes of {node}")
    for_volumes("tar --sparse -cf $image meta data")
    undo = add_slow_file(w, fs)
    note(f"{node} returns from that image")
    for_volumes("[[ ! -f $image ]] || { rm -r meta data; tar -xf $image; }")
    w.lab.shell("rm -f /tmp/image_*", node=node)
    rules.check_survival(w)
    undo()
