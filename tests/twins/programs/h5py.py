# SPDX-License-Identifier: GPL-2.0-or-later
# Extends a data set in a file that HDF5 keeps locked.
# needs: python3-h5py
import sys

import h5py

with h5py.File(".results.h5", "w") as file:
    rows = file.create_dataset("rows", (0, 500), "i8", maxshape=(None, 500), compression="gzip")
    for step in map(int, sys.stdin):
        rows.resize(step, axis=0)
        rows[-1] = range(step, step + 500)
        if step % 3 == 0:
            file.flush()
with h5py.File(".results.h5") as file:
    print(file["rows"][:].sum(axis=1))
