#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Nodes go back to 19acdda, which writes without checksums, and are upgraded again. That is no
# damage. Meanwhile cfs scrub and cfs status name the nodes that are too old.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
requires_lab
requires_program python3
nodes=(node1 node2 node3)
out=$(mktemp -d -p /var/tmp)	# every node sees it
trap 'remove_after_lab "$out"' EXIT
stage_release 19acdda "$out/old"
stage_build "$CFS_BUILDDIR" "$out/new"

count_in_log() { lab log "$1" | grep -cE "$2" || true; }	# NODE PATTERN
has_logged() { (($(count_in_log "$1" "$2") > $3)); }		# NODE PATTERN COUNT-BEFORE
has_stopped() { ! on "$1" pidof cfsd cfs-migrated mount.fuse.cfs >/dev/null; }
serve() { on "$1" cfs fs move root "$1" >/dev/null; }

switch_node() # NODE old|new
{
	local back='root: (standby|serving) at epoch' before
	step "$1 gets the $2 version"
	on "$1" sh -c 'umount /cluster && pkill -TERM -x cfsd'
	eventually 30 "the daemons of $1 have stopped" has_stopped "$1"
	before=$(count_in_log "$1" "$back")
	install_programs "$1" "$out/$2"
	lab start "$1"
	eventually 60 "$1 is back" has_logged "$1" "$back" "$before"
	eventually 60 "all replicas are in sync" copies_in_sync "$1" 3
}

# Overwrites whole and partial blocks, truncates and appends, in the cluster and in a copy outside.
change() # NODE
{
	head -c 300000 /dev/urandom >"$out/piece"
	on "$1" sh -ec 'for file in /cluster/file "$1/file"; do
			dd if="$1/piece" of="$file" bs=100001 seek=2 conv=notrunc status=none
			truncate -s -5000 "$file"
			cat "$1/piece" >>"$file"
		done; cfs sync' sh "$out"
}

every_replica_is_right()
{
	local node
	for node in "${nodes[@]}"; do
		serve "$node"
		on "$node" dd if=/cluster/file iflag=direct bs=1M status=none | cmp - "$out/file" ||
			fail "$node serves wrong bytes"
	done
}

scrub_finds_no_damage() # EXPECTED: whether it adds checksums
{
	must_be "the scrub" \
		"$(scrub_says node1 'status, r["blocks_repaired"], r["checksums_added"] > 0')" "0 0 $1"
}

lab up 3 --no-start
for node in "${nodes[@]}"; do
	install_programs "$node" "$out/old"
	lab start "$node"
done
eventually 60 "all replicas are in sync" copies_in_sync node1 3
head -c 1M /dev/urandom >"$out/file"
on node1 cp "$out/file" /cluster/file

switch_node node1 new
serve node2
must_fail "its server node2 runs an older version of CFS" on node1 cfs scrub
must_contain "the status" "$(on node1 cfs status)" "scrub of root: unknown, because node2 runs an older"
must_be "the status as JSON" "$(says node1 'f["scrub"], f["damaged"], s["health"]')" "None None healthy"
serve node1
text=$(on node1 cfs scrub) && fail "a scrub without two replicas succeeded: $text"
must_contain "the report" "$text" "NOT FULLY CHECKED" "node2 runs an older" "node3 runs an older"
switch_node node2 new
switch_node node3 new
scrub_finds_no_damage True
scrub_finds_no_damage False

step "one standby goes back while the others write"
serve node1
switch_node node3 old
change node1
switch_node node3 new
every_replica_is_right
must_be "the scrub" "$(scrub_says node1 'status, r["blocks_repaired"]')" "0 0"

step "all nodes go back, and write"
for node in "${nodes[@]}"; do switch_node "$node" old; done
change node2
for node in "${nodes[@]}"; do switch_node "$node" new; done
every_replica_is_right
scrub_finds_no_damage True
must_be "the repairs" "$(says node1 '[r["blocks_repaired"] for r in f["replicas"]]')" "[0, 0, 0]"
for node in "${nodes[@]}"; do
	must_be "the damage in the log of $node" "$(count_in_log "$node" 'is damaged|differs from')" 0
done

step "the new checksums work"
serve node1
flip_byte node1 "$(backing_file node1 /cluster/file)" 250000
every_replica_is_right
must_be "the repairs" "$(says node1 '[r["blocks_repaired"] for r in f["replicas"]]')" "[1, 0, 0]"
