# SPDX-License-Identifier: GPL-2.0-or-later
# Linear algebra, with the results in a mapped file.
# needs: python3-numpy
import sys

import numpy

chance = numpy.random.default_rng(1)
results = numpy.lib.format.open_memmap("results.npy", "w+", float, (41, 80))
for step in map(int, sys.stdin):
    matrix = chance.normal(size=(80, 80))
    results[step] = numpy.linalg.eigvalsh(matrix @ matrix.T)
    print(step, results.sum())
