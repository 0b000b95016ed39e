#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The two replicas of a filesystem each lose a whole file of their metadata, with the changes of
# different periods. Together they still have every change, so every file is as in an undisturbed twin.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

histories=$CFS_SRCDIR/tests/lib/histories.py
# The digits are the periods whose changes node1 and node2 lose.
filesystems=(lose{12,13,14,21,23,24,31,32,34,41,42,43})

is_in_sync() { [[ $(says node3 'all(len(f["in_sync"]) > 1 for f in s["filesystems"])') == True ]]; }
kill_replicas()
{
	on node3 cfs sync
	lab freeze node1
	lab kill node2 cfsd
	lab kill node1 cfsd
	lab thaw node1
}
start_replicas()
{
	lab start node1 &
	lab start node2
	wait $!
	eventually 90 "all replicas are in sync" is_in_sync
}
# LevelDB soon merges its tables. Its logs keep the periods apart, and a repair reads both alike.
keep_logs() # NODE
{
	on "$1" sh -ec 'cd /var/lib/cfs/fs; for id in *; do
		mkdir -p ../logs/$id; ln $id/meta/*.log ../logs/$id; done'
}
lose_period() # NODE FILESYSTEM-ID PERIOD
{
	on "$1" sh -ec 'cd /var/lib/cfs/logs/$0; rm "$(ls | sed -n "$1p")"
		rm ../../fs/$0/meta/*.ldb ../../fs/$0/meta/*.log; mv * ../../fs/$0/meta' "$2" "$3"
}

lab up 3
eventually 60 "the cluster is healthy" on node3 cfs status --check
for fs in "${filesystems[@]}"; do
	on node3 cfs fs create "$fs" --at "/cluster/$fs" --on node1,node2 >/dev/null
done

step "four periods of changes"
for period in 1 2 3 4; do
	on node3 python3 "$histories" change "$period" /tmp/twin "${filesystems[@]/#//cluster/}"
	kill_replicas
	keep_logs node1
	keep_logs node2
	((period == 4)) || start_replicas
done

step "each replica loses one"
id=1 # of the root filesystem
for fs in "${filesystems[@]}"; do
	lose_period node1 $((++id)) "${fs:4:1}"
	lose_period node2 "$id" "${fs:5:1}"
done
start_replicas
# A new mount has nothing in its cache.
on node3 sh -c 'mkdir /tmp/new && mount -t fuse.cfs -o log=/tmp/new.log cfs /tmp/new'
differing=()
for fs in "${filesystems[@]}"; do
	on node3 python3 "$histories" compare /tmp/twin "/tmp/new/$fs" || differing+=("$fs")
done
must_be "the list of filesystems that differ from the twin" "${differing[*]}" ""

step "CFS cannot know that nothing is lost, and says so"
must_be "the number of losses" "$(says node3 'sum(bool(f["loss"]) for f in s["filesystems"])')" 12

step "only the removed files that have come back are damaged"
for fs in "${filesystems[@]}"; do
	on node3 python3 "$histories" prune /tmp/twin "/tmp/new/$fs"
done
on node3 umount /tmp/new
scrub_is_clean() { on node3 cfs scrub "${filesystems[@]}" >/dev/null 2>&1; }
eventually 10 "a scrub finds no damage" scrub_is_clean
