#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What df shows can be written as small files too, and while a node is down.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/large-files.sh"
exec </dev/null
trap lab_cleanup EXIT

# Stores nine tenths of what df shows, reads it on another node, and removes it.
fill() # UID FILE-SIZE
{
	local shown sum
	shown=$(free_mib)
	sum=$(on node2 sh -c 'head -c "$0"M /dev/urandom | tee /tmp/source | cksum' $((shown * 9 / 10)))
	ON_LIMIT=300 on node2 setpriv --reuid "$1" split -a 4 -b "$2" /tmp/source /cluster/d/ ||
		fail "df showed $shown MiB, and $(on node2 du -sm /cluster/d) fit"
	must_be "the files" "$(on node3 sh -c 'cat /cluster/d/* | cksum')" "$sum"
	on node2 find /cluster/d -type f -delete
	eventually 120 "the space is back" holds free_mib -ge $((shown * 9 / 10))
}

lab up 5 --disk 200m
eventually 60 "the cluster is healthy" is_healthy
eventually 60 "df shows all disks" holds free_mib -ge 270
on node1 install -d -o 1500 /cluster/d

step "a user's files of 512 KiB"
fill 1500 512K

step "root's files of 100 KiB"
fill 0 100K

step "one file, while a node is down"
eventually 120 "df shows all disks" holds free_mib -ge 270
lab crash node5
eventually 60 "df counts four disks" holds free_mib -lt 260
fill 1500 1G
