#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A packed object loses one block in too many shards. Only the files with that block are lost: the
# others leave the list of lost files, and survive a node's death again.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
exec </dev/null
trap lab_cleanup EXIT

names() { awk '{ print $NF }' | sed 's|.*/||' | sort; }
listed() { { cfs fs lost-files home 2>/dev/null || true; } | grep d/f | names; }

store_and_damage()
{
	lab up 4 --disk 400m
	cfs fs create home --at /cluster/home --on node1,node2,node3 --server node1 --spread on
	on node2 sh -ec 'mkdir /cluster/home/d; for n in $(seq 300); do head -c 10000 /dev/urandom >/cluster/home/d/f$n; done; cfs sync'
	sums=$(sums_of node2 home/d)
	cfs fs set home spread-after=1s pack=on pack-after=1s code=2+1 code-after=1s >/dev/null
	eventually 180 "all data is coded" is_coded home 3000000
	await_health
	for n in 1 2 3 4; do damage_shards node$n; done
	cfs fs move home node2 >/dev/null # node1 may have the object in its cache
}

read_all()
{
	readable=$(sums_of node4 home/d 2>/dev/null || true)
	unreadable=$(comm -23 <(names <<<"$sums") <(names <<<"$readable"))
	nr_lost=$(wc -w <<<"$unreadable")
	((nr_lost > 0 && nr_lost < 30)) || fail "$nr_lost of 300 files cannot be read"
}

step "all shards are damaged in the same block"
store_and_damage
read_all
must_say "DATA LOSS" cfs status
must_be "the lost files" "$(listed)" "$unreadable"

step "without those files the cluster is healthy, and the others survive a node's death"
for name in $unreadable; do on node4 rm "/cluster/home/d/$name"; done
on node4 cfs sync
cfs fs acknowledge-loss home >/dev/null
eventually 120 "a scrub is clean" cfs scrub >/dev/null
await_health
kill_nodes node3
must_have_sums node4 home/d "$readable"
must_be "files with wrong bytes" "$(comm -13 <(sort <<<"$sums") <(sort <<<"$readable"))" ""

step "a scrub that is the first to meet the damage names only the lost files too"
lab down
store_and_damage
for volume in $(shards_say "*[v['name'] for v in shards if v.get('bytes')]"); do
	must_fail "DAMAGE REMAINS" cfs scrub "$volume"
done
report=$(cfs scrub home 2>&1) && fail "the scrub is clean: $report"
read_all
must_be "the readable files in the report" "$(comm -12 <(grep d/f <<<"$report" | names) <(names <<<"$readable"))" ""
grep -q "LOST: $((3 * nr_lost)) blocks" <<<"$report" || fail "$nr_lost files are lost, but: $report"
