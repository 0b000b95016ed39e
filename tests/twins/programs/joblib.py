# SPDX-License-Identifier: GPL-2.0-or-later
# Workers that map a large argument, and a cache on disk.
# needs: python3-joblib python3-numpy
import sys

import joblib
import numpy


class PatientBackend(joblib.parallel.LokyBackend):
    """By default an idle worker ends with a warning after five minutes of the wall clock. A saved job can wait longer."""

    def configure(self, *args, **options):
        return super().configure(*args, **options | {"idle_worker_timeout": 86400})


def strided_sum(array, stride):
    return int(array[::stride].sum())


numbers = numpy.arange(200000)
cached = joblib.Memory(".cache", verbose=0).cache(strided_sum)
with joblib.Parallel(n_jobs=2, backend=PatientBackend()) as parallel:
    for step in map(int, sys.stdin):
        print(parallel(joblib.delayed(strided_sum)(numbers, step + i) for i in range(2)), cached(numbers[:99], step % 7 + 1))
