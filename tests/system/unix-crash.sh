#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs-migrated is killed at each point of a move, while clients at home check every byte that a
# server on Unix sockets sends them. Each point strikes a move from home, a second hop and a return.
# Arguments choose the points.
. "$(dirname "$0")/../lib/functions.sh"
requires_program python3
. "$CFS_SRCDIR/tests/lib/migrated-alone.sh"
names=(/run/stream seq:@packets)

is_served_from() # NODE
{
	local node
	echo >&"${clients[1]}"
	read -rt 200 node <&"${clients[0]}" || fail "a client has failed"
	must_be "the server's node" "$node" "$1"
}

# The restarted daemon may still be busy with the interrupted move.
moves_to() { on node1 "$build/cli/cfs" migrate "$pid" "$1" 2>>"$work/migrated.refusals"; }

strike() # POINT FROM TO
{
	local point=$1 from=$2 to=$3 victim=$2 at=$2 command
	[[ $point != move_target_* ]] || victim=$to
	[[ $point != *_decided && $point != *_resumed ]] || at=$to
	step "$from to $to: $victim killed at $point"
	restart_migrated "$victim" "$point:kill"
	moves_to "$to" &
	command=$!
	eventually 9 "the fault strikes" is_dead "$victim"
	restart_migrated "$victim"
	wait "$command" || true
	eventually 10 "the move is over" has_no_record "$from"
	is_served_from "$at"
	eventually 10 "it moves to $to" moves_to "$to"
}

is_stopped() { on "$1" pgrep -x -r T cfs-migrated >/dev/null; }
cancel() # FROM TO
{
	local command
	step "$1 to $2: cancelled after the restore"
	restart_migrated "$2" move_target_restored:stop
	moves_to "$2" &
	command=$!
	eventually 9 "the target stops" is_stopped "$2"
	on "$1" "$build/cli/cfs" migrate --cancel "$((4194304 + pid))"
	is_served_from "$1"
	on "$2" pkill -CONT -x cfs-migrated
	! wait "$command" || fail "the cancelled move has succeeded"
	eventually 10 "it moves to $2" moves_to "$2"
}

has_no_relay() { [[ -z $(on "$1" find /run/cfs/relays -mindepth 1) ]]; }

start_nodes 3
on node1 sh -c 'cd / && setsid -f python3 "$@" </dev/null >/dev/null 2>&1' sh "$CFS_SRCDIR/tests/lib/unix_server.py" "${names[@]}"
coproc clients { ON_LIMIT=3000 on node1 python3 "$CFS_SRCDIR/tests/lib/unix_sockets.py" keep_busy "${names[@]}"; }
checker=$!
is_served_from node1
pid=$(on node1 pgrep -of unix_server.py)

(($#)) || set -- move_source_{sending,frozen,voted,decided} move_target_{receiving,restored,resumed}
for point; do
	strike "$point" node1 node2
	strike "$point" node2 node3
	strike "$point" node3 node1
done
cancel node1 node2
cancel node2 node3
step "the link to home is cut for a while, and both daemons restart"
lab cut node1 node3
restart_migrated node1
restart_migrated node3
lab heal node1 node3
is_served_from node3
eventually 10 "it moves home" moves_to node1
is_served_from node1
input=${clients[1]}
exec {input}>&-
wait "$checker" || fail "a client has failed"
for node in node1 node2 node3; do
	eventually 5 "no relay is left on $node" has_no_relay "$node"
done
