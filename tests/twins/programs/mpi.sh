#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
# Two ranks of Open MPI on one node.
# needs: mpirun python3-mpi4py
cat >ranks.py <<'END'
import sys, time
from mpi4py import MPI
world = MPI.COMM_WORLD
while True:
    line = sys.stdin.readline() if world.rank == 0 else None
    arrival = world.Ibarrier()
    while not arrival.Test():  # a blocking call would spin
        time.sleep(0.02)
    line = world.bcast(line)
    if not line:
        break
    total = world.reduce(int(line) ** (world.rank + 2))
    if world.rank == 0:
        print(total)
END
pace | mpirun --oversubscribe --bind-to none -n 2 python3 ranks.py
