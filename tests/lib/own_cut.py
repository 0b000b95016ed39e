# SPDX-License-Identifier: GPL-2.0-or-later
"""own_cut.py DIR OTHERS-DIR PID THIRD-DIR: no read(2) gets zeros from a file that a program of the same node is just truncating.

PID is the daemon of the other mount, which has the file open.  It is stopped, so the server carries the truncation out and holds its
answer back.  Meanwhile the kernel takes no size of the file, and a third mount may want the readers' pages dropped."""
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

CONTENTS = b"1" * 20


def read_while_cut(case, here, others, daemon, third):
    path, others_path = f"{here}/{case}", f"{others}/{case}"
    os.open(others_path, os.O_WRONLY | os.O_CREAT)
    # Appending leaves no page here. It takes the other mount's tokens, so the truncation need not wait for it beforehand.
    with open(path, "ab") as f:
        f.write(CONTENTS)
    early = None if case == "opened late" else os.open(path, os.O_RDONLY)
    os.kill(daemon, signal.SIGSTOP)
    with ThreadPoolExecutor(2) as pool:
        try:
            cut = pool.submit(os.truncate, path, 0)
            time.sleep(0.1)
            if case == "revoked":
                pool.submit(lambda: time.sleep(0.1) or os.truncate(f"{third}/{case}", 0))
            read = os.read(early or os.open(path, os.O_RDONLY), 100)
        finally:
            os.kill(daemon, signal.SIGCONT)
    cut.result()
    if read not in (b"", CONTENTS):
        sys.exit(f"{case}: a read got what was never written: {read}")


for name in "opened early", "opened late", "revoked":
    read_while_cut(name, sys.argv[1], sys.argv[2], int(sys.argv[3]), sys.argv[4])
