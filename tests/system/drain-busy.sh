#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A drain waits for a node that takes long to say what its jobs depend on.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

lab up 3
on node1 cfs balance off
lab kill node2 cfsd cfs-migrated
on node2 env CFS_FAULT=depends_asked:stop sh -c 'cfsd 2>>/tmp/cfsd.log'
eventually 60 "the cluster is healthy" on node1 cfs status --check >/dev/null
on node1 sh -c 'cd /; setsid -f sleep 1001 </dev/null >/dev/null 2>&1'
eventually 30 "the job runs" on node1 pgrep -fx "sleep 1001" >/dev/null
on node1 cfs migrate "$(on node1 pgrep -fx "sleep 1001")" node2

on node1 cfs node drain --processes --dry-run node1 &
drain=$!
eventually 60 "node2 is asked" on node2 pgrep -r T -x cfs-migrated >/dev/null
sleep 12 # longer than the drain waits for other answers
on node2 kill -CONT "$(on node2 pgrep -r T -x cfs-migrated)"
wait "$drain" || fail "the drain has not waited"
