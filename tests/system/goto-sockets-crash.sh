#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The clients of a process see no error when its move fails, when cfs-migrated is killed at any
# point of the move, or when a tunnel is killed. A killed gateway gets its listeners back.
# As in goto-crash.sh, only cfs-migrated runs here.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/sockets.sh"
requires_lab
requires_program findmnt
build=$CFS_BUILDDIR
work=$(mktemp -d /var/tmp/cfs-sockets.XXXXXX)
type=ramfs # which nothing else on a node has
mount -t "$type" cfs-sockets "$work"

clean_up()
{
	local status=$?
	trap - EXIT
	if [[ $status != 0 && $status != 77 ]]; then tail -vn 20 "$work"/migrated.* "$work"/*.out; fi
	lab down || status=1
	umount -l "$work" && rmdir "$work" || status=1
	exit "$status"
}
trap clean_up EXIT

starts() { grep -c 'listens on' "$work/migrated.$1" || true; }
has_started() { (($(starts "$1") > $2)); } # NODE EARLIER-STARTS
is_dead() { ! on "$1" pgrep -x cfs-migrated >/dev/null; }
migrated() # NODE [CFS_FAULT]: starts it anew
{
	local before
	on "$1" pkill -KILL -x cfs-migrated || true
	eventually 5 "cfs-migrated on $1 ends" is_dead "$1"
	touch "$work/migrated.$1"
	before=$(starts "$1")
	on "$1" env CFS_FAULT="${2:-}" setsid -f "$build/migrate/cfs-migrated" --cfs-type "$type" \
		</dev/null >>"$work/migrated.$1" 2>&1
	eventually 5 "cfs-migrated on $1 is ready" has_started "$1" "$before"
}
count() { running "$1" -f "^/usr/bin/python3 sockets.py . job " | wc -l; }
is_settled_on() # NODE
{
	(($(count "$1") == 1 && $(count node1) + $(count node2) == 1)) &&
		[[ -z $(find "${CFS_LAB_ROOT:-/var/tmp/cfs-lab}/$CFS_LAB" -path '*/migrate/moves/*') ]]
}
goes_on_at() { eventually 10 "one copy runs, on $1" is_settled_on "$1"; makes_progress job outside; }
move() { on "$at" "$build/cli/cfs" migrate "$((4194304 + pid))" "$other"; }
turn() { local was=$at; at=$other other=$was; }

strike() # POINT source|target stays|moves
{
	local node=$at command
	[[ $2 == source ]] || node=$other
	step "from $at to $other, with cfs-migrated of $node killed at $1: the process $3"
	migrated "$node" "$1:kill"
	move 2>/dev/null &
	command=$!
	eventually 9 "the fault strikes" is_dead "$node"
	migrated "$node"
	on "$at" pkill -x cfs || true
	wait "$command" || true
	[[ $3 == stays ]] || turn
	goes_on_at "$at"
}

undo()
{
	step "from $at to $other: the move fails after the restore"
	migrated "$at" move_source_voted:fail=5
	must_fail "fault point" move
	goes_on_at "$at"
}

lab up 2 --no-start
"$build/tests/migrate/cluster_state" "${CFS_LAB_ROOT:-/var/tmp/cfs-lab}/$CFS_LAB"/node{1,2}/state
for node in node1 node2; do
	on "$node" setsid -f "$build/tests/migrate/cluster_state" --serve /var/lib/cfs </dev/null >>"$work/cfsd.$node" 2>&1
	migrated "$node"
done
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
