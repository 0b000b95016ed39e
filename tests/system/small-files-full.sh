#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What df shows can be written as small files too, and while a node is down.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/large-files.sh"
exec </dev/null
trap lab_cleanup EXIT

lab up 5 --disk 200m
eventually 60 "the cluster is healthy" is_healthy
eventually 60 "df shows all disks" holds free_mib -ge 270
on node1 install -d -o 1500 /cluster/d

step "a user's files of 512 KiB"
fill_nine_tenths 1500 512K

step "root's files of 100 KiB"
fill_nine_tenths 0 100K

step "one file, while a node is down"
eventually 120 "df shows all disks" holds free_mib -ge 270
lab crash node5
eventually 60 "df counts four disks" holds free_mib -lt 260
fill_nine_tenths 1500 1G
