#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Stands in for cfs, which is in /run/real, and multiplies its output to 100 nodes and 5,000 processes."""
import json
import os
import subprocess
import sys

command = ["/run/real/cfs", *sys.argv[1:]]


def enlarge(text):
    value = json.loads(text)
    value["nodes"] = [{**value["nodes"][0], "name": f"node{i + 1}"} for i in range(100)]
    if real := value.get("processes"):
        value["processes"] = [{**real[i % len(real)], "pid": i + 1, "node": f"node{i % 100 + 1}",
                               "command": f"task-{i:04}"} for i in range(5000)]
    else:
        value["nodes"][76]["state"] = "DOWN"
    print(json.dumps(value), flush=True)


if sys.argv[1] == "status":
    enlarge(subprocess.check_output(command))
elif sys.argv[1] == "top":
    for line in subprocess.Popen(command, stdout=subprocess.PIPE).stdout:
        enlarge(line)
else:
    os.execv(command[0], command)
