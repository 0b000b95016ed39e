#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The status and the notifications judge space by what users can write, while no disk is full.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/notify.sh"
exec </dev/null

as_user() { on node1 setpriv --reuid 1234 --clear-groups "$@"; }
free_mib() { on node1 df -m --output=avail /cluster | tr -dc 0-9; }
status_has() { [[ $(cfs status) == *"$1"* ]]; }
has_told() { [[ $(raised) == *"$1"* ]]; }

lab up 1 --disk 400m
start_catcher node1
await_health
cfs notify set --after 2s
cfs notify add hook webhook "$url/hook" >/dev/null
on node1 install -d -o 1234 /cluster/dir

step "a filesystem is nearly full before its disk is"
as_user dd if=/dev/zero of=/cluster/dir/old bs=1M count=20 status=none
as_user fallocate -l $(($(free_mib) - 30))M /cluster/dir/large
eventually 30 "the status warns" status_has "NEARLY FULL: filesystem root"
must_be "the filling disks" "$(says node1 'sum(n["disk_filling"] for n in s["nodes"])')" 0
cfs status --check
await_problem filesystem_filling:root

step "a snapshot that makes room is reported"
cfs snapshot schedule root --monthly 1
eventually 30 "the schedule takes one" on node1 sh -c 'ls /cluster/.snapshots | grep -q ^auto-'
as_user rm /cluster/dir/old
as_user dd if=/dev/zero of=/cluster/dir/new bs=1M count=40 conv=fsync status=none
status_has "SNAPSHOT REMOVED: the snapshot auto-" || fail "$(cfs status)"
eventually 90 "a message tells of it" has_told snapshot_removed:root

step "a user's ENOSPC is a problem"
must_fail "No space left" as_user dd if=/dev/zero of=/cluster/dir/rest bs=1M
must_fail "DEGRADED: cluster cfs: filesystem root is full" cfs status --check
must_be "the full disks" "$(says node1 'sum(n["disk_full"] for n in s["nodes"])')" 0
eventually 90 "a message tells of it" has_told filesystem_full:root
as_user rm /cluster/dir/large
await_health
must_be "the warnings" "$(says node1 '*[w["kind"] for w in s["warnings"]]')" snapshot_removed
