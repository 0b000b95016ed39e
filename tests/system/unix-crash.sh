#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs-migrated is killed at each point of a move, while clients at home check every byte that a
# server on Unix sockets sends them. Each point strikes a move from home, a second hop and a return.
# The setup is that of goto-crash.sh. Arguments choose the points.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program findmnt
requires_program python3
build=${CFS_BUILDDIR:-$CFS_SRCDIR/build}
root=${CFS_LAB_ROOT:-/var/tmp/cfs-lab}
work=$(mktemp -d /var/tmp/cfs-unix.XXXXXX)
type=ramfs # which nothing else on a node has
mount -t "$type" cfs-unix "$work"
names=(/run/stream seq:@packets)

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

starts() { grep -c 'listens on' "$work/migrated.$1" || true; }
has_started() { (($(starts "$1") > $2)); } # NODE EARLIER-STARTS
is_dead() { ! on "$1" pgrep -x -r R,S,D cfs-migrated >/dev/null; }
restart() # NODE [CFS_FAULT]
{
	local before
	touch "$work/migrated.$1"
	before=$(starts "$1")
	on "$1" pkill -KILL -x cfs-migrated || true
	eventually 5 "cfs-migrated on $1 has ended" is_dead "$1"
	on "$1" env ${2:+CFS_FAULT="$2"} setsid -f "$build/migrate/cfs-migrated" --cfs-type "$type" \
		</dev/null >>"$work/migrated.$1" 2>&1
	eventually 5 "cfs-migrated on $1 is ready" has_started "$1" "$before"
}

is_served_from() # NODE
{
	local node
	echo >&"${clients[1]}"
	read -rt 200 node <&"${clients[0]}" || fail "a client has failed"
	must_be "the server's node" "$node" "$1"
}

# The restarted daemon may still be busy with the interrupted move.
moves_to() { on node1 "$build/cli/cfs" migrate "$pid" "$1" 2>>"$work/migrated.refusals"; }
has_no_record() { [[ -z $(on "$1" find /var/lib/cfs/migrate/moves -type f) ]]; }

strike() # POINT FROM TO
{
	local point=$1 from=$2 to=$3 victim=$2 at=$2 command
	[[ $point != move_target_* ]] || victim=$to
	[[ $point != *_decided && $point != *_resumed ]] || at=$to
	step "$from to $to: $victim killed at $point"
	restart "$victim" "$point:kill"
	moves_to "$to" &
	command=$!
	eventually 9 "the fault strikes" is_dead "$victim"
	restart "$victim"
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
	restart "$2" move_target_restored:stop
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

lab up 3 --no-start
"$build/tests/migrate/cluster_state" "$root/$CFS_LAB"/node{1,2,3}/state
for node in node1 node2 node3; do
	on "$node" setsid -f "$build/tests/migrate/cluster_state" --serve /var/lib/cfs </dev/null >>"$work/cfsd.$node" 2>&1
	restart "$node"
done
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
restart node1
restart node3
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
