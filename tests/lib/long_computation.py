# SPDX-License-Identifier: GPL-2.0-or-later
"""usage: NAME STEPS [closes]. Ten steps a second, each of which depends on all before.

Each step prints a line, and writes it to NAME.open; with "closes" it also appends it to NAME.closed.
It stops halfway while NAME.hold exists. Each start from the beginning adds a line to NAME.starts.
"""
import hashlib
import os
import sys
import time

name, steps = sys.argv[1], int(sys.argv[2])
with open(f"{name}.starts", "a") as starts:
    print("start", file=starts)
state = b""
with open(f"{name}.open", "w") as kept_open:
    for step in range(steps):
        state = hashlib.sha256(state).digest()
        for stream in sys.stdout, kept_open:
            print(step, state.hex(), file=stream, flush=True)
        if sys.argv[3:]:
            with open(f"{name}.closed", "a") as closed:
                print(step, state.hex(), file=closed)
        time.sleep(0 if name == "twin" else 0.1)
        while step == steps // 2 and os.path.exists(f"{name}.hold"):
            time.sleep(0.1)
