#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A tier gets the space back that was punched out of a cold file.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
requires_lab
requires_minio
exec </dev/null
trap lab_cleanup EXIT

bucket_has_at_most() # MIB
{
	minio_request GET 'archive?list-type=2' | tr '<' '\n' |
		awk -F '>' -v mib="$1" '$1 == "Size" { sum += $2 } END { exit !(sum && sum <= mib * 2^20) }'
}

lab up 3
minio_start
on node1 cfs fs set root spread=on spread-after=1s
minio_add_tier cold --grace 0 --cold-after 1s

step "a file goes to the tier"
on node1 sh -ec 'head -c 17M /dev/urandom >/tmp/image; dd if=/tmp/image of=/cluster/image bs=1M status=none; cfs sync'
eventually 90 "the data is cold" tier_holds 16 0

step "seven eighths of each MiB are punched out"
on node1 sh -ec 'for mib in $(seq 16); do for file in /tmp/image /cluster/image; do
	fallocate -p -o ${mib}M -l 896K $file
done; done; cfs sync'
eventually 120 "the bucket has shrunk" bucket_has_at_most 3
on node2 cfs scrub root
must_be "the file" "$(on node2 sh -c 'md5sum </cluster/image')" "$(on node1 sh -c 'md5sum </tmp/image')"
