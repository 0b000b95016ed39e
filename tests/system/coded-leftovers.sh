#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The shards of a removed file leave a node that was down, even if the primary has changed and has
# swept meanwhile.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

has_no_shards() { [[ -z $(shard_files_on "$1") ]]; } # NODE

lab up 4 --disk 200m
cfs fs move root node1 >/dev/null
cfs fs set root spread=on spread-after=1s pack=on pack-after=1s code=2+2 code-after=1s >/dev/null
on node1 sh -ec 'head -c 20M /dev/urandom >/cluster/file; cfs sync'
eventually 120 "all data is coded" is_coded root 20000000
has_no_shards node4 && fail "node4 has no shards"

step "the file is removed while node4 is down"
kill_nodes node4
on node1 rm /cluster/file
eventually 60 "node1 has no shards" has_no_shards node1

step "a new primary sweeps, because a filesystem is destroyed"
cfs fs move root node2 >/dev/null
cfs fs create other --at /cluster/other >/dev/null
cfs fs destroy other --force >/dev/null
sleep 3
eventually 60 "the sweep has ended" holds root "not f['spreading']['busy']"

step "node4 returns"
lab start node4
await_health
eventually 20 "node4 has no shards" has_no_shards node4
