# SPDX-License-Identifier: GPL-2.0-or-later
"""cut_reads.py WRITERS-DIR READERS-DIR PID: no read(2) gets zeros from a file that is truncated while its READ waits.

PID is the daemon of the readers' mount.  It is stopped until the server has given up waiting for it, so that it has the kernel drop its
pages when it goes on, and that makes the kernel ignore where the short answers end.  There are more files than the notifier has threads."""
import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor

FILES = 40
CONTENTS = b"1" * 20


def main(writers_dir, readers_dir, daemon):
    writers = [os.open(f"{writers_dir}/{i}", os.O_WRONLY | os.O_CREAT) for i in range(FILES)]
    for fd in writers:
        os.write(fd, CONTENTS)
    readers = [os.open(f"{readers_dir}/{i}", os.O_RDONLY) for i in range(FILES)]
    with ThreadPoolExecutor(FILES) as pool:
        for fd in readers * 3:  # With the attributes that are lent now, the first request of a read(2) is READ.
            os.fstat(fd)
        os.kill(daemon, signal.SIGSTOP)
        try:
            reads = [pool.submit(os.read, fd, 100) for fd in readers]
            for fd in writers:
                os.ftruncate(fd, 0)
        finally:
            os.kill(daemon, signal.SIGCONT)
    wrong = [r.result() for r in reads if r.result() not in (b"", CONTENTS)]
    if wrong:
        sys.exit(f"{len(wrong)} of {FILES} reads got what was never written, such as {wrong[0]}")


main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
