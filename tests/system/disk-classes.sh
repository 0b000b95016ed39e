#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A cluster with SSDs and hard disks puts metadata on the former and bulk data on the latter, and
# follows other settings while programs write.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
exec </dev/null
trap lab_cleanup EXIT

nodes=(node1 node2 node3)
# The classes of the disks that have replicas whose names begin so.
classes_of() { disks_say node1 "*sorted({d['class'] for d in disks for r in d['replicas'] if r.startswith('$1')})"; }
lies_on() { [[ $(classes_of "$1") == "$2" ]]; }
has_one_class_each() { lies_on root ssd && lies_on .data hdd; }

lab up 3 --disk 500m
eventually 60 "three replicas are in sync" copies_in_sync node1 3

step "a guessed class moves nothing, and a class that is missing is refused"
must_say "which is a guess" add_disk node1 slow 2G
for node in node2 node3; do add_disk $node slow 2G >/dev/null; done
must_fail "class=ssd or class=hdd" cfs disk set /run/slow class=tape
must_fail "not a disk of this node" cfs disk set /run/none class=hdd
must_be "the classes of root" "$(field root 'f["class"], f["data_class"]')" "auto auto"
for node in "${nodes[@]}"; do cfs disk set /run/slow class=hdd --node "$node" >/dev/null; done
must_fail "needs such a disk on 3 nodes" cfs fs set root class=ssd

step "with both classes, the cluster chooses by itself"
for node in "${nodes[@]}"; do cfs disk set /var/lib/cfs class=ssd --node "$node" >/dev/null; done
eventually 90 "root has its classes" holds root '(f["class"], f["data_class"]) == ("ssd", "hdd")'
create_fs home 30M
cfs fs set home spread-after=1s >/dev/null
eventually 180 "metadata is on SSDs, and data on hard disks" has_one_class_each
eventually 90 "so is a new filesystem" lies_on home ssd
end_if_short

step "the classes change while programs write"
start_writers home
cfs fs set home class=hdd >/dev/null
lies_on home hdd || fail "$(cfs disk list)"
cfs fs set home data-class=ssd >/dev/null
holds home 'f["data"]["to_move"] == 0' || fail "$(cfs fs show home)"
lies_on .data "hdd ssd" || fail "$(cfs disk list)"
stop_writers
await_health
must_equal_twins home

step "a class outlasts a restart"
stop_cfsd node1
lab start node1
await_health
must_be "the disks of node1" "$(disks_say node1 "*[(d['class'], d['class_guessed']) for d in disks if d['node'] == 'node1']")" "('ssd', False) ('hdd', False)"

step "a command waits only for the class that it sets"
cfs disk set /run/slow class=ssd --node node1 >/dev/null
must_fail "needs such a disk on 3 nodes" cfs fs set root class=hdd
eventually 30 "the replica of home on node1 lies on the wrong class" lies_on home ssd
cfs fs set home data-class=ssd >/dev/null

step "a new replica is refused on a node from which it would move on"
cfs fs create single --at /cluster/single --copies 1 --spread on >/dev/null
cfs fs set single class=hdd >/dev/null
must_fail "node1 has no disk of the class of single" cfs fs copies add single node1
cfs fs set single class=any >/dev/null
must_say "has a verified replica on node1" cfs fs copies add single node1
