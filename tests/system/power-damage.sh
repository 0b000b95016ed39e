#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Damage meets a power loss or a failed sync. The replicas keep their blocks, so one good copy is
# enough, and a resync fetches only what differs on the disk.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
requires_lab
requires_program python3
requires_program mkfs.ext4
trap lab_cleanup EXIT

in_sync() { eventually 90 "three replicas are in sync" copies_in_sync node1 3; }
sum_on() { on "$1" sh -c "dd if=$2 bs=1M iflag=direct status=none | md5sum"; }	# NODE FILE
resyncs() { lab log node3 | sed -n 's/.*root: complete at .* \([0-9]*\) MiB fetched.*/\1/p'; }
has_resynced() { (($(resyncs | wc -l) > before)); }
damage() # OFFSET NODE...
{
	local node
	for node in "${@:2}"; do
		flip_byte "$node" "$file" "$1"
		on "$node" sync "$file"
	done
}
overwrite() # MIB
{
	on node1 sh -ec "head -c 2M /dev/urandom >/tmp/new
		for to in /tmp/data /cluster/data; do
			dd if=/tmp/new of=\$to bs=1M seek=$1 conv=notrunc,fsync status=none
		done"
	sum=$(on node1 sh -c 'md5sum </tmp/data')
}
must_be_intact()
{
	local node
	must_be "the file" "$(sum_on node2 /cluster/data)" "$sum"
	eventually 60 "a scrub is clean" scrub_is_clean node1
	must_be "the uncertain blocks" "$(scrub_says node1 'r["blocks_uncertain"]' --status)" 0
	for node in node1 node2 node3; do
		must_be "the disk of $node" "$(sum_on "$node" "$file")" "$sum"
	done
}

lab up 3 --disk ext4:512m
in_sync
on node1 cfs fs move root node1 >/dev/null
on node1 sh -ec 'head -c 32M /dev/urandom >/tmp/data; cp /tmp/data /cluster/data; cfs sync'
file=$(backing_file node1 /cluster/data)

step "the node with the only good copy of a block loses power"
damage 500000 node1 node2
before=$(resyncs | wc -l)
lab lose-power node3 --seed 0
overwrite 10
lab start node3
eventually 90 "node3 has resynced" has_resynced
in_sync
must_be_intact
must_be "the MiB that node3 has fetched" "$(resyncs | tail -n 1)" 2

step "its disk refuses writes, which stay in the page cache"
before=$(resyncs | wc -l)
# A commit of ext4's journal meanwhile would make the disk read-only until it is mounted again.
on node3 sh -ec 'mount -o remount,commit=600 /run/disk; sync -f /run/disk'
lab disk node3 fail write
overwrite 2
lab disk node3 mend
on node3 mount -o remount,commit=5 /run/disk
eventually 90 "node3 has resynced" has_resynced
in_sync
must_be "the disk of node3 before a scrub" "$(sum_on node3 "$file")" "$sum"
must_be_intact

step "the nodes lose power one after the other, and only the first has the last changes on its disk"
on node1 sh -c 'for i in 1 2 3; do mkdir /cluster/late$i; sleep 1.2; done'
on node3 sync -f /var/lib/cfs
lab lose-power node3 --seed 0
eventually 30 "node3 has left" copies_in_sync node1 2
sleep 1
lab lose-power node1 node2 --seed 0
for node in node1 node2 node3; do lab start "$node"; done
in_sync
must_be "the reported loss" "$(says node1 'f["loss"]')" None

step "all nodes lose power, and each has the only good copy of a block"
damage 1000000 node1 node2
damage 9000000 node1 node3
damage 30000000 node2 node3
lab lose-power node1 node2 node3 --seed 0
for node in node1 node2 node3; do lab start "$node"; done
must_be "the first read" "$(sum_on node3 /cluster/data)" "$sum"
in_sync
must_be_intact

step "a block that a scrub has found lost stays lost"
damage 12000000 node1 node2 node3
must_fail "LOST" on node1 sh -c 'cfs scrub >&2'
lab lose-power node1 node2 node3 --seed 0
for node in node1 node2 node3; do lab start "$node"; done
in_sync
must_fail "Input/output error" on node2 dd if=/cluster/data of=/dev/null bs=1M iflag=direct
must_fail "LOST" on node1 sh -c 'cfs scrub >&2'
