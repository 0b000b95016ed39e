#!/usr/bin/python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""Stands in for cfs, which is in /run/real, and multiplies its output to 100 nodes, 300 disks,
1,000 jobs and 5,000 processes."""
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
        value["disks"] = [{**value["disks"][0], "node": f"node{i // 3 + 1}", "dir": f"/mnt/disk{i % 3 + 1}"}
                          for i in range(300)]
        value["disks"][124].update(state="failed", error="it hangs")
        value["problems"] = [{"severity": "degraded", "kind": "tier", "text": "a problem of an older node",
                              "remedy": "It has no id, cause or since."}]
    print(json.dumps(value), flush=True)


def enlarge_jobs(text):
    value = json.loads(text)
    value["jobs"] = [{**value["jobs"][0], "name": f"job-{i:04}", "down": False} for i in range(1000)]
    value["jobs"][777].update(down=True, running=1, count=2)
    print(json.dumps(value))


if sys.argv[1] == "status":
    enlarge(subprocess.check_output(command))
elif sys.argv[1:3] == ["job", "list"]:
    enlarge_jobs(subprocess.check_output(command))
elif sys.argv[1] == "top":
    for line in subprocess.Popen(command, stdout=subprocess.PIPE).stdout:
        enlarge(line)
else:
    os.execv(command[0], command)
