#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved process keeps its start time and its CPU times, in its own calls and in /cluster/proc.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/clocks.sh
. "$CFS_SRCDIR/tests/lib/clocks.sh"
requires_lab
trap lab_cleanup EXIT

can_move() { on node1 cfs migrate --dry-run "$pid" node1 >/dev/null 2>&1; }
hooks_on() { on "$1" sh -c 'grep -c "^VmFlags:.* ex .* rr" "/proc/$(pgrep -nx move_clocks)/smaps"'; }
started() { on node1 globalview ps -o lstart= -C move_clocks; }
has_ended() { [[ -z $(started) ]]; }

lab up 3
start setpriv --reuid 1234 --regid 1234 --clear-groups "$clocks" 600
birth=$(started)

step "several moves, with pre-copy and without"
move node2
hooks=$(hooks_on node2)
for ((i = 0; i < ${ROUNDS:-1}; i++)); do
	move node3 --lazy
	move node1
	move node2
done
must_be "the number of its hooks" "$(hooks_on node2)" "$hooks"
must_be "its start in ps" "$(started)" "$birth"

step "a restart of cfs-migrated"
before=$(times_shown)
on node2 kill -KILL "$(on node2 pgrep -x cfs-migrated)"
eventually 60 "cfs-migrated is back" can_move
must_continue "$before"
move node3

step "a checkpoint and a restart"
before=$(times_shown)
on node1 cfs checkpoint "$pid" /cluster/saved
check_clocks
finish
eventually 60 "it has ended" has_ended
on node2 sh -c 'cd /cluster; rm w/moved; exec setsid -f cfs restart --force saved </dev/null >/dev/null 2>&1'
check_clocks
pid=$(on node1 globalview pgrep -x move_clocks)
must_continue "$before"
finish

step "a seccomp filter that forbids gettid"
start "$clocks" 600 seccomp
move node2
finish

step "a process with a CPU timer keeps the kernel's clock"
start "$clocks" 600 timer
move node2
finish

step "CFS_CLOCK_HOOK=0"
start env CFS_CLOCK_HOOK=0 "$clocks" 600
move node2
must_be "the number of its hooks" "$(hooks_on node2)" 0
finish
