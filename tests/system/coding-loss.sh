#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A lost or restored disk is rebuilt without a report of loss. One fault too many gives EIO, never
# wrong bytes, and no command calls the filesystem healthy until the files are removed.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
exec </dev/null
trap lab_cleanup EXIT

# Stops cfsd, and runs the script for each shard volume of the node, whose directory is $0.
with_volumes() # NODE SCRIPT
{
	local id ids
	ids=$(shard_volumes_on "$1")
	stop_cfsd "$1"
	for id in $ids; do on "$1" sh -ec "$2" "/var/lib/cfs/fs/$id"; done
	lab start "$1"
}
must_have_been_rebuilt() # NODE, whose shards are needed while two others are down
{
	await_health 180
	cfs fs rebuild-after 1h >/dev/null
	kill_nodes "${@:2}"
	must_have_sums node1 home/d "$sums"
	lab start "$2"
	lab start "$3"
	await_health
}

lab up 5 --disk 400m
cfs fs create home --at /cluster/home --on node1,node2,node3 --spread on
write_samples node2 /cluster/home/d
sums=$(sums_of node2 home/d)
cfs fs set home spread-after=1s pack=on pack-after=1s code=3+2 code-after=1s >/dev/null
eventually 180 "all data is coded" is_coded home 13000000
await_health

step "four of five shards are damaged, each in another block"
for n in 1 2 3 4; do
	for file in $(shard_files_on node$n); do
		on node$n sh -c '[ "$(stat -c %s "$0")" -lt 40000 ] ||
			dd if=/dev/urandom of="$0" bs=100 seek=$1 count=1 conv=notrunc status=none' "$file" $((n * 60))
	done
done
eventually 60 "a scrub is clean" cfs scrub home >/dev/null
must_have_been_rebuilt node3 node4 node5

step "a node has lost its shard volumes"
with_volumes node3 'rm -r "$0"'
must_have_been_rebuilt node3 node4 node5

step "a disk fails, and is replaced"
add_disk node5 a 1G >/dev/null
cfs disk remove /var/lib/cfs --node node5 >/dev/null
break_disk node5 a
eventually 60 "the status counts the fault" survives home 1
must_have_sums node1 home/d "$sums"
add_disk node5 b 1G >/dev/null
cfs fs rebuild-after 5s >/dev/null
eventually 120 "the slots have new volumes" survives home 2
cfs disk remove /run/a --node node5 >/dev/null
must_have_been_rebuilt node5 node3 node4

step "a node has lost their metadata, and another the ends of their files"
with_volumes node3 'rm "$0"/meta/*.log "$0"/meta/CURRENT'
with_volumes node2 'find "$0/data" -type f -size +8k -exec truncate -s 4096 {} +'
eventually 180 "a scrub is clean" cfs scrub home >/dev/null
must_have_been_rebuilt node3 node4 node5

step "a dead node is given up"
kill_nodes node5
must_say "lose nothing" cfs node remove --give-up node5 --yes
survives home 1 || fail "$(cfs status)"

step "two more faults are one too many"
damage_shards node1
damage_shards node2
must_fail "Input/output error" on node4 sh -c 'cat /cluster/home/d/* >/dev/null'
if cfs scrub home >/dev/null; then fail "the scrub finds no damage"; fi
must_say "DATA LOSS" cfs status
must_say "d/f" cfs fs lost-files home
while read -r sum; do
	[[ $sums == *"$sum"* ]] || fail "a file has wrong bytes: $sum"
done < <(sums_of node4 home/d 2>/dev/null || true)

step "without those files and the code, the cluster is healthy"
on node4 sh -ec 'rm -r /cluster/home/d; cfs sync'
cfs fs set home code=off >/dev/null
eventually 120 "no shard volume is left" shards_hold 'not shards'
cfs fs acknowledge-loss home >/dev/null
cfs scrub >/dev/null
await_health
