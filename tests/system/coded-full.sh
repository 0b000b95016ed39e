#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What df shows for a code can be written at once, although data is to be coded only after a day.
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
	fill_nine_tenths 1500 1G
done

step "small files, with code=2+2 on four nodes"
lab down
lab up 4 --disk 200m
on node1 install -d -o 1500 /cluster/d
on node1 cfs fs set root spread=on code=2+2 >/dev/null
eventually 60 "the cluster is healthy" is_healthy
eventually 120 "df counts the code" holds free_mib -ge 320
fill_nine_tenths 1500 512K
