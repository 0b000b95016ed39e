#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A move goes on when the target notices the end of an earlier connection of the source node. That
# happens when the source closes an idle connection just before the move, or has been restarted.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program nft
trap lab_cleanup EXIT

is_stopped() { on node2 pgrep -x -r T cfs-migrated >/dev/null; }
can_move() { on node2 cfs migrate --dry-run "$pid" node1 >/dev/null 2>&1; }
is_open() { [[ $(on node1 ss -Htn state established src :7482 dst "10.99.0.2:$port") ]]; }
is_closed() { ! is_open; }

lab up 2 --no-start
lab start node1
CFS_FAULT=move_source_frozen:stop lab start node2
eventually 60 "both replicas are in sync" copies_in_sync node1 2
pid=$(on node2 sh -c 'cd /cluster && { setsid sleep 600 >/dev/null 2>&1 </dev/null & echo $!; }')

step "the source's daemon restarts, and the target does not hear of it"
eventually 30 "the process can move" can_move
port=$(on node2 ss -Htnp state established dst 10.99.0.1:7482 | awk '/cfs-migrated/ { sub(/.*:/, "", $3); print $3 }')
on node1 nft "add table ip hide; add chain ip hide in { type filter hook input priority 0; }; add rule ip hide in tcp sport $port drop"
on node2 pkill -KILL -x cfs-migrated
eventually 30 "the process can move again" can_move

step "it hears of it during a move"
on node2 cfs migrate "$pid" node1 &
mover=$!
eventually 30 "the move is half done" is_stopped
is_open || skip_scene "a connection that ends during a move" "needs a faster machine: it timed out before the move"
on node1 nft delete table ip hide
eventually 30 "the old connection ends" is_closed
on node2 pkill -CONT -x cfs-migrated
wait "$mover" || fail "the move has failed"
must_be "where it runs" "$(on node2 cat "/cluster/proc/$pid/where")" node1
