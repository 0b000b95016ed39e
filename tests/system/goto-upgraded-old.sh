#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node of 19acdda takes no copies of libraries, no segments and no affinity: those moves are refused
# by name. Checkpoints of either version restart on the other.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
requires_lab
requires_program python3
out=$(mktemp -d -p /var/tmp)	# every node sees it
trap 'rm -rf "$out"' EXIT
stage_release 19acdda "$out/old"
trap 'remove_after_lab "$out"' EXIT

n=0
# Sets pid to the cluster pid of a new program, which appends its node's name to $log at SIGUSR1.
begin() # NODE STATEMENT [PREFIX...]
{
	log=/cluster/log$((++n))
	on "$1" sh -c 'cd /cluster; exec setsid -f "$@" </dev/null >/dev/null 2>&1' sh "${@:3}" python3 -c "
import ctypes, os, signal
$2
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
line = os.getpid()
while True:
    with open('$log', 'a') as log:
        print(line, file=log)
    signal.sigwait([signal.SIGUSR1])
    line = os.uname().nodename"
	eventually 30 "it runs" on "$1" test -s "$log"
	pid=$((${1#node} * 4194304 + $(on "$1" cat "$log")))
}
is_waiting() { on "$1" sh -c 'grep -qs "^TracerPid:.0$" "/proc/$(pgrep -xn python3)/status"'; }
has_answered() { [[ $(on node1 tail -n 1 "$log") == "$1" ]]; }
is_gone() { ! on "$1" pgrep -x python3 >/dev/null; }
end_on() { on "$1" pkill -x python3; eventually 30 "it has ended" is_gone "$1"; }
restarts() # ASKED-NODE TARGET CHECKPOINT
{
	on node1 truncate -s 0 "$log"
	on "$1" sh -c "cd /cluster; exec setsid -f cfs restart --force --node $2 $3 </dev/null >/dev/null 2>&1"
	eventually 60 "$3 has restarted on $2" is_waiting "$2"
	on "$2" pkill -USR1 -xn python3
	eventually 30 "it answers" has_answered "$2"
	end_on "$2"
}

lab up 2 --level 7 --no-start
install_programs node2 "$out/old"
lab start node1
lab start node2
eventually 60 "two replicas are in sync" copies_in_sync node1 2

step "an older checkpoint restarts"
begin node2 pass
on node2 cfs checkpoint "$pid" /cluster/old
end_on node2
restarts node1 node1 old

step "the older node restarts a newer checkpoint, also when it is only the target"
begin node1 pass
on node1 cfs checkpoint "$pid" /cluster/new
end_on node1
restarts node2 node2 new
restarts node1 node2 new

step "a removed library"
on node1 sh -c 'cp "$(ldd /bin/sh | awk "/libc\.so/ { print \$3 }")" /run/libc.so.6'
begin node1 pass env LD_LIBRARY_PATH=/run
on node1 rm /run/libc.so.6
must_fail "node2: gone-file /run/libc.so.6: it must travel as a copy" on node1 cfs migrate --dry-run "$pid" node2
on node1 cfs checkpoint "$pid" /cluster/removed
end_on node1
must_fail "node2: gone-file /run/libc.so.6" on node1 cfs restart --force --node node2 /cluster/removed
must_fail "missing-file /run/libc.so.6" on node2 cfs restart --force /cluster/removed

step "a segment"
begin node1 'c = ctypes.CDLL(None); c.shmat(c.shmget(0, 1, 0o600), None, 0)'
must_fail "node2: sysv-shm id 0 cannot move to that version" on node1 cfs migrate --dry-run "$pid" node2
end_on node1

if (($(nproc) > 1)); then
	step "an affinity"
	begin node1 'os.sched_setaffinity(0, [min(os.sched_getaffinity(0))])'
	must_fail "node2: cpu-affinity of thread" on node1 cfs migrate --dry-run "$pid" node2
else
	skip_scene "an affinity" "needs two processors"
fi
