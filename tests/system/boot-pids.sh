#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# After a reboot, the processes that start before cfsd do not get the pid of a job that is away.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

next_pid_is() { echo "echo $(($1 - 1)) >/proc/sys/kernel/ns_last_pid"; }
start() { on node1 sh -c "cd /cluster; $(next_pid_is "$1"); setsid sleep 1000 </dev/null >/dev/null 2>&1 & echo \$!"; }
is_warned_of() { [[ $(lab log node1) == *"process $1 has the pid of a job that is away"* ]]; }
is_reserved() { [[ $(on node1 cat "/proc/$1/comm" 2>/dev/null) == cfs-moved ]]; }

lab up 2
first=$(start 5000)
second=$(start 5100)
on node1 cfs migrate "$first" node2
on node1 cfs migrate "$second" node2
sleep 4
! is_warned_of "$first" || fail "the stub is taken for another process"
lab crash node1

step "the boot passes over their pids"
boot=$(sed -n 's|^ExecStart=-@sbindir@/||p' "$CFS_SRCDIR/packaging/systemd/cfs-away.service.in")
pids=$(on node1 sh -c "$(next_pid_is $((first - 30))); $boot
	for i in \$(seq 200); do true & echo \$!; done")
must_be "the new processes" "$(wc -l <<<"$pids")" 200
if grep -x -e "$first" -e "$second" <<<"$pids"; then fail "a new process has the pid of a job"; fi

step "the node warns of a process that has one all the same"
must_be "its pid" "$(start "$first")" "$first"
lab start node1
eventually 10 "the other pid is reserved" is_reserved "$second"
eventually 10 "the warning comes" is_warned_of "$first"
! is_warned_of "$second" || fail "a reserved pid is warned of"
