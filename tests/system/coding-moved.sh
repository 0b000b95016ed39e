#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A shard volume that has moved, and whose directory is then lost, is rebuilt at once.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

holder() { shards_say "*[v['server'] for v in shards if v['name'] == '$volume']"; }

lab up 5 --disk 400m
cfs fs create home --at /cluster/home --on node1,node2,node3 --spread on
write_samples node2 /cluster/home/d
sums=$(sums_of node2 home/d)
cfs fs set home spread-after=1s pack=on pack-after=1s code=2+2 code-after=1s >/dev/null
cfs fs rebuild-after 1h >/dev/null
eventually 180 "all data is coded" is_coded home 13000000
await_health

volume=$(shards_say "max(shards, key=lambda v: v.get('bytes', 0))['name']")
cfs fs copies remove "$volume" "$(holder)"
await_health
node=$(holder)
stop_cfsd "$node"
on "$node" rm -r "/var/lib/cfs/fs/$((10 ** 9 + ${volume#.data-}))"
lab start "$node"
eventually 60 "another volume has the slot" shards_hold "all(v['name'] != '$volume' for v in shards)"
await_health
must_have_sums node1 home/d "$sums"
