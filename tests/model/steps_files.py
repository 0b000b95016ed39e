# SPDX-License-Identifier: GPL-2.0-or-later
"""Steps that change files and quotas."""
import os
import stat

import rules
from agent import MIB
from lab import eventually
from model import BLOCK, USERS, parent
from world import needs, step

MAX_PATHS = 14
MAX_LARGE_FILES = 3


def is_writable(fs):
    return not fs.base


def new_path(w, fs, prefix):
    return os.path.join(w.pick(["", *fs.tree.paths(stat.S_ISDIR)]), w.model.new_name(prefix))


def new_file(w, fs, size):
    path = new_path(w, fs, "f")
    yield "create", path, w.pick(USERS)
    yield "write", path, 0, size, w.random.getrandbits(16)


def new_large_file(w, fs):
    return new_file(w, fs, w.random.randint(3 * MIB // 2, 5 * MIB))


def removal(fs, paths):
    return [("rmdir" if stat.S_ISDIR(fs.tree.inodes[p].mode) else "unlink", p) for p in sorted(paths, reverse=True)]


def renaming(w, fs):
    old = w.pick(fs.tree.paths())
    regular = fs.tree.paths(stat.S_ISREG)
    new = w.pick(regular) if old in regular and w.chance(0.2) else new_path(w, fs, "r")
    if f"{new}/".startswith(f"{old}/") or new in fs.tree.names(old) or fs.quota_tree(old) != fs.quota_tree(new):
        new = os.path.join(os.path.dirname(old), w.model.new_name("r"))
    if old not in fs.quota_trees:
        yield "rename", old, new


def random_operation(w, fs):
    large = fs.tree.large_files()
    if len(fs.tree.paths()) > MAX_PATHS:
        return removal(fs, fs.tree.subtree(w.pick(fs.tree.paths())))
    if len(large) > MAX_LARGE_FILES:
        return removal(fs, [w.pick(large)])
    if not large:
        return new_large_file(w, fs)
    file = w.pick(large + fs.tree.paths(stat.S_ISREG))
    offset = w.random.randint(0, len(fs.tree.inodes[file].data) + 3 * BLOCK)
    match w.pick("small large write write write truncate copy chmod mkdir symlink link link rename rename remove".split()):
        case "small":
            return new_file(w, fs, w.pick([1, 300, BLOCK, 70000]))
        case "large":
            return new_large_file(w, fs)
        case "write":
            return [("write", file, offset, w.pick([1, 5000, 200000, MIB]), w.random.getrandbits(16))]
        case "truncate":
            return [("truncate", file, offset)]
        case "copy":
            path = new_path(w, fs, "c")
            return [("create", path, w.pick(USERS)), ("copy", file, path)]
        case "chmod":
            return [("chmod", file, w.pick([0o600, 0o640, 0o755]))]
        case "mkdir":
            return [("mkdir", new_path(w, fs, "d"))]
        case "symlink":
            return [("symlink", os.path.basename(file), new_path(w, fs, "l"))]
        case "link":
            path = new_path(w, fs, "h")
            return [("link", file, path)] if fs.quota_tree(path) == fs.quota_tree(file) else []
        case "rename":
            return renaming(w, fs)
        case "remove":
            return removal(fs, fs.tree.subtree(w.pick(fs.tree.paths())))


def change_files(w, fs):
    w.change(fs, (operation for _ in range(w.random.randint(3, 10)) for operation in random_operation(w, fs)))


@step(24, in_outage=True)
def files(w):
    fs = w.pick_fs()
    if is_writable(fs):
        change_files(w, fs)
    else:
        w.send(fs, [("mkdir", "refused")], "EROFS")


@step(2, in_outage=True)
def files_clear(w):
    fs = w.pick_fs(lambda fs: is_writable(fs) and fs.tree.paths(), root=False)
    w.change(fs, removal(fs, fs.tree.paths()))


def check_limit(w, fs, directory, user):
    """The quota has room for exactly 16 blocks."""
    path = os.path.join(directory, w.model.new_name("q"))
    w.change(fs, [("create", path, user), ("write", path, 0, 16 * BLOCK, 0)])
    w.send(fs, [("write", path, 16 * BLOCK, 1, 0)], "EDQUOT")


@step(3)
def quota_report(w):
    """A step of its own, because a file that a dead node has removed can count for another 30 s."""
    for fs in w.model.filesystems:
        eventually(lambda: rules.check_quotas(w, fs))


@step(3)
def quota_tree(w):
    fs = w.pick_fs(is_writable)
    top = w.pick([p for p in fs.tree.paths(stat.S_ISDIR) if parent(p) == "."] or [w.model.new_name("d")])
    inside = fs.tree.subtree(top)
    needs(all(name in inside for path in inside for name in fs.tree.names(path)))
    subject = f"--tree {fs.path()}/{top}"
    if top not in fs.tree.inodes:
        w.change(fs, [("mkdir", top)])
    if top in fs.quota_trees and w.chance(0.5):
        w.lab.cfs(f"quota remove {subject}")
        del fs.quota_trees[top]
        return
    least, most = fs.tree.usage(fs.tree.subtree(top))
    if least == most:
        w.lab.cfs(f"quota set {subject} {most + 16 * BLOCK}")
        fs.quota_trees[top] = most + 16 * BLOCK
        eventually(lambda: rules.check_quotas(w, fs))
        check_limit(w, fs, top, 0)
    fs.quota_trees[top] = w.random.randint(100, 200) * MIB
    w.lab.cfs(f"quota set {subject} {fs.quota_trees[top]}")


@step(2)
def quota_user(w):
    fs, user = w.pick_fs(is_writable), w.pick(USERS)
    scope, counted = w.pick([(f"--fs {fs.name}", [fs]), ("--cluster", w.model.filesystems)])
    used = eventually(lambda: sum(rules.user_usage(w, each, user) for each in counted))
    w.lab.cfs(f"quota set {scope} --user {user} {used + 16 * BLOCK}")
    check_limit(w, fs, "", user)
    w.lab.cfs(f"quota remove {scope} --user {user}")
    w.lab.cfs(f"quota check --fs {fs.name}")
