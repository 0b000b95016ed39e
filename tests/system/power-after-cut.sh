#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# One node is cut off, and the two others lose power before they have synced their metadata. The
# first node then has more changes than they have, but nothing that was synced is lost.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program mkfs.ext4
trap lab_cleanup EXIT

in_sync() { eventually 90 "three replicas are in sync" copies_in_sync node1 3; }
has_died() { ! on "$1" pgrep -x cfsd >/dev/null; }
one_has_died() { has_died node1 || has_died node2; }
takeovers() { lab log node3 | grep -c "root: recovered this node's replica" || true; }

cut_then_lose_power() # PRIMARY
{
	local node before nth=2
	before=$(takeovers)
	# node1 first sees node2 leave.
	for node in node1 node2; do
		lab kill "$node" cfsd cfs-migrated
		eventually 30 "$node has left" copies_in_sync node3 2
		ON_LIMIT=30 on "$node" env "CFS_FAULT=departure_sync:kill:$((nth--))" cfsd
		in_sync
	done
	on node1 cfs fs move root "$1" >/dev/null
	on node1 sh -ec 'echo "$0" >/cluster/synced; cfs sync' "$1"
	sleep 2
	on node1 sh -ec 'for i in 1 2 3; do mkdir /cluster/$0.$i; done' "$1"
	on node2 sh -ec 'ls /cluster/$0.3; mkdir /cluster/$0.4; rmdir /cluster/$0.1' "$1"
	on node3 ls "/cluster/$1.4"
	lab cut node3
	on node1 timeout 10 mkdir "/cluster/$1.late" 2>/dev/null &
	eventually 30 "the configuration has dropped node3" one_has_died
	lab lose-power node1 node2 --seed 0
	lab heal node3
	for node in node1 node2; do lab start "$node"; done
	in_sync
	wait $! || true
	# The mounts report once that unsynced changes may be lost.
	for node in node1 node2 node3; do eventually 30 "$node syncs" on "$node" cfs sync; done
	must_be "the takeovers by node3" "$(takeovers)" $((before + 1))
	must_be "the synced file" "$(on node2 cat /cluster/synced)" "$1"
	must_be "the reported loss" "$(says node1 'f["loss"]')" None
}

CFS_SPREAD=off lab up 3 --disk ext4:300m
in_sync

step "a backup is cut off"
cut_then_lose_power node1

step "the primary is cut off"
cut_then_lose_power node3
