#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A cluster that was made for many nodes has fewer bits for pids: its nodes keep theirs small, and processes are found, moved and
# signalled by their other names.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
# Before, there is one kernel.pid_max for all pid namespaces, and the nodes would change this machine's.
linux_is_at_least 6.14 || skip "needs Linux 6.14"
trap lab_cleanup EXIT
pid_max=/proc/sys/kernel/pid_max
own=$(<$pid_max)

raise() { on "$1" sh -c "echo 4194304 >$pid_max"; }
is_lowered() { [[ $(on "$1" cat $pid_max) == 65536 ]]; }
next_pid() { on "$1" sh -c "echo $2 >/proc/sys/kernel/ns_last_pid"; }
sleeper() { on "$1" sh -c 'cd /; setsid sleep 1000 </dev/null >/dev/null 2>&1 & echo $!'; }
is_gone() { ! on "$1" test -e "$2"; }
start() { on "$1" sh -c '(cfsd && mount -t fuse.cfs cfs /cluster) </dev/null >>/var/log/cfs.log 2>&1 || ! cat /var/log/cfs.log'; }

lab up 2 --no-start
raise node1
raise node2

step "cfs init refuses what cannot be"
must_fail "from 1 to 32767" on node1 cfs init --max-nodes 32768
must_fail "from 1 to 32767" on node1 cfs init --max-nodes 5x
next_pid node1 70000
must_fail "kernel.pid_max = 65536" on node1 cfs init --name node1 --address 10.99.0.1 --max-nodes 20000
next_pid node1 1000
on node1 cfs init --name node1 --address 10.99.0.1 --max-nodes 20000
start node1
is_lowered node1 || fail "cfsd has not lowered pid_max"

step "a node does not start while a pid is too large"
next_pid node2 70000
large=$(sleeper node2)
next_pid node2 1000
said=$(on node2 cfs join 10.99.0.1 "$(on node1 cfs token)" --name node2 --address 10.99.0.2 2>&1)
[[ $said == *"pid $large runs"* ]] || fail "cfs join said: $said"
must_fail "pid $large runs" on node2 cfsd
on node2 kill "$large"
eventually 10 "it has ended" is_gone node2 "/proc/$large"
start node2
eventually 30 "node2 is up" is_state node2 UP
must_be "pid_bits" "$(on node2 cat /cluster/proc/cluster/pid_bits)" 16

step "the limit stays, and holds in jobs"
raise node2
eventually 10 "pid_max is lowered again" is_lowered node2
must_be "a job's pid_max" "$(on node1 sh -c "cd /; cfs run --node node2 -- cat $pid_max" </dev/null)" 65536

step "a process moves, and is found and signalled"
pid=$(sleeper node2)
cpid=$((2 << 16 | pid))
eventually 10 "it sleeps" on node1 grep -qx sleep "/cluster/proc/$cpid/comm"
on node1 sh -c "echo node1 >/cluster/proc/$cpid/goto" || fail "it does not move"
must_be "its place, by its plain pid" "$(on node2 cat "/cluster/proc/$pid/where")" node1
must_be "its home" "$(on node1 cat "/cluster/proc/$cpid/home")" node2
must_be "its thread" "$(on node2 cut -d' ' -f1 "/cluster/proc/$cpid/task/$cpid/stat")" "$cpid"
must_be "what pgrep finds" "$(on node2 globalview pgrep -xf 'sleep 1000')" "$cpid"
on node2 cfs migrate "$pid" home || fail "it does not come home"
must_be "its place" "$(on node1 cat "/cluster/proc/$cpid/where")" node2
on node1 globalview kill "$cpid" || fail "it cannot be signalled"
eventually 10 "it has ended" is_gone node1 "/cluster/proc/$cpid"

must_be "this machine's pid_max" "$(<$pid_max)" "$own"
