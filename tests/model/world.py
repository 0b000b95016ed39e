# SPDX-License-Identifier: GPL-2.0-or-later
"""What a step works with, and the table of the kinds of steps."""
import random
from dataclasses import dataclass

from lab import Lab, note, require
from model import Model

KINDS = {}


class NotNow(Exception):
    """The step does not fit the model's state. A step raises this before it changes anything."""


@dataclass
class Kind:
    run: object
    weight: float
    moves_data: bool  # so the survival check follows at once
    in_outage: bool  # it also runs while nodes are dead


def step(weight, moves_data=False, in_outage=False):
    def register(function):
        KINDS[function.__name__.replace("_", "-")] = Kind(function, weight, moves_data, in_outage)
        return function
    return register


def needs(condition):
    if not condition:
        raise NotNow


class World:
    def __init__(self, nodes):
        self.lab = Lab(nodes)
        self.model = Model(self.lab.nodes)
        self.random = random.Random()
        self.subject = self.model.root  # the filesystem that a step has picked last

    def pick(self, choices):
        choices = list(choices)
        needs(choices)
        return self.random.choice(choices)

    def chance(self, probability):
        return self.random.random() < probability

    def available(self):
        """The filesystems that must work without the nodes that are down."""
        return [fs for fs in self.model.filesystems if fs.copies > len(self.lab.down)]

    def pick_fs(self, fits=bool, root=True):
        self.subject = self.pick(fs for fs in self.available() if fits(fs) and (root or fs.junction))
        return self.subject

    def send(self, fs, operations, error=None):
        """Runs file operations in the cluster only."""
        note(f"{self.lab.here()}: in {fs.path()}: " + "; ".join(" ".join(map(str, op)) for op in operations))
        got = self.lab.agent("change", fs.path(), operations, bool(self.lab.down))
        require(got == error, f"the file operations gave {got or 'no error'}, expected {error or 'none'}")

    def change(self, fs, operations):
        """Runs file operations in the model and the cluster. A generator sees the effect of each."""
        done = []
        for operation in operations:
            getattr(fs.tree, operation[0])(*operation[1:])
            if operation[0] == "rmdir":
                fs.quota_trees.pop(operation[1], None)
            done.append(operation)
        self.send(fs, done)
