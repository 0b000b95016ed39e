#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A change beyond the largest file of the primary's disk gets EFBIG, and breaks no replica.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

# So small an ext4 has blocks of 1 KiB, and files of less than 4 TiB.
lab up 3 --disk ext4:200M
[[ $(on node1 stat -f -c %S /var/lib/cfs) == 1024 ]] || skip "needs a mkfs.ext4 that gives a small disk blocks of 1 KiB"
eventually 30 "all are in sync" copies_in_sync node1 3

step "changes beyond 4 TiB are refused"
on node2 sh -c 'seq 100000 >/cluster/old; cfs sync'
for file in /cluster/new /cluster/old; do
	must_fail "File too large" on node2 dd if=/dev/zero of=$file bs=1M count=1 seek=5000000 conv=notrunc,fsync
	must_fail "File too large" on node2 fallocate -o 5T -l 1M $file
	must_fail "File too large" on node2 python3 -c "import os
os.copy_file_range(os.open('/cluster/old', os.O_RDONLY), os.open('$file', os.O_WRONLY), 100000, 0, 5 << 40)"
done
must_fail "File too large" on node3 truncate -s 5T /cluster/old

step "a write below that works"
on node2 sh -c 'echo far | dd of=/cluster/new bs=1M seek=3000000 conv=notrunc,fsync status=none'
must_be "the end of the file" "$(on node3 tail -c 4 /cluster/new)" far
must_be "the other file" "$(on node3 sh -c 'cksum </cluster/old')" "$(seq 100000 | cksum)"
on node1 cfs status --check >/dev/null
