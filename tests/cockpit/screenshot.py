# SPDX-License-Identifier: GPL-2.0-or-later
"""Takes the picture for the manual, of a lab with some work."""
import time

from browser import Browser, labelled
from nodes import detach, on

WORK = """#!/usr/bin/python3
import os, time
memory = b'x' * ({mib} << 20)
for _ in range(600):
    end = time.process_time() + {busy_s}
    while time.process_time() < end: pass
    with open('/cluster/home/bob/log', 'wb') as log: log.write(os.urandom(4 << 20)); log.flush(); os.fsync(log)
    time.sleep(0.5)
"""

with Browser() as page:
    page.resize(1440, 1490)
    page.log_in("ada")
    page.become_administrator()
    for node, name, mib, busy_s in [("node1", "analyze", 90, 0.01), ("node2", "simulate", 400, 0.15),
                                    ("node3", "render", 250, 0.1), ("node1", "simulate", 400, 0.2)]:
        program = f"/cluster/home/bob/{name}"
        on(node, "sh", "-c", 'echo "$1" >$0 && chmod 755 $0', program, WORK.format(mib=mib, busy_s=busy_s))
        detach(node, "bob", program, f"part{node[-1]}")
        time.sleep(16)
    page.sees(labelled("Health"), "healthy")
    page.picture("cockpit")
