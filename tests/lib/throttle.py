#!/usr/bin/env python3
# SPDX-License-Identifier: GPL-2.0-or-later
"""throttle.py TID PERCENT: until this is killed, that one thread gets about so much of a processor, as on an overloaded machine."""
import ctypes
import os
import sys
import time

PTRACE_CONT, PTRACE_SEIZE, PTRACE_INTERRUPT, WALL = 7, 0x4206, 0x4207, 0x40000000
libc = ctypes.CDLL(None, use_errno=True)
tid, share = int(sys.argv[1]), float(sys.argv[2]) / 100


def ptrace(request, signal=0):
    if libc.ptrace(request, tid, None, ctypes.c_long(signal)):
        sys.exit(f"throttle.py: thread {tid}: {os.strerror(ctypes.get_errno())}")


def used():
    with open(f"/proc/{tid}/task/{tid}/schedstat") as f:
        return int(f.read().split()[0]) / 1e9


def go_on(status):
    """A signal that the thread was about to take is handed on; a stop of our own has an event in the upper bits."""
    ptrace(PTRACE_CONT, 0 if status >> 16 else os.WSTOPSIG(status))


ptrace(PTRACE_SEIZE)
paid = used()
while True:
    time.sleep(0.001)
    if used() - paid < 0.001:
        stopped, status = os.waitpid(tid, WALL | os.WNOHANG)
        if stopped:
            go_on(status)
        continue
    ptrace(PTRACE_INTERRUPT)
    status = os.waitpid(tid, WALL)[1]
    now = used()
    time.sleep(min((now - paid) * (1 - share) / share, 0.2))
    paid = now
    go_on(status)
