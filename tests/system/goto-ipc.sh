#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# System V objects and POSIX message queues stay on their node.  A process that uses one is refused,
# other processes move, and a job reaches the objects of its home node only, and only while it is there.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program perl
requires_program ipcmk
trap lab_cleanup EXIT

lab up 2
on node1 tee /cluster/use.py >/dev/null <<'END'
"""use.py STATEMENT...: runs the first, says its pid, and runs one more at each SIGUSR1."""
import ctypes, os, signal, struct, sys
c = ctypes.CDLL(None, use_errno=True)
c.shmat.restype = ctypes.c_void_p
def send(queue):
    return c.msgsnd(queue, struct.pack("l8s", 1, b"text"), 8, 0)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
for nr, statement in enumerate(sys.argv[1:]):
    exec(statement)
    print(f"done {nr}" if nr else os.getpid(), flush=True)
    signal.sigwait([signal.SIGUSR1])
END

n=0
has_said() { on node1 grep -qs "$1" "/cluster/out$n"; }
begin() # COMMAND...: sets pid
{
	n=$((n + 1))
	on node1 sh -c "cd /cluster; exec setsid -f \"\$@\" </dev/null >out$n 2>&1" sh "$@"
	eventually 30 "$* runs" has_said '^[0-9]'
	pid=$(on node1 head -n 1 "/cluster/out$n")
}
use() { begin python3 use.py "$@"; }
next() { on node1 kill -USR1 "$pid"; eventually 30 "statement $1 has run" has_said "done $1"; }
is_refused() { must_fail "$1" on node1 cfs migrate "$pid" "${2:-node2}"; }
cantmove_has() { [[ $(on node1 cat "/cluster/proc/$pid/cantmove") == *"$1"* ]]; }
tidy() { on node1 sh -c "kill $pid; ipcrm --all=msg --all=sem --all=shm"; }
count() { on "$1" sh -c "tail -n +2 /proc/sysvipc/msg | $2"; }

step "each node has its own objects"
on node1 sh -c 'ipcmk -Q -S 1 -M 4096 >/dev/null; touch /dev/mqueue/node1'
must_be "node2's queues" "$(count node2 'wc -l')$(on node2 ls /dev/mqueue)" 0
on node2 sh -c 'ipcmk -Q >/dev/null; touch /dev/mqueue/node2; echo 12345 >/proc/sys/kernel/msgmax'

step "a program that makes no such calls moves beside them"
begin sh -c 'echo $$; exec sleep 1000'
must_be "what its move says" "$(on node1 cfs migrate "$pid" node2 2>&1)" ""

step "an old id that nothing gives away reaches no object of the target"
sleep 1.1	# objects are dated in seconds, and this process must be younger than they are
use pass 'print("sent", send(0), ctypes.get_errno(), "sees", os.listdir("/dev/mqueue"),
	open("/proc/sys/kernel/msgmax").read())' \
	'q = c.msgget(0, 0o600)' 'c.msgctl(q, 0, None); c.close(c.mq_open(b"/own", 66, 0o600, None))' \
	'c.mq_unlink(b"/own")' 'send(c.msgget(4711, 0o1600)); c.close(c.mq_open(b"/back", 66, 0o600, None))'
must_be "what its move says" "$(on node1 cfs migrate "$pid" node2 2>&1)" ""
next 1
must_be "the job's view" "$(on node1 grep sent "/cluster/out$n")" "sent -1 22 sees [] 12345"
must_be "messages in node2's queue" "$(count node2 "awk '{ print \$5 }'")" 0

step "what the job creates there keeps it there until it is removed"
next 2
is_refused "sysv-msg id 0 was created by the job" home
next 3
is_refused "posix-queue /own was created by the job" home
next 4
on node1 cfs migrate "$pid" home

step "back at home it has the objects of that node"
pid=$(on node1 pgrep -xn python3)
next 5
on node1 ipcrm -Q 4711
on node1 rm /dev/mqueue/back

step "its user hears of a queue with a key that ends with a job"
# shellcheck disable=SC2016
said=$(on node1 timeout 250 bash -c 'cd /cluster; mkfifo /tmp/runs
	perl -e "close STDOUT; select undef, undef, undef, .1 until -e q(go);
		msgsnd msgget(4711, 01600), pack(q(l! a*), 1, q(text)), 0" </dev/null >/tmp/runs &
	cat /tmp/runs; cfs migrate $! node2; touch go; wait' 2>&1 | cat)
[[ $said == *"System V queue 0x00001267 is removed with the job"* ]] || fail "it heard: $said"

step "a program that has got a segment, but not attached it, restarts without a word"
# shellcheck disable=SC2016
begin perl -e 'shmget 4711, 0, 0; $| = 1; print "$$\n"; select undef, undef, undef, .1 until -e "saved"'
on node1 sh -c "cfs checkpoint $pid /cluster/checkpoint; kill $pid; touch /cluster/saved"
said=$(on node2 cfs restart --force /cluster/checkpoint </dev/null 2>&1)
must_be "what the restart says" "$said" ""

step "an interpreter moves unless it has made the calls"
sleep 1.1	# as above
# shellcheck disable=SC2016
idle='$| = 1; print "$$\n"; sleep'
begin env LD_BIND_NOW=1 perl -e "$idle"
on node1 cfs migrate "$pid" node2
begin perl -e "$idle"
on node1 ipcmk -S 1 >/dev/null
on node1 cfs migrate "$pid" node2
begin perl -e "semget 0, 1, 0600; $idle"
is_refused "may be in use by process $pid"

step "a process that waits in a call"
use 'print(os.getpid(), flush=True); c.msgrcv(0, ctypes.create_string_buffer(16), 8, 0, 0)'
eventually 30 "the wait is seen" cantmove_has "sysv-msg id 0 is used by process $pid"
on node1 kill "$pid"

step "the last user of a queue, a semaphore and a segment"
use 'send(0); c.semop(0, struct.pack("Hhh", 0, 1, 0), 1)
c.shmdt(ctypes.c_void_p(c.shmat(0, None, 0)))'
for kind in msg sem shm; do is_refused "sysv-$kind id 0 is used by process $pid"; done
tidy

step "the creator of an object that is still unused"
use 'c.msgget(0, 0o600)'
is_refused "may be in use by process $pid"
tidy

step "an open POSIX queue, and a POSIX semaphore that another process has open"
use 'c.mq_open(b"/node1", 0, 0, None)'
is_refused "posix-queue fd 3 of $pid /node1: "
use 'c.sem_open(b"/both", 64, 0o600, 1)'
use 'c.sem_open(b"/both", 0)'
is_refused "shared-file map of $pid /dev/shm/sem.both is shared with"
