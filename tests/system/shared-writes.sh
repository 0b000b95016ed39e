#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Stores, writes, copies and appends of several nodes meet in one file, and none undoes another.
# CFS_SECONDS sets the length of each case.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
export ON_LIMIT=900

lab up 3
# A mount must see its callers in /proc, so the writers use three mounts of one node.
on node2 sh -c 'for m in b c; do mkdir /run/$m && mount -t fuse.cfs cfs /run/$m || exit; done'
tops=(/cluster/d /run/b/d /run/c/d)
# check CASE SECONDS MOUNTS
check() { on node2 python3 "$CFS_SRCDIR/tests/lib/shared_writes.py" "$1" "$2" "${tops[@]:0:$3}"; }
seconds=${CFS_SECONDS:-2}
on node1 mkdir /cluster/d

step "one mount"
for case in one-node copy-head copy-tail append-beside-store; do
	check $case "$seconds" 1
done

step "appends beside stores, with threads that wait for a processor"
runs=()
for ((i = 0; i < 3 * $(nproc) && i < 24; i++)); do
	check append-beside-store "$seconds" 1 &
	runs+=($!)
done
for run in "${runs[@]}"; do wait "$run"; done

step "two mounts"
for case in store-and-write store-beside-write truncation append-flag append-flag-once \
	append-pieces no-append append-beside-store extend-beside-store; do
	check $case "$seconds" 2
done

step "AIO and io_uring, whose flags the mount cannot see"
for case in append-aio append-ring stripes-ring overwrite-ring no-append-ring; do
	check $case "$seconds" 2
done

for ack in node copies; do
	step "three mounts with ack=$ack, while the server dies"
	on node1 cfs fs set root ack=$ack
	for case in store-and-write append-flag; do
		eventually 60 "all are in sync" copies_in_sync node2 3
		on node2 cfs fs move root node1
		check $case $((seconds + 3)) 3 &
		writers=$!
		sleep 1
		lab kill node1 cfsd
		wait $writers
		lab start node1
	done
done
