# SPDX-License-Identifier: GPL-2.0-or-later
"""dashboard.py DASHBOARD PROMTOOL <METRICS

Each query of a Grafana dashboard is valid, and METRICS has samples with its names and labels.
"""
import json
import re
import subprocess
import sys

labels_of = {
    name: set(re.findall(r'(\w+)="', labels))
    for name, labels in re.findall(r"^(\w+)\{(.*)\}", sys.stdin.read(), re.MULTILINE)
}
with open(sys.argv[1]) as file:
    text = file.read()
missing = set(re.findall(r"cfs_\w+", text)) - set(labels_of)
assert not missing, f"the dashboard uses {missing}, of which there is no sample"
ignored = {name for name in labels_of if re.match(r"cfs_quota_.*_limit", name) and name not in text}
assert not ignored, f"the dashboard ignores the limits {ignored}"

rules = []
for panel in json.loads(text)["panels"]:
    if panel["type"] == "stat":
        base = panel["fieldConfig"]["defaults"]["thresholds"]["steps"][0]
        assert base["color"] != "green", f"{panel['title']} is green without data"
    for target in panel["targets"]:
        query = target["expr"].replace("$__rate_interval", "1m")
        lists = re.findall(r"by \((.*?)\)", query) + re.findall(r'(\w+)="', query)
        lists += re.findall(r"{{(\w+)}}", target.get("legendFormat", ""))
        used = {label for labels in lists for label in labels.split(", ")}
        names = re.findall(r"(\w+)\{", query)
        assert names, f"{panel['title']} selects no cluster"
        for name in names:
            assert used <= labels_of[name], f"{name} lacks the labels {used - labels_of[name]}"
        rules.append({"record": f"query{len(rules)}", "expr": query})
assert rules
subprocess.run([sys.argv[2], "check", "rules", "/dev/stdin"], check=True, text=True,
               input=json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
