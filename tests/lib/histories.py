# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives many files a random history, in phases, and compares a tree with its twin.

usage: histories.py change PHASE DIRECTORY...    the same changes in each directory
       histories.py compare TWIN DIRECTORY       exits with 1 if something of TWIN is missing or differs
       histories.py prune TWIN DIRECTORY         removes the files that TWIN does not have
"""

import os
import random
import stat
import sys

FILES, DIRECTORIES = 300, 10


def write(path, data, offset=0, flags=0):
    fd = os.open(path, os.O_WRONLY | os.O_CREAT | flags, 0o644)
    os.pwrite(fd, data, offset)
    os.close(fd)


def contents(rng):
    return rng.randbytes(rng.choice((100, 3000, 3000, 20000)))


def overwrite(rng, path):
    write(path, rng.randbytes(50), rng.randrange(os.path.getsize(path) + 1))


def append(rng, path):
    write(path, contents(rng), os.path.getsize(path))


def rewrite(rng, path):
    write(path, contents(rng), flags=os.O_TRUNC)


def replace(rng, path):
    write(path + ".new", contents(rng))
    os.rename(path + ".new", path)


def rotate(rng, path):
    os.rename(path, path + ".old")
    write(path, contents(rng))


def change_mode(rng, path):
    os.chmod(path, 0o600 | rng.randrange(0o100))


def set_attribute(rng, path):
    os.setxattr(path, "user." + rng.choice("ab"), rng.randbytes(8))


def add_link(rng, path):
    os.link(path, f"{path}.{rng.random()}")


def add_symlink(rng, path):
    os.symlink(str(rng.random()), f"{path}.{rng.random()}")


def remove(_, path):
    os.unlink(path)


def leave(_rng, _path):
    pass


CHANGES = (overwrite, append, rewrite, replace, rotate, change_mode, set_attribute, add_link,
           add_symlink, remove, leave)


def history_step(number, phase):
    rng = random.Random(number * 100 + phase)
    return rng, rng.choice(CHANGES)


def change(phase, top):
    for number in range(FILES):
        rng, step = history_step(number, phase)
        path = f"{top}/{number % DIRECTORIES}/{number}"
        os.makedirs(os.path.dirname(path), exist_ok=True)
        if os.path.exists(path):
            step(rng, path)
        else:
            write(path, contents(rng))


def describe(path):
    try:
        mode = os.lstat(path).st_mode
        if stat.S_ISLNK(mode):
            return {"target": os.readlink(path)}
        with open(path, "rb") as f:
            return {"contents": f.read(), "mode": mode,
                    "attributes": {k: os.getxattr(path, k) for k in os.listxattr(path)}}
    except OSError as e:
        return {"error": e.strerror}


def compare(twin, top):
    wrong = total = 0
    for directory, _, names in os.walk(twin):
        for name in names:
            path = os.path.join(directory, name)
            expected, got = describe(path), describe(top + path[len(twin):])
            total += 1
            if got == expected:
                continue
            wrong += 1
            history = [history_step(int(name.split(".")[0]), p)[1].__name__ for p in (2, 3, 4)]
            print(name, *history, got.get("error") or [k for k in got if got[k] != expected.get(k)])
    print(f"{wrong} of {total} files differ in {top}")
    return 1 if wrong or not total else 0


def prune(twin, top):
    for directory, _, names in os.walk(top):
        for name in names:
            path = os.path.join(directory, name)
            if not os.path.lexists(twin + path[len(top):]):
                os.unlink(path)


if __name__ == "__main__":
    if sys.argv[1] == "compare":
        sys.exit(compare(*sys.argv[2:]))
    elif sys.argv[1] == "prune":
        prune(*sys.argv[2:])
    else:
        for place in sys.argv[3:]:
            change(int(sys.argv[2]), place)
