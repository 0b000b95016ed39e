#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Five nodes with code=2+2. A node that returns during the rebuild of its shards keeps them, and
# they make up for later faults. One that returns from an old image counts only when it has all.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

# 100 MiB in small objects, so that the rate holds up each volume's rebuild.
write_large()
{
	on node2 sh -ec 'mkdir -p /cluster/home/d; for n in $(seq 200); do
		dd if=/dev/urandom of=/cluster/home/d/$0$n bs=512K seek=2 count=1 status=none; done; cfs sync' "$1"
}
has_twins() { shards_hold 'any(len(s) > 4 and any(v["server"] == "node5" and v["name"] in '"$1"' for v in s) for s in sets)'; }
has_no_twins() { shards_hold 'all(len(s) == 4 for s in sets)'; }
volumes_on() { shards_say "[v['name'] for v in shards if v['server'] == '$1' and v.get('bytes')]"; }
# Prints the volumes of node4 that have fewer shards than /tmp/ID.count says. Some may have moved away.
short_volumes()
{
	on node4 sh -c 'cd /var/lib/cfs/fs; for id in $0; do
		nr=$(find $id/data -type f -size +100k 2>/dev/null | wc -l)
		[ ! -d $id/meta ] || [ $nr -ge $(cat /tmp/$id.count) ] || echo $id; done' "$ids"
}
ids_on_node4() { shards_say "*[10**9 + int(v['name'][6:]) for v in shards if v['server'] == 'node4' and v['name'] in $imaged]"; }

lab up 5 --disk 500m
cfs fs create home --at /cluster/home --on node1,node2,node3 --server node1 --spread on
cfs fs set home spread-after=1s code=2+2 code-after=1s >/dev/null
eventually 90 "all nodes vote" has_voters 5
eventually 90 "there are stripe sets on all nodes" shards_hold 'len(sets) > 4'
write_large first
sums=$(sums_of node2 home/d)
eventually 180 "all data is coded" is_coded home $((100 << 20))
await_health

step "a node returns while its shards are being rebuilt, and two others die"
cfs fs set home rate=1M >/dev/null
cfs fs rebuild-after 1s >/dev/null
volumes=$(volumes_on node5)
kill_nodes node5
eventually 60 "the rebuild has begun" has_twins "$volumes"
cfs fs rebuild-after 1h >/dev/null
must_say "stays until another volume has rebuilt" cfs fs volumes
lab start node5
kill_nodes node3 node4
must_have_sums node1 home/d "$sums"
lab start node3
lab start node4
await_health
eventually 60 "each slot has one volume again" has_no_twins

step "a node returns from an old image"
cfs fs set home rate=default >/dev/null
imaged=$(shards_say "[v['name'] for v in shards if v['server'] == 'node4']")
ids=$(ids_on_node4)
stop_cfsd node4
on node4 sh -ec 'cd /var/lib/cfs/fs; for id in $0; do [ ! -d $id/meta ] || tar -cf /tmp/$id.tar $id/meta $id/data; done' "$ids"
lab start node4
await_health
write_large second
sums=$(sums_of node2 home/d)
eventually 180 "all data is coded" is_coded home $((200 << 20))
await_health
ids=$(ids_on_node4)
cfs fs set home rate=1M >/dev/null
stop_cfsd node4
# The directories stay the same ones, so the node cannot recognize a copy.
on node4 sh -ec 'cd /var/lib/cfs/fs; lost=0; for id in $0; do
	[ -d $id/meta ] && [ -f /tmp/$id.tar ] || { echo 0 >/tmp/$id.count; continue; }
	find $id/data -type f -size +100k | wc -l >/tmp/$id.count
	rm -r $id/meta $id/data; tar -xf /tmp/$id.tar
	lost=$((lost + $(cat /tmp/$id.count) - $(find $id/data -type f -size +100k | wc -l)))
	done; [ $lost -gt 0 ]' "$ids" || fail "the image has all shards"
lab start node4
await_health 180
must_be "the volumes that lack shards at the first HEALTHY" "$(short_volumes)" ""
kill_nodes node3 node5
must_have_sums node1 home/d "$sums"
[[ $(cfs status || true) != *"DATA LOSS"* ]] || fail "$(cfs status)"
