# SPDX-License-Identifier: GPL-2.0-or-later
"""acls.py STEPS REFERENCE DIR...: random calls of several users must end as on a local filesystem.

Each call runs in REFERENCE and in one of the DIRs, which are one directory in different mounts.
Long runs through one mount let it get a write delegation.
"""
import collections
import errno
import os
import random
import struct
import sys

ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
USERS = {0: [], 5001: [6001], 5002: [6001, 6002], 5003: [], 5004: [6002, 5001]}
GROUPS = [5001, 5003, 6001, 6002]
NOBODY = 2**32 - 1
rng = random.Random(1)


def random_acl():
    def rights():
        return rng.choice([0, 4, 5, 6, 7, 7, 7, 3])
    users = [(2, rights(), u) for u in USERS if u and rng.random() < 0.3]
    groups = [(8, rights(), g) for g in GROUPS if rng.random() < 0.3]
    mask = [(16, rights(), NOBODY)] if users or groups or rng.random() < 0.2 else []
    entries = [(1, rights(), NOBODY), *users, (4, rights(), NOBODY), *groups, *mask, (32, rights(), NOBODY)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *e) for e in entries)


def state(path):
    st = os.stat(path)
    return oct(st.st_mode), st.st_uid, st.st_gid, {n: os.getxattr(path, n) for n in os.listxattr(path)}


def seen_first(path):
    """As chmod(1) and setfacl(1) do. The kernel checks ownership without renewing the attributes."""
    os.stat(path)
    return path


def random_call():
    """Returns its name, and a function of the top directory."""
    directory = "/".join(rng.choices("ab", k=rng.randint(1, 2)))
    file, other = (rng.choice(["a", "b", "a/a", "b/a", "a/b"]) + "/" + rng.choice("fg") for _ in range(2))
    either, acl, mode = rng.choice([directory, file]), random_acl(), rng.getrandbits(9) | rng.choice([0, 0o700, 0o2770])
    flags, want = rng.choice([os.O_RDONLY, os.O_WRONLY, os.O_RDWR]), rng.randint(1, 7)
    owner = rng.choice(list(USERS)), rng.choice(GROUPS)
    return rng.choice(list({
        "mkdir": lambda top: os.mkdir(f"{top}/{directory}", mode),
        "create": lambda top: os.close(os.open(f"{top}/{file}", os.O_CREAT | os.O_EXCL, mode & 0o777)),
        "open": lambda top: os.close(os.open(f"{top}/{file}", flags)),
        "access": lambda top: os.access(f"{top}/{either}", want, effective_ids=True),
        "list": lambda top: sorted(os.listdir(f"{top}/{directory}")),
        "set": lambda top: os.setxattr(seen_first(f"{top}/{either}"), ACCESS, acl),
        "set default": lambda top: os.setxattr(seen_first(f"{top}/{directory}"), DEFAULT, acl),
        "remove": lambda top: os.removexattr(seen_first(f"{top}/{either}"), ACCESS if want > 3 else DEFAULT),
        "chmod": lambda top: os.chmod(seen_first(f"{top}/{either}"), mode),
        "chown": lambda top: os.chown(seen_first(f"{top}/{either}"), *owner),
        "unlink": lambda top: os.unlink(f"{top}/{file}"),
        "rename": lambda top: os.rename(f"{top}/{file}", f"{top}/{other}"),
        "state": lambda top: state(f"{top}/{either}"),
    }.items()))


def outcome(uid, call, top):
    os.setgroups(USERS[uid])
    os.setegid(uid)
    os.seteuid(uid)
    try:
        return call(top)
    except OSError as e:
        return errno.errorcode[e.errno]
    finally:
        os.seteuid(0)


steps, reference, dirs = int(sys.argv[1]), sys.argv[2], sys.argv[3:]
seen, top = collections.Counter(), dirs[0]
for step in range(steps):
    if rng.random() < (0.5 if step % 2000 < 500 else 0.002):
        top = rng.choice(dirs)
    uid, (name, call) = rng.choice(list(USERS)), random_call()
    os.umask(rng.choice([0, 0o22, 0o77]))
    expected, got = outcome(uid, call, reference), outcome(uid, call, top)
    assert got == expected, f"step {step}: {name} by {uid} in {top} gives {got}, not {expected}"
    if uid:
        seen[name, got if isinstance(got, str) else "ok"] += 1
for name in "create", "open", "unlink", "rename", "list":
    assert seen[name, "ok"] and seen[name, "EACCES"], f"{name} was not both allowed and refused: {seen}"
