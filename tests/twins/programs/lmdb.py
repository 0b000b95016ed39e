# SPDX-License-Identifier: GPL-2.0-or-later
# Write transactions that span several steps.
# needs: python3-lmdb
import sys

import lmdb

with lmdb.open(".db") as database:
    transaction = database.begin(write=True)
    for step in map(int, sys.stdin):
        transaction.put(b"%02d" % step, b"value" * step)
        if step % 4 == 0:
            transaction.commit()
            with database.begin() as reader:
                print([len(value) for _, value in reader.cursor()])
            transaction = database.begin(write=True)
    transaction.abort()
