#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A rebuild keeps the absent replica that has the only good copy of a block. A block that no replica
# has is a loss, which the status, the metrics and the events show until it is acknowledged.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
. "$CFS_SRCDIR/tests/lib/events.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

members() { says node1 '*f["members"]'; }
has() { [[ $(says node1 "$1") == "$2" ]]; }	# EXPRESSION VALUE
is_healthy() { on node1 cfs status --check >/dev/null; }
is_intact() { [[ $(on node1 dd if="$1" iflag=direct bs=1M status=none | md5sum) == "$sum" ]]; }
has_event() { on node2 cfs events | grep -q "$1"; }

lab up 3
for node in node1 node2 node3; do add_hook $node 'echo $CFS_FS >>/run/lost' fs-data-loss/10-log; done
eventually 60 "three replicas are in sync" copies_in_sync node1 3
on node1 cfs fs move root node1 >/dev/null
on node1 cfs fs copies remove root node3 >/dev/null
on node1 sh -ec 'seq 200000 | tee /cluster/kept >/cluster/lost; cfs sync'
sum=$(seq 200000 | md5sum)

step "the only good copy of a block is on a node that stays down"
flip_byte node1 "$(backing_file node1 /cluster/kept)" 500000
on node1 cfs fs rebuild-after 1s >/dev/null
lab kill node2
eventually 60 "the replica is rebuilt" has '*f["in_sync"]' "node1 node3"
lab kill node1 cfsd
lab start node1
eventually 60 "the damage is known after a restart" \
	has '*f["in_sync"], f["damaged"], f["loss"]' "node1 node3 True None"
must_be "the members" "$(members)" "node1 node2 node3"
lab start node2
eventually 90 "the block is repaired, and the surplus replica goes" \
	has 'len(f["members"]), f["damaged"]' "2 False"
is_intact /cluster/kept || fail "the file is not repaired"
eventually 60 "the cluster is healthy" is_healthy

step "a block is damaged on every replica"
for node in $(members); do flip_byte "$node" "$(backing_file node1 /cluster/lost)" 500000; done
must_fail "Input/output error" on node1 dd if=/cluster/lost of=/dev/null iflag=direct bs=1M
on node1 rm /cluster/lost
eventually 90 "only the loss is left" has '*[p["kind"] for p in s["problems"]]' loss
must_be "its causes" "$(says node1 '*f["loss"]["causes"]')" damaged-blocks
must_contain "the status" "$(on node2 cfs status)" "DATA LOSS: filesystem root" \
	"cfs fs acknowledge-loss root"
must_contain "the metrics" "$(on node2 cfs metrics)" \
	'cfs_filesystem_data_loss{cluster="cfs",filesystem="root"} 1'
eventually 20 "there is an event" has_event "fs-data-loss.*fs=root"
hook_has_run() { for node in node1 node2 node3; do ! has_line $node /run/lost ^root$ || return 0; done; false; }
eventually 20 "its hook has run" hook_has_run

step "the loss outlasts its server, until it is acknowledged"
server=$(says node1 'f["server"]')
lab kill "$server" cfsd
lab start "$server"
eventually 60 "the replicas are in sync" has '*[p["kind"] for p in s["problems"]]' loss
must_fail "not acknowledged" on node1 cfs status --check
must_fail "no filesystem" on node1 cfs fs acknowledge-loss nothing
must_contain "the answer" "$(on node3 cfs fs acknowledge-loss root)" "acknowledged that some blocks"
eventually 60 "the cluster is healthy" is_healthy
eventually 20 "there is an event" has_event "fs-loss-acknowledged.*fs=root"
must_contain "a second answer" "$(on node3 cfs fs acknowledge-loss root)" "no loss to acknowledge"
