#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A machine at a load of 30 has no false failover, and loses no replica. CFS_LOAD_SECONDS (20).
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
chrt --fifo 1 true 2>/dev/null || skip "needs real-time priority for the cluster thread"
trap lab_cleanup EXIT

seconds=${CFS_LOAD_SECONDS:-20}
export ON_LIMIT=$((seconds + 120))
epoch() { says node1 'f["epoch"]'; }

lab up 3
eventually 30 "all replicas are in sync" copies_in_sync node1 3
on node2 mkdir /cluster/d
before=$(epoch)

step "thirty busy processes on the primary's node, and a writer on another"
on node1 sh -c 'for i in $(seq 30); do timeout "$0" sh -c "while :; do :; done" & done; wait' "$seconds" &
busy=$!
written=$(on node2 bash -ec 'for ((i = 0; SECONDS < $0; i++)); do
	dd if=/dev/zero of=/cluster/d/f bs=64k count=4 conv=fsync status=none
done; echo $i' "$seconds")
wait "$busy"
((written > 0)) || fail "the writer wrote nothing"
must_be "the epoch, which a failover or a lost replica raises," "$(epoch)" "$before"
