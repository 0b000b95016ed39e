#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node gets its state directory back from a backup, and no synced file is lost: the only voter of
# two nodes, a voter whose leader keeps running, and a standby after all have lost power.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program mkfs.ext4
trap lab_cleanup EXIT

nr_files=0
fill() # DIRECTORY
{
	on node1 sh -ec "mkdir /cluster/$1; for i in \$(seq 20); do echo \$i >/cluster/$1/\$i; done; cfs sync"
	nr_files=$((nr_files + 20))
}
has_all() { must_be "the number of files" "$(on node1 sh -c 'cat /cluster/*/* | wc -l')" "$nr_files"; }
epoch() { says node1 'f["epoch"]'; }
in_sync_after() { [[ $(says node1 "len(f['in_sync']) == $1 and f['epoch'] > $2" 2>/dev/null) == True ]]; }
logged() { lab log "$1" | grep "$2" >/dev/null; } # NODE TEXT

back_up() # NODE, whose writers of the state directory stand still meanwhile
{
	on "$1" sh -ec 'pids=$(pidof cfsd cfs-migrated mount.fuse.cfs); kill -STOP $pids
		rm -rf /tmp/backup; cp -a /var/lib/cfs /tmp/backup; kill -CONT $pids'
}
restore() { on "$1" sh -ec 'rm -rf /var/lib/cfs/*; cp -a /tmp/backup/. /var/lib/cfs'; }
# A snapshot of a disk keeps the birth times of files, so the node cannot recognize it.
restore_snapshot() { restore "$1" && on "$1" sh -ec 'rm -f /var/lib/cfs/cluster/origin /var/lib/cfs/fs/*/origin'; }
move_to() { on node1 cfs fs move root "$1" >/dev/null; }

lab up 3 --disk ext4:300m --no-start
lab start node1
lab start node2
eventually 60 "two copies" in_sync_after 2 0

step "the only voter, which serves"
fill first
back_up node1
eventually 60 "two copies" in_sync_after 2 0
move_to node2
move_to node1
fill second
before=$(epoch)
lab kill node1
restore_snapshot node1
lab start node1
eventually 60 "two copies, and the epoch has not gone back" in_sync_after 2 "$before"
has_all
logged node1 "went back in time: another node has configuration" || fail "node1 does not say so"

step "a voter whose leader keeps running"
lab start node3
eventually 60 "three copies" in_sync_after 3 0
leader=$(says node1 's["leader"]')
victim=node3
[[ $leader != node3 ]] || victim=node2
back_up "$victim"
eventually 60 "three copies" in_sync_after 3 0
move_to node2
move_to "$victim"
fill third
before=$(epoch)
lab kill "$victim"
restore "$victim"
lab start "$victim"
eventually 60 "three copies" in_sync_after 3 "$before"
has_all
logged "$victim" "fs/1 was restored or copied" || fail "$victim does not say so"

step "a standby that was backed up after an orderly end, when the others have lost power"
on node3 pkill -TERM -x cfsd
eventually 60 "cfsd has ended" on node3 sh -c '! pgrep -x cfsd >/dev/null'
back_up node3
before=$(epoch)
lab start node3
eventually 60 "three copies" in_sync_after 3 $((before - 1))
move_to node3
move_to node1
fill fourth
before=$(epoch)
for node in node1 node2 node3; do lab kill "$node" mount.fuse.cfs; done
lab lose-power node1 node2 node3
restore_snapshot node3
pids=()
for node in node1 node2 node3; do
	lab start "$node" &
	pids+=($!)
done
for pid in "${pids[@]}"; do wait "$pid"; done
eventually 60 "three copies" in_sync_after 3 "$before"
move_to node3
has_all
logged node3 "copy went back in time" || fail "node3 does not say so"
