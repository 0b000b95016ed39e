# SPDX-License-Identifier: GPL-2.0-or-later
# A service with a rotating log, a timer and a temporary file.
import logging.handlers
import signal
import sys
import tempfile

logging.basicConfig(level=logging.INFO, handlers=[logging.handlers.RotatingFileHandler("log", maxBytes=100, backupCount=20)])
signal.signal(signal.SIGALRM, lambda *_: None)
signal.setitimer(signal.ITIMER_REAL, 0.1, 0.1)
with tempfile.TemporaryFile("w+", buffering=1) as spool:
    for line in sys.stdin:
        logging.info("step %d", int(line))
        spool.write(line)
    spool.seek(0)
    print(spool.read())
signal.setitimer(signal.ITIMER_REAL, 0)
