# SPDX-License-Identifier: GPL-2.0-or-later
# A local cluster with a scheduler and a worker process.
# needs: python3-distributed
import logging
import sys

from distributed import Client

if __name__ == "__main__":
    # Its warnings are about slowness.
    with Client(n_workers=1, threads_per_worker=2, dashboard_address=None, silence_logs=logging.CRITICAL) as client:
        for step in map(int, sys.stdin):
            print(client.submit(sum, client.map(pow, range(3), [step] * 3)).result())
