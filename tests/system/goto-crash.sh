#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs-migrated is killed at each point of a move, at the source or at the target.  When it is there again, exactly one copy
# of the process runs: before the decision the original, after it the copy; and no line of what it writes is missing or
# there twice.  (The exhaustive version, without real processes, is tests/unit/migrate/context/test_move.)
#
# Only cfs-migrated runs here, started by hand so that one of them can have a fault armed; cluster_state stands for cfsd, a
# local directory that all nodes see for the cluster's filesystem.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program findmnt
build=${CFS_BUILDDIR:-$CFS_SRCDIR/build}
root=${CFS_LAB_ROOT:-/var/tmp/cfs-lab}
work=$(mktemp -d /var/tmp/cfs-goto.XXXXXX)
type=ramfs # which nothing else on a node has
mount -t "$type" cfs-goto "$work"

clean_up()
{
	local status=$?
	trap - EXIT
	if [[ $status != 0 && $status != 77 ]]; then tail -vn 20 "$work"/migrated.*; fi
	lab down || status=1
	umount -l "$work" && rmdir "$work" || status=1
	exit "$status"
}
trap clean_up EXIT

starts() { cat "$work/migrated.$1" 2>/dev/null | grep -c 'listens on' || true; }
has_started() { (($(starts "$1") > $2)); } # NODE EARLIER-STARTS
migrated() # NODE [CFS_FAULT]: starts it
{
	local before
	before=$(starts "$1")
	on "$1" env CFS_FAULT="${2:-}" setsid -f "$build/migrate/cfs-migrated" --cfs-type "$type" \
		</dev/null >>"$work/migrated.$1" 2>&1
	eventually 5 "cfs-migrated on $1 is ready" has_started "$1" "$before"
}
stop_migrated() { on "$1" sh -c 'pkill -KILL -x cfs-migrated; while pgrep -x cfs-migrated >/dev/null; do sleep 0.05; done' || true; }
is_dead() { ! on "$1" pgrep -x cfs-migrated >/dev/null; }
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
has_no_record() { [[ -z $(on node1 find /var/lib/cfs/migrate/moves -type f) ]]; }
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
	stop_migrated "$node"
	migrated "$node" "$point:kill"
	begin
	move_until_fault "$node"
	migrated "$node"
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
	eventually 5 "the record of the move goes" has_no_record
	for node in "${@:-node1}" "${@:-node2}"; do
		eventually 5 "nothing is left on $node" is_clean "$node"
	done
	[[ -z $(find "$(findmnt -nt cgroup2 -o TARGET | head -n 1)/cfs-lab/$CFS_LAB" -name 'cfs-move-*') ]] ||
		fail "a cgroup of the move is left"
}

lab up 3 --no-start
"$build/tests/migrate/cluster_state" "$root/$CFS_LAB"/node{1,2,3}/state
for node in node1 node2 node3; do
	on "$node" setsid -f "$build/tests/migrate/cluster_state" --serve /var/lib/cfs </dev/null >>"$work/cfsd.$node" 2>&1
	migrated "$node"
done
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
	stop_migrated node1
	stop_migrated node2
	migrated node1 move_source_sending:fail=5,move_source_frozen:fail=5,move_source_voted:fail=5
	migrated node2 move_target_receiving:fail=28,move_target_restored:fail=5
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
	stop_migrated node1
	migrated node1 move_source_decided:kill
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
	"$build/tests/migrate/cluster_state" --remove 1 "$root/$CFS_LAB/node2/state"
	migrated node2
}
step "node1 dies for good after the decision: its copy goes on by cfs migrate --force"
# shellcheck disable=SC2016 # cpid is known later
orphan eval 'on node2 "$build/cli/cfs" migrate --force "$cpid" node2'
migrated node1
finish node1	# on node2 its exit status waits for a while for somebody who wants it
step "the same, and node1 is removed from the cluster"
orphan removed
touch "$work/moved"
eventually 15 "it ends" is_over
must_be "its own verdict" "$(cat "$work/said")" PASS
