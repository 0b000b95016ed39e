#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# How often all daemons together copy a written byte in user space, on its way from a client without
# a replica to three replicas. tests/lib/count_copies.c counts.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
! ldd "$CFS_BUILDDIR/cfsd/cfsd" | grep -E 'lib[at]san' || skip "a sanitizer replaces memcpy"
trap lab_cleanup EXIT
preload=$(realpath "$CFS_BUILDDIR/tests/lib/count_copies.so")
nodes=(node1 node2 node3 node4)
MIB=128 MOST_TENTHS=80

start_counted() { on "$1" env LD_PRELOAD="$preload" CFS_COPIES=/run/copies "${@:2}"; } # NODE COMMAND...
counted() { on "$1" od -An -tu8 /run/copies; } # NODE

# This is the path through the primary. Spread data bypasses it, and node4 would store some.
CFS_SPREAD=off lab up ${#nodes[@]} --no-mount
eventually 30 "three replicas are in sync" copies_in_sync node1 3
for node in "${nodes[@]}"; do
	lab kill "$node"
	on "$node" truncate -s 8 /run/copies
	# The TLS threads of a larger machine trade copies for processors.
	start_counted "$node" cfsd --tls-threads 0
done
start_counted node4 mount.fuse.cfs cfs /cluster
on node2 mount.fuse.cfs cfs /cluster
eventually 30 "the replicas are in sync again" copies_in_sync node1 3
must_be "whether node4 has a replica" "$(says node1 '"node4" in f["in_sync"]')" False
on node4 sh -c "head -c ${MIB}M /dev/urandom >/tmp/source"

for size in 1M 64K; do
	before=() total=0
	for i in "${!nodes[@]}"; do before[i]=$(counted "${nodes[i]}"); done
	on node4 dd if=/tmp/source of=/cluster/$size bs=$size conv=fsync status=none
	for i in "${!nodes[@]}"; do
		tenths=$((($(counted "${nodes[i]}") - before[i]) * 10 / (MIB << 20)))
		step "writes of $size: ${nodes[i]} copies a byte $((tenths / 10)).$((tenths % 10)) times"
		total=$((total + tenths))
	done
	step "writes of $size: $((total / 10)).$((total % 10)) times in all"
	((total >= 10)) || fail "not even the copy into the write-back batch was counted"
	((total <= MOST_TENTHS)) || failed=$size
	on node4 cat /tmp/source | on node2 cmp - /cluster/$size
done
[[ -z ${failed:-} ]] || fail "writes of $failed are copied more than $((MOST_TENTHS / 10)) times"
