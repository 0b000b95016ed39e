# SPDX-License-Identifier: GPL-2.0-or-later
"""What the cluster must contain. This file never asks the cluster."""
import itertools
import os
import stat
import zlib
from dataclasses import dataclass, field, replace

from agent import MIB, content

BLOCK = 4096
USERS = (1001, 1002)
serial = itertools.count().__next__


@dataclass(frozen=True)
class Inode:
    mode: int
    owner: int = 0
    data: bytes = b""
    id: int = field(default_factory=serial)
    version: int = 0  # changes with the ctime

    def summary(self):
        """What agent.walk() must find."""
        sums = [zlib.crc32(self.data[i:i + MIB]) for i in range(0, len(self.data), MIB)]
        return [stat.filemode(self.mode), self.owner, *sums]


def parent(path):
    return os.path.dirname(path) or "."


class Tree:
    """The files of a filesystem or a snapshot. It has a method for each of agent.OPERATIONS."""

    def __init__(self, inodes=None, lineage=None):
        self.inodes = dict(inodes or {".": Inode(stat.S_IFDIR | 0o755)})
        # A rollback or receive can give files new inodes, so it starts a new lineage.
        self.lineage = lineage or object()

    def snapshot(self):
        return Tree(self.inodes, self.lineage)

    def restored(self):
        return Tree(self.inodes)

    def paths(self, is_kind=bool):
        return sorted(p for p, inode in self.inodes.items() if p != "." and is_kind(inode.mode))

    def large_files(self):
        return [p for p in self.paths() if len(self.inodes[p].data) > MIB]

    def subtree(self, top):
        return [p for p in self.paths() if f"{p}/".startswith(f"{top}/")]

    def names(self, path):
        """All paths of that file."""
        return [p for p, inode in self.inodes.items() if inode.id == self.inodes[path].id]

    def distinct(self, paths):
        return list({self.inodes[p].id: self.inodes[p] for p in paths}.values())

    def usage(self, paths):
        """The least and the most bytes that a quota may charge. They differ only by holes."""
        files = [inode.data for inode in self.distinct(paths) if stat.S_ISREG(inode.mode)]
        blocks = [any(data[i:i + BLOCK]) for data in files for i in range(0, len(data), BLOCK)]
        return sum(blocks) * BLOCK, len(blocks) * BLOCK

    def update(self, path, **fields):
        inode = replace(self.inodes[path], version=serial(), **fields)
        self.inodes.update(dict.fromkeys(self.names(path), inode))

    def add(self, path, inode):
        self.inodes[path] = inode
        self.update(parent(path))

    def create(self, path, owner):
        self.add(path, Inode(stat.S_IFREG | 0o644, owner))

    def mkdir(self, path):
        self.add(path, Inode(stat.S_IFDIR | 0o755))

    def symlink(self, target, path):
        self.add(path, Inode(stat.S_IFLNK | 0o777, data=target.encode()))

    def link(self, old, new):
        self.add(new, self.inodes[old])
        self.update(new)

    def write(self, path, offset, size, seed):
        old = self.inodes[path].data
        self.update(path, data=old[:offset].ljust(offset, b"\0") + content(seed, size) + old[offset + size:])

    def copy(self, source, path):
        self.update(path, data=self.inodes[source].data)

    def truncate(self, path, size):
        self.update(path, data=self.inodes[path].data[:size].ljust(size, b"\0"))

    def chmod(self, path, mode):
        self.update(path, mode=stat.S_IFMT(self.inodes[path].mode) | mode)

    def rename(self, old, new):
        if new in self.inodes:
            self.update(new)
        for path in self.subtree(old):
            self.inodes[new + path[len(old):]] = self.inodes.pop(path)
        for path in new, parent(new), parent(old):
            self.update(path)

    def unlink(self, path):
        self.update(path)
        del self.inodes[path]
        self.update(parent(path))

    rmdir = unlink

    def entry(self, path):
        return self.inodes[parent(path)].id, os.path.basename(path)

    def entries(self, directory):
        return {(self.entry(p), self.inodes[p].id) for p in self.paths() if parent(p) == directory}


def diff(old, new):
    """For trees of one lineage: the (change, path, from) that diff must print, and those that it may."""
    lost = {(old.entry(path), inode.id): path for path, inode in old.inodes.items()}
    before = {inode.id: path for path, inode in old.inodes.items()}
    required, optional = set(), set()
    for path, inode in new.inodes.items():
        is_kept = lost.pop((new.entry(path), inode.id), None)
        was = before.get(inode.id)
        if not is_kept and (was is None or has_links(old, new, inode.id)):
            required.add(("added", path, None))
            if was:
                optional.add(("modified", path, None))
            continue
        if not is_kept:
            required.add(("renamed", path, lost.pop((old.entry(was), inode.id))))
        if old.inodes[was].summary() != inode.summary() or old.entries(was) != new.entries(path):
            required.add(("modified", path, None))
        elif old.inodes[was].version != inode.version:
            optional.add(("modified", path, None))
    return required | {("removed", path, None) for path in lost.values()}, optional


def has_links(old, new, id):
    return any([inode.id for inode in tree.inodes.values()].count(id) > 1 for tree in (old, new))


def split_renames(old, new, changes):
    """Among the names of one file, any lost one may count as renamed to any new one. diff() has neither."""
    for change, path, was in changes:
        if change == "renamed" and old.inodes[was].id == new.inodes[path].id and has_links(old, new, new.inodes[path].id):
            yield from (("removed", was, None), ("added", path, None))
        else:
            yield change, path, was


@dataclass
class Snapshot:
    tree: Tree
    held: bool = False
    scheduled: bool = False


@dataclass(eq=False)
class Filesystem:
    name: str
    junction: str  # below the mount point
    copies: int
    tree: Tree = field(default_factory=Tree)
    snapshots: dict = field(default_factory=dict)  # by name, the oldest first
    quota_trees: dict = field(default_factory=dict)  # the limits of directories at the top
    base: str = None  # the snapshot that it has received last, while it is read-only
    source: object = None  # the filesystem that has sent it
    settings: dict = field(default_factory=dict)  # fields of cfs fs show --json
    was_packed: bool = False

    @property
    def is_coded(self):
        return self.settings.get("code", "off") != "off"

    def path(self, snapshot=None, mount="/cluster"):
        return mount + self.junction + (f"/.snapshots/{snapshot}" if snapshot else "")

    def trees(self):
        return {None: self.tree} | {name: snapshot.tree for name, snapshot in self.snapshots.items()}

    def quota_tree(self, path):
        top = path.split("/")[0]
        return top if top in self.quota_trees else None


class Model:
    def __init__(self, nodes):
        # With more replicas, the failures that they must survive would end the quorum.
        self.max_copies = (len(nodes) + 1) // 2
        self.voters = 2 * self.max_copies - 1
        self.root = Filesystem("root", "", self.max_copies)
        self.filesystems = [self.root]
        self.tiers = {}  # by name: whether it has always had the default grace time
        self.disks = {node: [] for node in nodes}
        self.racks = {}
        self.has_classes = False
        self.drained = None  # the node, and the command that has emptied it
        self.names = itertools.count(1)

    def new_name(self, prefix):
        return f"{prefix}{next(self.names)}"

    def storage(self, node):
        return ["/var/lib/cfs", *self.disks[node]]

    def storing_nodes(self):
        return [node for node in self.disks if not self.drained or node != self.drained[0]]
