#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The examples of the README and of the pages listed below, or of the pages that are named,
# work as typed on node1 of three, and print what the page shows.
# tests/lib/examples.py has the rules.
# moved-shell.sh runs the example of docs/processes.md that needs a terminal, and snapshot-backups.sh the
# page on snapshots, which needs restic.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program curl
trap lab_cleanup EXIT

[[ $# -gt 0 ]] || set -- README.md docs/{restarts,draining,batches,use-cases,processes,jobs,disks,spreading}.md

mount_spare_disk()
{
	requires_program mkfs.ext4
	[[ -e /dev/loop-control ]] || skip "needs loop devices"
	on node1 sh -ec 'truncate -s 1G /tmp/disk2.img; mkfs.ext4 -q /tmp/disk2.img
		mount -t tmpfs -o mode=755 none /mnt; mkdir /mnt/disk2; mount -o loop /tmp/disk2.img /mnt/disk2'
}

lab up 3
for page; do
	eventually 10 "three replicas are in sync" copies_in_sync node1 3
	step "$page"
	[[ $page != docs/disks.md ]] || mount_spare_disk
	python3 "$CFS_SRCDIR/tests/lib/examples.py" "$CFS_SRCDIR/$page" \
		timeout -k 2 900 "$CFS_SRCDIR/tests/lab" exec node1 -- env --default-signal
done
