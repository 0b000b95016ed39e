#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node returns after its replicas were rebuilt elsewhere. It removes them from its added disk too.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
exec </dev/null
trap lab_cleanup EXIT

NAMES=(one two three four five six)
has_left_node1() { [[ $(fs_says "$1" "len(f['in_sync']) == 2 and 'node1' not in f['in_sync']") == True ]]; }
holds_none() { [[ $(disks_say node1 "*[r for d in disks for r in d['replicas'] if d['dir'] == '/run/a' and r[0] != '.']") == '' ]]; }

lab up 3 --disk 400m
eventually 60 "three replicas are in sync" copies_in_sync node1 3
add_disk node1 a 2G
for name in "${NAMES[@]}"; do
	create_fs "$name" 8M --copies 2
done
! holds_none || fail "$(on node1 cfs disk list)"

step "node1 is away while its replicas are replaced"
stop_cfsd node1
on node3 cfs fs rebuild-after 1s
for name in "${NAMES[@]}"; do
	eventually 120 "$name has left node1" has_left_node1 "$name"
done
on node3 cfs fs rebuild-after 1h

step "it returns with its old configuration"
lab start node1
eventually 60 "the disk holds none of them" holds_none
on node1 timeout 60 cfs disk remove /run/a
must_equal_twins "${NAMES[@]}"
