#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A backup whose sync takes 25 s stays in sync if the primary's disk is slow too.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
trap lab_cleanup EXIT

slow_down() # NODE SECONDS
{
	stop_cfsd "$1"
	on "$1" env "CFS_FAULT=file_sync:sleep=$2" sh -c 'cfsd 2>>/tmp/cfsd.log'
	eventually 60 "the cluster is healthy" is_healthy
}

lab up 3
eventually 60 "the cluster is healthy" is_healthy
slow_down node1 5
slow_down node2 25
on node3 cfs fs move root node1
on node3 dd if=/dev/urandom of=/cluster/file bs=1M count=2 conv=fsync status=none
for node in node1 node2; do on $node grep -q "injecting the fault file_sync" /tmp/cfsd.log; done
must_be "the backups that were let go" "$(on node1 grep -c "cannot make its copy durable" /tmp/cfsd.log)" 0
is_healthy
