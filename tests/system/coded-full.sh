#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What df shows for a code can be written at once, although data is to be coded only after a day.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/large-files.sh"
exec </dev/null
trap lab_cleanup EXIT

lab up 5 --disk 200m
on node1 install -d -o 1500 /cluster/d

# With five, the file fills every disk before any of it has become an object.
for copies in 3 5; do
	step "$copies replicas and code=3+2 on five nodes"
	on node1 cfs fs set root "copies=$copies" spread=on code=3+2 >/dev/null
	eventually 60 "the cluster is healthy" is_healthy
	eventually 120 "df counts the code" holds free_mib -ge 470
	shown=$(free_mib)
	sum=$(on node2 sh -c 'head -c "$0"M /dev/urandom | tee /tmp/source | cksum' $((shown * 9 / 10)))
	on node2 setpriv --reuid 1500 dd if=/tmp/source of=/cluster/d/f bs=1M conv=fsync ||
		fail "df showed $shown MiB, and $(on node2 du -m /cluster/d/f) fit"
	must_be "the file" "$(on node3 sh -c 'cksum </cluster/d/f')" "$sum"
	on node2 rm /cluster/d/f
	eventually 120 "the space is back" holds free_mib -ge $((shown * 9 / 10))
done
