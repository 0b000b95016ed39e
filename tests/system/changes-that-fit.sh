#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A command refuses a change whose data would not fit. One that gets stuck later can be taken back.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/data-account.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT
nodes=(node1 node2 node3)

settings() { field one 'f["copies_due"], f["spread"], f["code"], f["in_sync"], f["pending"]'; }
leave_free() { on "$1" sh -ec 'fallocate -l $(($(df -m --output=avail /var/lib/cfs | tail -n 1) - $0))M /var/lib/cfs/filler' "$2"; } # NODE MIB
is_refused() { must_fail "would need" cfs "$@"; }

lab up 3 --disk 160m
cfs fs create one --at /cluster/one --copies 1 --spread on
cfs fs set one spread-after=1s
await_health
on node1 sh -ec 'head -c 310M /dev/urandom >/tmp/file; dd if=/tmp/file of=/cluster/one/file bs=4M conv=fsync status=none'
eventually 90 "the file has spread" holds one 'f["spreading"]["bytes"] >> 20 >= 308 and not f["pending"]'

step "each command refuses what does not fit, and changes nothing"
before=$(settings)
other=$(field one '"node2" if f["in_sync"] == ["node1"] else "node1"')
is_refused fs set one code=2+1
is_refused fs set one copies=2
is_refused fs set one spread=off
is_refused fs copies add one "$other"
is_refused node drain node3
is_refused node set node3 use=witness
must_fail "would need" cfs node drain --dry-run node3
must_be "the settings" "$(settings)" "$before"

step "a replica is measured, with what only snapshots have"
on node1 truncate -s 60M /cluster/one/file /tmp/file
cfs fs create plain --at /cluster/plain --on node1
eventually 60 "the space is back" on node1 sh -c 'test $(df -m --output=avail /cluster/plain | tail -n 1) -gt 60'
on node1 dd if=/dev/zero of=/cluster/plain/old bs=1M count=40 conv=fsync status=none
cfs snapshot create plain kept
on node1 rm /cluster/plain/old
leave_free node2 45
is_refused fs move plain node2
is_refused fs copies add plain node2
on node2 rm /var/lib/cfs/filler
cfs fs destroy plain --force --yes

step "a code that fitted is taken back after the disks have filled"
eventually 60 "the code fits" cfs fs set one code=2+1 code-after=1s
eventually 90 "the file is coded" holds one 'f["data"]["coded"] >> 20 >= 58'
eventually 60 "the replicas are deleted" holds one 'not f["spreading"]["busy"]'
for node in "${nodes[@]}"; do leave_free "$node" 30; done
cfs fs set one code=off
holds one 'f["data"]["coded"] == 0' || fail "$(cfs fs show one)"
on node1 cmp /cluster/one/file /tmp/file
