#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A scrub reads the disk, not memory. A bit flips beneath the page cache in each kind of file of a
# sole replica. The scrub must repair it from memory, so that nothing is missing after a power loss.
# A table that memory lacks cannot be repaired: that replica is replaced, or the damage is reported.
#
#   scrub-disk.sh [ext4|xfs]...
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

[[ $# -gt 0 ]] || set -- ext4 xfs
for disk; do requires_program "mkfs.$disk"; done
replica=/var/lib/cfs/fs/1
round=0

ledger() { on node1 python3 "$CFS_SRCDIR/tests/lib/synced_files.py" "$1" /cluster/files /var/log/journal "${@:2}"; }
newest() { on "$1" sh -c "ls $replica/$2 | tail -n 1"; }	# NODE PATTERN
size_of() { on "$1" stat -c %s "$2"; }
repairs() { says node1 'sum(r["blocks_repaired"] for r in f["replicas"])'; }
is_healthy() { on node1 cfs status --check >/dev/null; }

scrub_repairs() # WHAT COUNT
{
	local before text
	before=$(repairs)
	text=$(on node1 cfs scrub --rate 1G) || fail "$1: $text"
	must_be "the repairs of $1" $(($(repairs) - before)) "$2"
}

survives_power_loss()
{
	lab kill node1 mount.fuse.cfs
	lab lose-power node1 --seed 0
	lab start node1
	ledger verify || fail "synced files are missing"
	eventually 60 "the cluster is healthy" is_healthy
	! lab log node1 | grep ' error ' | grep -v ' scrub: \|replacing it' || fail "the restart found damage"
}

is_repaired() # WHAT FILE OFFSET [uncached]
{
	local before
	step "$disk: a bit flips in $1"
	before=$(byte_on_disk node1 "$2" "$3")
	if [[ -n ${4:-} ]]; then lab disk node1 flip "$2" "$3"; else flip_beneath_cache node1 "$2" "$3"; fi
	[[ $(byte_on_disk node1 "$2" "$3") != "$before" ]] || fail "nothing has flipped"
	scrub_repairs "$1" 1
}

sole_replica()
{
	local file size
	lab up 1 --disk "$disk:400m"
	ledger write $((++round))
	# A restart turns the log into a table.
	survives_power_loss
	ledger write $((++round))
	scrub_repairs "an intact replica" 0

	file=$(newest node1 'meta/*.ldb') size=$(size_of node1 "$file")
	is_repaired "a table's first block" "$file" 10
	is_repaired "a table's index" "$file" $((size - 60))
	is_repaired "a table's footer" "$file" $((size - 10))
	is_repaired "the manifest" "$(newest node1 'meta/MANIFEST-*')" 20 uncached
	is_repaired CURRENT "$replica/meta/CURRENT" 12 uncached
	is_repaired origin "$replica/origin" 8 uncached
	is_repaired "the log" "$(newest node1 'meta/*.log')" 100 uncached
	# Large read-ahead makes folios that are larger than the step of a scrub.
	on node1 sh -c 'head -c 16M /dev/urandom >/cluster/large && cfs sync && md5sum /cluster/large >/var/log/sum'
	on node1 sh -c 'blockdev --setra 8192 "$(findmnt -no SOURCE /run/disk)"'
	is_repaired "file data" "$(backing_file node1 /cluster/large)" 13000000
	survives_power_loss
	on node1 md5sum --quiet -c /var/log/sum

	ledger write $((++round))
	ledger append 3
	is_repaired "the intent log" "$replica/data/01/0000000000000001" 100
	survives_power_loss

	step "$disk: a bit flips in the redo slots, and cfsd is killed"
	ledger write $((++round))
	ledger overwrite 2
	for at in 200 $((200 + (64 << 20))); do
		lab disk node1 flip "$replica/data/00/0000000000000000" "$at" 2>/dev/null || true
	done
	on node1 cfs scrub --rate 1G >/dev/null
	lab kill node1
	lab start node1
	ledger verify

	step "$disk: a table is damaged, and not in the page cache"
	file=$(newest node1 'meta/*.ldb')
	lab disk node1 flip "$file" $(($(size_of node1 "$file") - 10))
	text=$(on node1 cfs scrub --rate 1G) && fail "the scrub has missed it: $text"
	[[ $text != *"no damage remains"* ]] || fail "$text"
	must_contain "the log" "$(lab log node1)" "$file is damaged"
	lab down
}

# LevelDB may still be writing the newest table, or merging it with others.
tables_rest() { on "$1" sh -ec 'cd "$1"; before=$(ls -l *.ldb); sleep 2; test "$before" = "$(ls -l *.ldb)"' - "$replica/meta"; }
two_replicas()
{
	local node file
	lab up 2 --disk "$disk:400m"
	eventually 60 "two replicas are in sync" copies_in_sync node1 2
	ledger write $((++round))
	for node in node2 node1; do
		step "$disk: a table of $node is damaged, and not in the page cache"
		on node1 cfs fs move root node1 >/dev/null
		# LevelDB's write buffer is 1 MiB on this disk.
		on node1 python3 -c 'import os
for i in range(40): os.setxattr("/cluster", "user.pad", os.urandom(60000)); os.fsync(os.open("/cluster", 0))'
		eventually 30 "the tables of $node no longer change" tables_rest "$node"
		file=$(newest "$node" 'meta/*.ldb')
		lab disk "$node" flip "$file" $(($(size_of "$node" "$file") - 10))
		on node1 cfs scrub --rate 1G >/dev/null || true
		must_contain "the log of $node" "$(lab log "$node")" "$file is damaged"
		eventually 60 "a scrub finds two good replicas" scrub_is_clean node1
		ledger verify
	done
	lab down
}

for disk; do sole_replica; done
two_replicas
