# SPDX-License-Identifier: GPL-2.0-or-later
# A Jupyter kernel moves, and its client stays.
# needs: python3-ipykernel python3-jupyter_client
import os
import subprocess
import sys
from pathlib import Path

from jupyter_client.manager import start_new_kernel

os.environ["PYDEVD_DISABLE_FILE_VALIDATION"] = "1"  # its warning has a time
manager, client = start_new_kernel(startup_timeout=600, stderr=subprocess.DEVNULL)
Path(os.environ["TWIN_GATE"], "pid").write_text(str(manager.provisioner.pid))
client.execute_interactive("total = 0")
for step in map(int, sys.stdin):
    client.execute_interactive(f"total += {step} ** 2; print(total)")
client.stop_channels()
manager.shutdown_kernel()
del client, manager  # at exit their destructors would fail
