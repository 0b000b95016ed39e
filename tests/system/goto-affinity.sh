#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Threads that are bound to processors stay bound on the next node, get other processors where theirs
# are missing, and get their own back afterwards.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program taskset
read -r a b _ < <(python3 -c 'import os; print(*sorted(os.sched_getaffinity(0)))')
[[ -n $b ]] || skip "needs two processors"
trap lab_cleanup EXIT

local_pid() { on "$1" pgrep -xn python3; }
# Prints the processors of each thread, in the order of their creation.
cpus_on()
{
	on "$1" sh -c 'for status in /proc/$1/task/*/status; do
			awk "/^NSpid/ { tid = \$NF } /^Cpus_allowed_list/ { print tid, \$2 }" "$status"
		done | sort -n | cut -d" " -f2 | xargs' sh "$(local_pid "$1")"
}

lab up 3
all=$(on node1 sed -n 's/^Cpus_allowed_list:\t//p' /proc/self/status)
on node3 taskset -apc "$a" "$(on node3 pgrep -x cfs-migrated)" >/dev/null
on node1 sh -c 'cd /cluster; exec setsid -f python3 -c "$@" </dev/null >out 2>&1' sh '
import os, signal, sys, threading
for cpu in sys.argv[1:]:
    thread = threading.Thread(target=signal.pause)
    thread.start()
    os.sched_setaffinity(thread.native_id, [int(cpu)])
print("bound", flush=True)
signal.pause()' "$a" "$b"
eventually 30 "it runs" on node1 grep -qs bound /cluster/out
pid=$(local_pid node1)

step "a node with the same processors"
must_be "cantmove" "$(on node1 cat "/cluster/proc/$pid/cantmove")" ""
on node1 cfs migrate "$pid" node2
must_be "its processors" "$(cpus_on node2)" "$all $a $b"

step "a node with one processor, and back"
on node1 cfs migrate "$pid" node3
must_be "its processors" "$(cpus_on node3)" "$a $a $a"
on node1 cfs migrate "$pid" node2
must_be "its processors" "$(cpus_on node2)" "$all $a $b"

step "a later change counts"
on node2 taskset -apc "$b" "$(local_pid node2)" >/dev/null
on node1 cfs checkpoint "$pid" /cluster/saved
on node2 taskset -apc "$all" "$(local_pid node2)" >/dev/null
on node1 cfs migrate "$pid" node1
must_be "its processors" "$(cpus_on node1)" "$all $all $all"

step "a checkpoint keeps it"
on node2 sh -c 'cd /cluster; exec setsid -f cfs restart --force saved </dev/null >/dev/null 2>&1'
is_bound() { [[ $(cpus_on node2 2>/dev/null) == "$b $b $b" ]]; }
eventually 60 "it has restarted on processor $b" is_bound
