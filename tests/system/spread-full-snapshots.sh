#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A scheduled snapshot makes room on a full node that has only its spread data.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/data-account.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

scheduled() { cfs snapshot list old --no-space | grep -o '^auto-[0-9-]*'; }
has_scheduled() { [[ $(scheduled | wc -l) -ge $1 ]]; }
free_mib() { on node1 df -m --output=avail "$1" | tr -dc 0-9; }

lab up 2 --disk 200m
cfs fs create old --at /cluster/old --on node1
cfs fs create new --at /cluster/new --on node2
for fs in old new; do cfs fs set "$fs" spread=on spread-after=1s; done
await_health

step "the first of two snapshots keeps a removed file"
on node1 dd if=/dev/zero of=/cluster/old/file bs=1M count=150 conv=fsync status=none
eventually 90 "the file has spread" holds old 'f["spreading"]["bytes"] >> 20 >= 149'
cfs snapshot schedule old --minutely 60
eventually 90 "a snapshot is taken" has_scheduled 1
on node1 sh -ec 'rm /cluster/old/file; cfs sync'
with_file=$(scheduled | wc -l)
eventually 90 "another one is taken" has_scheduled $((with_file + 1))
kept=$(scheduled | tail -n 1)

step "a writer on the other node needs that space"
on node2 dd if=/dev/zero of=/cluster/new/file bs=1M count=$(($(free_mib /cluster/new) + 50)) conv=fsync status=none
must_be "the oldest snapshot" "$(scheduled | sed -n 1p)" "$kept"

step "a snapshot that keeps nothing stays"
must_fail "No space left" on node2 dd if=/dev/zero of=/cluster/new/rest bs=1M count=400 conv=fsync
must_be "the oldest snapshot" "$(scheduled | sed -n 1p)" "$kept"
