#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs-migrated is killed at each point of a move, at the source or at the target.  When it is there again, exactly one copy
# of the process runs: before the decision the original, after it the copy; and no line of what it writes is missing or
# there twice.  (The exhaustive version, without real processes, is tests/unit/migrate/guest/test_move.)
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/migrated-alone.sh"

count() { running "$1" -x move_file | wc -l; }
settled() { (($(count node1) + $(count node2) == 1)); }
runs_at() { settled && (($(count "$1") == 1)) && grows; }
grows()
{
	local before
	before=$(stat -c %s "$work"/log.*)
	sleep 0.3
	(($(stat -c %s "$work"/log.*) > before))
}
# No image, no cfs-job or its socket, no zombie, no criu, no cfs-deputy.
is_clean()
{
	[[ -z $(on "$1" find /run/cfs/images /run/cfs/jobs -mindepth 1) ]] && ! on "$1" pgrep -x 'cfs-job|criu' >/dev/null &&
		! on "$1" pgrep -x cfs-deputy >/dev/null
}
is_over() { (($(count node1) + $(count node2) == 0)); }

begin() # starts the process that is moved; it ends when there is a file `moved`
{
	rm -f "$work"/log.* "$work"/file.* "$work"/said "$work"/moved
	on node1 sh -c "cd $work && setsid -f $build/tests/migrate/move_file 1200 </dev/null >said 2>&1"
	eventually 5 "it writes" has_log
	pid=$(on node1 pgrep -x move_file)
}
has_log() { [[ -n $(find "$work" -name 'log.*' -size +0) ]]; }

# Moves it to node2 until the fault strikes.  The command may wait for the dead daemon, so it is ended 3 s after that.
move_until_fault() # NODE
{
	local command i
	on node1 "$build/cli/cfs" migrate "$pid" node2 2>/dev/null &
	command=$!
	eventually 9 "the fault strikes" is_dead "$1"
	for ((i = 0; i < 30; i++)); do kill -0 "$command" 2>/dev/null || break; sleep 0.1; done
	on node1 pkill -x cfs || true
	! wait "$command" || fail "the move said it worked"
}

strike() # POINT NODE WHERE-IT-ENDS
{
	local point=$1 node=$2 at=$3 pid
	step "$node killed at $point: it stays or goes on, on $at"
	restart_migrated "$node" "$point:kill"
	begin
	move_until_fault "$node"
	restart_migrated "$node"
	eventually 10 "one copy runs, on $at" runs_at "$at"
	finish
}

# What it did, and what the move left.
finish() # [NODE...]: where nothing may be left
{
	touch "$work/moved"
	eventually 15 "it ends" is_over
	must_be "its own verdict" "$(cat "$work/said")" PASS
	[[ -z $(uniq -d "$work"/log.*) ]] || fail "it did work twice: $(uniq -d "$work"/log.* | head -n 3)"
	eventually 5 "the record of the move goes" has_no_record node1
	for node in "${@:-node1}" "${@:-node2}"; do
		eventually 5 "nothing is left on $node" is_clean "$node"
	done
	[[ -z $(find "$(findmnt -nt cgroup2 -o TARGET | head -n 1)/cfs-lab/$CFS_LAB" -name 'cfs-move-*') ]] ||
		fail "a cgroup of the move is left"
}

start_nodes 3
strike move_source_sending node1 node1
strike move_target_receiving node2 node1
strike move_source_frozen node1 node1
strike move_source_voted node1 node1
strike move_source_decided node1 node2
strike move_target_restored node2 node1
strike move_target_resumed node2 node2

# Each strikes once; which comes first depends on what is sent when.
undo()
{
	local pid i said
	step "five moves fail, each at another point, and are undone; the sixth is good"
	restart_migrated node1 move_source_sending:fail=5,move_source_frozen:fail=5,move_source_voted:fail=5
	restart_migrated node2 move_target_receiving:fail=28,move_target_restored:fail=5
	begin
	for i in 1 2 3 4 5; do
		on node1 "$build/cli/cfs" migrate "$pid" node2 2>>"$work/reasons" && fail "move $i said it worked"
	done
	said=$(sort "$work/reasons" | uniq -c | sed 's/^ *//')
	must_be "what the five moves said" "$said" "2 cfs migrate: fault point
1 cfs migrate: node2: cannot record the restored job: Input/output error
1 cfs migrate: sending to node2 failed: Input/output error
1 cfs migrate: sending to node2 failed: No space left on device"
	eventually 5 "it runs on" runs_at node1
	on node1 "$build/cli/cfs" migrate "$pid" node2 || fail "the sixth move"
	eventually 5 "it runs on node2" runs_at node2
	finish
}
undo

# The source dies for good after its decision, before it could tell: the copy waits, complete, until somebody knows.
orphan() # COMMAND...: that resolves it
{
	restart_migrated node1 move_source_decided:kill
	begin
	move_until_fault node1
	on node1 pkill -KILL -x move_file
	cpid=$((4194304 + pid))
	must_fail "is suspended until node1 confirms the move" on node2 "$build/cli/cfs" migrate "$cpid" node2
	grows && fail "it runs while it is held"
	"$@"
	eventually 10 "it goes on, on node2" runs_at node2
}
removed()
{
	stop_migrated node2
	"$build/tests/migrate/cluster_state" --remove 1 "$lab_dir/node2/state"
	restart_migrated node2
}
step "node1 dies for good after the decision: its copy goes on by cfs migrate --force"
# shellcheck disable=SC2016 # cpid is known later
orphan eval 'on node2 "$build/cli/cfs" migrate --force "$cpid" node2'
restart_migrated node1
finish node1	# on node2 its exit status waits for a while for somebody who wants it
step "the same, and node1 is removed from the cluster"
orphan removed
touch "$work/moved"
eventually 15 "it ends" is_over
must_be "its own verdict" "$(cat "$work/said")" PASS
