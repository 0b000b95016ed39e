#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# After a scrub, cfs fs lost-files names the coded files that give EIO, although nobody has read them.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

names() { awk '{ print $NF }' | sed 's|.*/||' | sort; }
listed() { { cfs fs lost-files home 2>/dev/null || true; } | grep "^$1/" | names; }
damage_all_shards()
{
	local node
	for node in node1 node2 node3; do
		on $node sh -ec 'cd /var/lib/cfs/fs; for id in $0; do
			find $id/data -type f -size +16k -exec dd if=/dev/urandom of={} bs=100 seek=50 count=1 conv=notrunc status=none \;
			done' "$(shard_volumes_on $node)"
	done
	if cfs scrub home >/dev/null; then fail "the scrub finds no damage"; fi
}

lab up 3 --disk 600m
cfs fs create home --at /cluster/home --server node1 --spread on
on node2 sh -ec 'mkdir /cluster/home/d; head -c 3000000 /dev/urandom | split -b 10000 -a 3 - /cluster/home/d/f; cfs sync'
sums=$(sums_of node2 home/d)
cfs fs set home spread-after=1s pack=on pack-after=1s code=2+1 code-after=1s >/dev/null
eventually 180 "all data is coded" is_coded home 3000000
await_health

step "packed files"
cfs fs move home node2 >/dev/null # node1 may have the objects in its cache
damage_all_shards
named=$(listed d)
unreadable=$(comm -23 <(names <<<"$sums") <(sums_of node3 home/d 2>/dev/null | names))
[[ $unreadable ]] || fail "all files can be read"
must_be "the lost files" "$named" "$unreadable"
end_if_short

step "more objects than the record of missing ones has room for"
# A sync gives each file an object of its own.
cfs fs set home pack=off >/dev/null
on node2 sh -ec 'rm -r /cluster/home/d; mkdir /cluster/home/e; for n in $(seq 270); do
	dd if=/dev/urandom of=/cluster/home/e/f$n bs=256K seek=4 count=2 conv=fsync status=none; done; cfs sync'
eventually 180 "all data is coded" is_coded home $((270 << 19))
cfs fs move home node3 >/dev/null # node2 would save the last 16 MiB from its cache
damage_all_shards
must_be "the number of lost files" "$(listed e | wc -l)" 270
