#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Objects take neither page cache nor an intent log, and a mount reads those of its own node
# without TCP.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/data-account.sh"
requires_lab
requires_program fincore
requires_program mkfs.ext4
exec </dev/null
trap lab_cleanup EXIT

loopback_bytes() { on node2 awk '$1 == "lo:" { print $2 }' /proc/net/dev; }
objects_are_uncached() # NODE
{
	on "$1" sh -c 'fincore -bnr -o RES,SIZE /var/lib/cfs/fs/1000*/data/*/*' |
		awk '$2 <= 4 * 2^20 { cached += $1; all += $2 } END { exit all < 30 * 2^20 || cached > all / 10 }'
}

lab up 3 --disk ext4:400m
cfs fs create home --at /cluster/home --spread on
eventually 60 "there are data volumes" on node1 sh -c 'ls -d /var/lib/cfs/fs/1000*'
await_health
cfs fs set home spread-after=1s
on node1 dd if=/dev/urandom of=/cluster/home/file bs=1M count=33 conv=fsync status=none
eventually 90 "the file has spread" holds home 'f["spreading"]["bytes"] >> 20 == 32'

step "what a write leaves behind"
for node in node1 node2 node3; do
	eventually 10 "the objects of $node have left its page cache" objects_are_uncached $node
	must_be "the intent logs of $node" \
		"$(on $node find /var/lib/cfs/fs -path '*/1000*/data/01/0000000000000001' -size +0)" ""
done

step "a read on a node that has all objects"
before=$(loopback_bytes)
must_be "the size" "$(on node2 sh -c 'cat /cluster/home/file | wc -c')" $((33 << 20))
(($(loopback_bytes) - before < 4 << 20)) || fail "the objects came through TCP"
