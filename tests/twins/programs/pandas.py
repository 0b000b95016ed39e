# SPDX-License-Identifier: GPL-2.0-or-later
# Aggregates a table in chunks.
# needs: python3-pandas
import os
import sys

import pandas

chunks = pandas.read_csv(os.environ["DATA"] + "/table.csv", names=["id", "key", "value"], chunksize=200)
for step, chunk in zip(sys.stdin, chunks):
    chunk.groupby("key").value.agg(["mean", "max"]).to_csv("summary.csv", mode="a")
    print(int(step), chunk.value.sum())
