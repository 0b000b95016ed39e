#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node that was down while a coded file was removed frees its shards when it returns.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/data-account.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

nr_shards() { on "$1" sh -c 'find /var/lib/cfs/fs/1000*/data -type f -size +500k ! -name "000000000000000[01]" | wc -l'; }
has_no_shards() { (($(nr_shards "$1") == 0)); }

lab up 3
cfs fs set root spread=on spread-after=1s code=2+1 code-after=1s
await_health
on node1 dd if=/dev/zero of=/cluster/file bs=4M count=6 conv=fsync status=none
eventually 90 "the file is coded" holds root 'f["data"]["coded"] >> 20 >= 23 and not f["spreading"]["busy"]'
cfs fs move root node1 >/dev/null

lab crash node3
eventually 60 "node3 is down" status_says "node3 is not up"
on node1 rm /cluster/file
eventually 90 "the others have freed their shards" has_no_shards node2
! has_no_shards node3 || fail "node3 had no shards"
lab start node3
eventually 90 "node3 has freed its shards" has_no_shards node3
