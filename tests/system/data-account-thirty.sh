#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The account of a filesystem's bytes on 30 nodes, where most data lies on other nodes than the
# filesystem's replicas. It needs the whole machine.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/data-account.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

must_be_whole()
{
	must_be "the file" "$(on node1 sh -c 'dd if=/cluster/home/file bs=1M iflag=direct status=none | md5sum')" "$sum"
}
has_no_pool_of_two() { [[ $(says node1 'min(len(v["members"]) for v in s["data_volumes"])') -ge 3 ]]; }
# The nodes that have neither a vote nor a replica of a filesystem.
bystanders()
{
	says node1 '*({n["name"] for n in s["nodes"] if not n["voter"]} -
		{m for f in s["filesystems"] for m in f["members"]})'
}
# Prints a line for each data volume with objects, with the bystanders that have it on their disks.
holders()
{
	local node
	for node in $(bystanders); do
		on "$node" find /var/lib/cfs/fs -path '*/1000*/data/*' -type f -size +256k -size -5M |
			cut -d/ -f6 | sort -u | sed "s/$/ $node/"
	done | awk '{ nodes[$1] = nodes[$1] " " $2 } END { for (v in nodes) print nodes[v] }'
}

lab up 30
eventually 300 "the cluster is healthy" cfs status --check >/dev/null

step "a file spreads beyond the nodes of its filesystem"
cfs fs create home --at /cluster/home --copies 2
cfs fs set home spread=on spread-after=1s
on node1 sh -ec 'head -c 161M /dev/urandom >/tmp/file; cp /tmp/file /cluster/home; cfs sync'
sum=$(on node1 sh -c 'md5sum </tmp/file')
eventually 300 "the file has spread" holds home 'f["spreading"]["bytes"] >> 20 == 160'
eventually 300 "the cluster is healthy" cfs status --check >/dev/null
must_be "the fewest replicas" "$(field home 'f["data"]["fewest_replicas"]')" 2

step "a node with only spread data dies"
read -r victim _ < <(holders) || fail "no other node has spread data"
lab kill "$victim"
eventually 60 "the account lacks a replica" holds home 'f["data"]["fewest_replicas"] == 1'
must_be "the filesystem's own replicas" "$(field home 'f["data"]["own_replicas"]')" 2
must_say "^home .* 1/2 " cfs fs list
must_say 'under_replicated_bytes{.*"home"} [1-9]' cfs metrics
! cfs status --check >/dev/null || fail "the cluster is healthy without $victim"
must_be_whole
lab start "$victim"
eventually 300 "the cluster is healthy" cfs status --check >/dev/null

step "the command for more copies ends when any two nodes may die"
ON_LIMIT=900 on node1 cfs fs set home copies=3
must_be "after the wait" "$(field home 'f["data"]["to_move"], f["data"]["fewest_replicas"] >= 3')" "0 True"
eventually 300 "the cluster is healthy" cfs status --check >/dev/null
cfs scrub home
eventually 120 "the emptied data volumes are gone" has_no_pool_of_two
read -r first second _ < <(holders | awk 'NF > 1') || fail "no two other nodes share a data volume"
lab kill "$first"
lab kill "$second"
eventually 60 "the account lacks two replicas" holds home 'f["data"]["fewest_replicas"] == 1'
must_be_whole
