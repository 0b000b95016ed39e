#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A process keeps the robust mutexes that it holds in a shared file, although a move ends its
# original, and a failed move its copy. They are abandoned only when the process itself dies.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 3
lab kill node2
CFS_FAULT=move_target_restored:fail=5 lab start node2
on node1 tee /cluster/mutex.py >/dev/null <<'END'
"""mutex.py hold: a child's second thread locks the mutexes. mutex.py try: prints their states."""
import ctypes, errno, mmap, os, signal, sys, threading
libc = ctypes.CDLL(None)
with open("/cluster/mutexes", "r+b") as f:
    memory = mmap.mmap(f.fileno(), 4096)
mutexes = [ctypes.byref(ctypes.c_char.from_buffer(memory, at)) for at in (0, 128)]

def hold(mutex):
    attributes = ctypes.create_string_buffer(16)
    libc.pthread_mutexattr_init(attributes)
    libc.pthread_mutexattr_setpshared(attributes, 1)
    libc.pthread_mutexattr_setrobust(attributes, 1)
    libc.pthread_mutex_init(mutex, attributes)
    assert libc.pthread_mutex_lock(mutex) == 0
    print("held", flush=True)
    while True:
        signal.pause()

if sys.argv[1] == "try":
    print(*(errno.errorcode.get(libc.pthread_mutex_trylock(m), "free") for m in mutexes), flush=True)
    os._exit(0)
ballast = os.urandom(64 << 20)  # so that a lazy move leaves memory behind
if os.fork():
    print(os.getpid(), flush=True)
    hold(mutexes[0])
threading.Thread(target=hold, args=[mutexes[1]]).start()
END
both_are_held() { [[ $(on node1 grep -o held /cluster/out | wc -l) == 2 ]]; }
has_ended() { ! on node1 pgrep -f 'mutex.py hold'; }
fails_after_restore() { [[ $(on node1 cfs migrate "$pid" node2 2>&1) == *"Input/output error"* ]]; }
has_no_job() { ! on node2 pgrep -x cfs-job; }
must_be_held() { must_be "the mutexes $1" "$(on node3 python3 /cluster/mutex.py try)" "EBUSY EBUSY"; }

on node1 sh -c 'cd /cluster; head -c 4096 /dev/zero >mutexes
	setsid -f python3 mutex.py hold </dev/null >>out 2>&1'
eventually 30 "the mutexes are locked" both_are_held
pid=$(on node1 cat /cluster/out | grep -o '[0-9]\+')

step "a move that fails kills the copy"
eventually 60 "the move fails on the target" fails_after_restore
eventually 30 "the copy has ended" has_no_job
must_be_held "after a failed move"

step "the first move leaves a stub, and later ones kill the original"
for how in node2 "--lazy home" node2 home; do
	# shellcheck disable=SC2086  # an option and the node
	eventually 60 "the move to $how" on node1 cfs migrate "$pid" $how
	must_be_held "after the move to $how"
done

step "the death of the processes abandons the mutexes"
on node1 pkill -KILL -f 'mutex.py hold'
eventually 30 "no holder is left" has_ended
must_be "the mutexes" "$(on node3 python3 /cluster/mutex.py try)" "EOWNERDEAD EOWNERDEAD"
