# SPDX-License-Identifier: GPL-2.0-or-later
# Threads read files, and processes compress them.
import os
import sys
import zlib
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path

if __name__ == "__main__":
    files = sorted(Path(os.environ["DATA"], "tree").glob("*/*"))
    with ProcessPoolExecutor(2) as processes, ThreadPoolExecutor(3) as threads:
        processes.submit(int).result()
        for step in map(int, sys.stdin):
            texts = threads.map(Path.read_bytes, files[step * 5 - 5:step * 5])
            print([len(packed) for packed in processes.map(zlib.compress, texts)])
