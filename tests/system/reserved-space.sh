#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What fallocate has reserved in a filesystem that spreads can be written, whoever fills the disks.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/large-files.sh"
exec </dev/null
trap lab_cleanup EXIT
size=260

as_user() { on "$1" setpriv --reuid 1234 --clear-groups "${@:2}"; } # NODE COMMAND...
fill() { must_fail "No space left" on node3 dd if=/dev/zero of="$1" bs=1M count=2000 conv=fsync; }

lab up 4 --disk 200m
on node1 cfs fs set root copies=2
on node1 cfs fs create spread --at /cluster/spread --copies 3 --spread on
on node1 cfs fs create plain --at /cluster/plain --copies 1 --spread off
eventually 90 "the cluster is healthy" is_healthy
eventually 90 "df shows all disks" holds free_mib -ge $((size + 40))
before=$(free_mib)

step "a range that is larger than any disk counts as used, once"
on node1 install -o 1234 /dev/null /cluster/reserved
as_user node2 fallocate -l ${size}M /cluster/reserved
must_hold free_mib -le $((before - size + 5))
must_fail "No space left" on node2 fallocate -l 100M /cluster/second
must_fail "No space left" on node2 fallocate -l 100M /cluster/spread/second
as_user node2 fallocate -l ${size}M /cluster/reserved

step "it outlasts a change of the primary, and writers in all filesystems leave it alone"
on node1 cfs fs move root "$(says node1 '*[n for f in s["filesystems"] if f["name"] == "root" for n in f["in_sync"] if n != f["server"]]')"
fill /cluster/plain/other
fill /cluster/spread/other
fill /cluster/other
as_user node2 dd if=/dev/zero of=/cluster/reserved bs=1M count=$size conv=notrunc,fsync status=none

step "a removal gives back what was written, and what was not"
on node2 rm -f /cluster/reserved /cluster/{,plain/,spread/}other
eventually 120 "the space is back" holds free_mib -ge $((before * 9 / 10))
on node2 fallocate -l ${size}M /cluster/unused
on node2 rm /cluster/unused
eventually 120 "the space is back" holds free_mib -ge $((before * 9 / 10))

step "all that df shows can be reserved and written"
eventually 60 "nothing is reserved" holds free_mib -ge $((before - 10))
all=$(($(free_mib) - 1))
on node1 install -o 1234 /dev/null /cluster/reserved
as_user node2 fallocate -l ${all}M /cluster/reserved
on node3 dd if=/dev/zero of=/cluster/plain/other bs=1M count=100 conv=fsync 2>/dev/null && fail "another writer has found space"
as_user node2 dd if=/dev/zero of=/cluster/reserved bs=1M count=$all conv=notrunc,fsync status=none
on node2 rm -f /cluster/reserved /cluster/plain/other
eventually 120 "the space is back" holds free_mib -ge $((before - 10))

step "the holes of a file that has spread are reserved too"
on node2 sh -ec 'dd if=/dev/zero of=/cluster/sparse bs=4M count=2 seek=1 conv=fsync status=none; cfs sync; fallocate -l 40M /cluster/sparse'
eventually 30 "df counts them" holds free_mib -le $((before - 35))
fill /cluster/other
on node2 dd if=/dev/zero of=/cluster/sparse bs=4M count=7 seek=3 conv=notrunc,fsync status=none
on node2 rm -f /cluster/sparse /cluster/other
eventually 120 "the space is back" holds free_mib -ge $((before - 10))

step "it can be written when the free space has ended up on one disk"
on node1 install -o 1234 /dev/null /cluster/reserved
as_user node2 fallocate -l ${size}M /cluster/reserved
roomy=$(says node1 '*[f["server"] for f in s["filesystems"] if f["name"] == "root"]')
for node in node{1..4}; do
	# shellcheck disable=SC2016
	[[ $node == "$roomy" ]] ||
		on "$node" sh -ec 'fallocate -l $(($(df -m --output=avail /var/lib/cfs | tail -1) - 34))M /var/lib/cfs/ballast'
done
as_user node2 dd if=/dev/zero of=/cluster/reserved bs=1M count=28 conv=notrunc,fsync status=none
