#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The clients of a process see no error when its move fails, when cfs-migrated is killed at any
# point of the move, or when a tunnel is killed. A killed gateway gets its listeners back.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/sockets.sh"
. "$CFS_SRCDIR/tests/lib/migrated-alone.sh"

count() { running "$1" -f "^/usr/bin/python3 sockets.py . job " | wc -l; }
is_settled_on() # NODE
{
	(($(count "$1") == 1 && $(count node1) + $(count node2) == 1)) &&
		[[ -z $(find "$lab_dir" -path '*/migrate/moves/*') ]]
}
goes_on_at() { eventually 10 "one copy runs, on $1" is_settled_on "$1"; makes_progress job outside; }
move() { on "$at" "$build/cli/cfs" migrate "$((4194304 + pid))" "$other"; }
turn() { local was=$at; at=$other other=$was; }

strike() # POINT source|target stays|moves
{
	local node=$at command
	[[ $2 == source ]] || node=$other
	step "from $at to $other, with cfs-migrated of $node killed at $1: the process $3"
	restart_migrated "$node" "$1:kill"
	move 2>/dev/null &
	command=$!
	eventually 9 "the fault strikes" is_dead "$node"
	restart_migrated "$node"
	on "$at" pkill -x cfs || true
	wait "$command" || true
	[[ $3 == stays ]] || turn
	goes_on_at "$at"
}

undo()
{
	step "from $at to $other: the move fails after the restore"
	restart_migrated "$at" move_source_voted:fail=5
	must_fail "fault point" move
	goes_on_at "$at"
}

start_nodes 2
cp "$CFS_SRCDIR/tests/lib/sockets.py" "$work"
start_peer node2 far --serve 7100
start_peer node1 job --serve 7000 --lossy 10.99.0.2:7100
start_peer node2 outside --lossy 10.99.0.1:7000
pid=$(pid_of_peer node1 job)
at=node1 other=node2

for _ in away home; do
	undo
	strike move_source_frozen source stays
	strike move_source_voted source stays
	strike move_target_receiving target stays
	strike move_target_restored target stays
	strike move_source_decided source moves
done
strike move_target_resumed target moves

step "the tunnel is killed"
on node2 pkill -KILL -x cfs-forward
makes_progress job outside
stop_peer outside job far
eventually 10 "nothing is forwarded" nothing_is_forwarded node1 node2

step "the gateway is killed"
start_peer node1 job --serve 7500
pid=$(pid_of_peer node1 job)
at=node1 other=node2
move
on node1 pkill -KILL -x cfs-forward
answers() { [[ $(tell 7501 lost 2>/dev/null) == False ]]; }
eventually 10 "the listeners are reachable again" answers
start_peer node2 outside 10.99.0.1:7500
stop_peer outside job
eventually 10 "nothing is forwarded" nothing_is_forwarded node1 node2
