# SPDX-License-Identifier: GPL-2.0-or-later
"""A step that writes what df promises."""
import time

import rules
from agent import MIB
from lab import Failure, eventually, in_parallel, note, require
from steps_files import is_writable
from world import step

WRITER = 1003  # has no quota
RESERVES = 0.15  # of a disk
ROOMS_MIB = (10, 40, 40, 80, 80, 120)
STEADY_S = 3


def available(w, fs):
    [df] = w.lab.agent("df", fs.path())
    return df["available"]


def steady_available(w, fs):
    """The cluster needs a moment to notice what other programs have done to its disks."""
    def steady():
        first = available(w, fs)
        time.sleep(STEADY_S)
        second = available(w, fs)
        require(abs(first - second) <= MIB, f"df has changed from {first} to {second}")
        return second
    return eventually(steady)


def crowd_disks(w):
    """Leaves each disk its reserves and a random rest. Filling whole disks would take too long."""
    rooms = {node: [w.pick(ROOMS_MIB) * MIB for _ in w.model.storage(node)] for node in w.lab.nodes}
    note(f"leave these MiB beside the reserves: { {n: [r // MIB for r in rs] for n, rs in rooms.items()} }")

    def crowd(node):
        paths = w.model.storage(node)
        for path, df, room in zip(paths, w.lab.agent("df", *paths, node=node), rooms[node]):
            excess = df["available"] - int(RESERVES * df["size"]) - room
            w.lab.run("fallocate", "-l", max(excess, 1), f"{path}/filler", node=node)
    in_parallel(crowd, w.lab.nodes)


def free_on_disks(w):
    return {node: [df["available"] // MIB for df in w.lab.agent("df", *w.model.storage(node), node=node)]
            for node in w.lab.nodes}


def release_disks(w):
    in_parallel(lambda node: w.lab.run("rm", *(f"{path}/filler" for path in w.model.storage(node)), node=node),
                w.lab.nodes)


@step(2, moves_data=True)
def space_fill(w):
    """Whenever df shows N bytes, one writer can store 0.9 N. Its removal frees them again."""
    fs, name = w.pick_fs(is_writable), w.model.new_name("f")
    rules.await_healthy(w)
    w.change(fs, [("create", name, WRITER)])
    crowd_disks(w)
    for each in w.model.filesystems:  # With pack=auto, a filesystem packs while it is short of space.
        each.was_packed |= each.settings.get("pack") != "off"
    shown = steady_available(w, fs)
    before = free_on_disks(w)
    size = int(0.9 * shown)
    note(f"{w.lab.here()}: df shows {shown // MIB} MiB in {fs.path()}, so write {size // MIB} MiB")
    result = w.lab.run("setpriv", "--reuid", WRITER, "--clear-groups", "dd", "if=/dev/zero", f"of={fs.path()}/{name}",
                       "bs=1M", f"count={size}", "iflag=count_bytes", "conv=fsync", check=False)
    if result.returncode:
        raise Failure(f"df has shown {shown} bytes, but {size} do not fit:\n{result.said}\n"
                      f"The free MiB of the disks were {before}, and are {free_on_disks(w)}.")
    note(result.said.splitlines()[-1])
    w.change(fs, [("unlink", name)])
    eventually(lambda: require(available(w, fs) >= size, f"df has shown {shown} bytes, and less after the removal"))
    release_disks(w)
