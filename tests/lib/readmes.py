# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares each folder's README.md with the files:  readmes.py [--update] <LIST-OF-FILES

- Each name in a table's column of files or folders must exist.
- A row with the columns "folder" and "files" must list all files of that folder.
- A row with a folder in the column "files" must name all files of that folder in its text.
- The README must name all files and folders beside it. If it only says where to "start at",
  the folders are enough.

A name without a suffix also stands for its .c, .cc and .h files, and * matches any text.
"""
import collections
import fnmatch
import pathlib
import re
import sys

NAME_COLUMNS = {"file", "files", "name", "place", "start at"}
UNLISTED = ["README.md", "Makemodule.am", "*~", "*.orig", "*.rej"]


def names_in(text):
    return re.findall(r"`([^`\s]+)[^`\n]*`", text)


def is_named(entry, names):
    return any(fnmatch.fnmatchcase(entry, name + suffix)
               for name in names for suffix in ("", ".c", ".cc", ".h"))


def read_tree(paths):
    """Maps each folder to its entries. The name of a subfolder ends in a slash."""
    tree = collections.defaultdict(set)
    for path in map(pathlib.Path, paths):
        tree[path.parent].add(path.name)
        for folder in path.parents[:-1]:
            tree[folder.parent].add(folder.name + "/")
    return dict(tree)


def exists(tree, folder, name):
    path = folder / name
    return path in tree or any(is_named(entry, [path.name]) for entry in tree.get(path.parent, ()))


def unnamed(entries, names):
    """Returns the names to add, with one name for a .c file and its header."""
    left = {entry for entry in entries if not is_named(entry, names + UNLISTED)}
    modules = {entry[:-2] for entry in left if entry.endswith(".c") and entry[:-1] + "h" in left}
    return sorted(modules | {entry for entry in left if not is_named(entry, modules)})


def table_rows(lines):
    """Yields the index of each row, and its cells by their headings."""
    headings = None
    for index, line in enumerate(lines):
        cells = [cell.strip() for cell in line.strip("|").split("|")]
        if not line.startswith("|"):
            headings = None
        elif headings is None:
            headings = cells
        elif "`" in line:
            yield index, dict(zip(headings, cells))


def folder_of(row, top):
    """A README calls its own folder by its name, and the others by their relative paths."""
    names = names_in(row.get("folder", ""))
    return top / names[0] if names and names[0] != top.name + "/" else top


def check_readme(tree, top, update):
    page = top / "README.md"
    text = page.read_text(encoding="utf-8")
    lines = text.split("\n")
    entries = tree[top]
    for index, row in table_rows(lines):
        where = f"{page}:{index + 1}"
        folder = folder_of(row, top)
        if folder not in tree:
            yield f"{where}: {folder}/ does not exist; remove its row"
            continue
        names = [name for column in row if column in NAME_COLUMNS for name in names_in(row[column])]
        stale = [name for name in names if not exists(tree, folder, name)]
        if "folder" in row and folder == top:
            entries = {entry for entry in entries if entry.endswith("/")}
        if "folder" in row and "files" in row:
            files = [entry for entry in tree[folder] if not entry.endswith("/")]
            missing = unnamed(files, names)
            if update and (stale or missing):
                row["files"] = " ".join(f"`{name}`" for name in names + missing if name not in stale)
                lines[index] = "| " + " | ".join(row.values()) + " |"
                continue
            for name in missing:
                yield f"{where}: {folder / name} is not listed; run tests/lint/readmes.sh --update"
        elif row.get("files", "").endswith("/`") and not stale:
            subfolder = folder / names[0]
            for name in unnamed(tree[subfolder], names_in(lines[index])):
                yield f"{where}: {subfolder / name} is not named; say what it is for"
        for name in stale:
            yield f"{where}: {folder / name} does not exist; correct or remove the name"
    first_components = [re.sub(r"/.*", "/", name) for name in names_in(text)]
    for name in unnamed(entries, first_components):
        yield f"{page}: {top / name} is not named; say what it is for"
    if "\n".join(lines) != text:
        page.write_text("\n".join(lines), encoding="utf-8")


def main():
    if sys.argv[1:] not in ([], ["--update"]):
        sys.exit(__doc__)
    tree = read_tree(sys.stdin.read().splitlines())
    folders = sorted(folder for folder in tree if folder.name and "README.md" in tree[folder])
    problems = [problem for folder in folders
                for problem in check_readme(tree, folder, update="--update" in sys.argv)]
    print(*problems, f"checked {len(folders)} files", sep="\n")
    return 1 if problems or not folders else 0


if __name__ == "__main__":
    sys.exit(main())
