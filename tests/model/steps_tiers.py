# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps of cfs tier."""
import functools

from lab import eventually, require
from steps_files import is_writable, new_large_file
from steps_filesystems import set_settings
from world import needs, step


@functools.cache
def s3_endpoint(lab):
    """Starts the server at the first call."""
    return lab.s3('minio_start >&2; printf %s "$MINIO_URL"')


def tier_bytes(w, tier):
    return w.lab.query(f"tier show {tier}")["bytes"]


def objects(w, tier):
    """The keys in the tier's folder that hold file data."""
    folder = w.lab.query(f"tier show {tier}")["url"].split("/", 3)[3]
    prefix, names = folder.replace("/", "%2F"), ["0"]
    while page := w.lab.s3(f"minio_list 'list-type=2&prefix={prefix}&start-after={prefix}{names[-1]}'").split():
        names += page
    return [folder + name for name in names[1:] if not name.startswith("00000000-")]


def cool(w, fs, tier):
    """Writes a large file, and waits until data has moved into the tier."""
    before = set(objects(w, tier))
    set_settings(w, fs, ["spread=on", "spread-after=1s"])
    set_settings(w, fs, [f"tier={tier}"])
    set_settings(w, fs, ["cold-after=1s"])
    fs.settings.update(spread="on", spread_after_seconds=1)
    w.change(fs, new_large_file(w, fs))
    eventually(lambda: require(tier_bytes(w, tier) and set(objects(w, tier)) - before, f"nothing moves into {tier}"))
    if w.chance(0.7):
        set_settings(w, fs, ["cold-after=30d"])


@step(3)
def tier_add(w):
    needs(len(w.model.tiers) < w.pick([1, 1, 2]))
    name = w.model.new_name("tier")
    w.lab.cfs(f"tier add {name} s3://archive/model --endpoint {s3_endpoint(w.lab)} {w.pick(['', '--default'])}",
              stdin=w.lab.s3("s3_keys first"))
    w.model.tiers[name] = True


@step(5)
def tier_cool(w):
    cool(w, w.pick_fs(is_writable), w.pick(w.model.tiers))


@step(1, moves_data=True)
def tier_switch(w):
    tier, fs = w.pick(w.model.tiers), w.pick_fs()
    set_settings(w, fs, ["ack=node", *w.pick([["tier=none"], [f"tier={tier}", "cold-after=2s"]])])
    fs.settings["ack"] = "node"


@step(0.5)
def tier_keys(w):
    w.lab.cfs(f"tier set {w.pick(w.model.tiers)} --credentials -", stdin=w.lab.s3("s3_keys first"))


@step(1)
def tier_grace(w):
    tier = w.pick(w.model.tiers)
    w.lab.cfs(f"tier set {tier} --grace {w.pick(['0', '0', '20s'])}")
    w.model.tiers[tier] = False


@step(1, moves_data=True)
def tier_remove(w):
    tier = w.pick(w.model.tiers)
    w.lab.cfs(f"tier remove {tier}")
    del w.model.tiers[tier]
