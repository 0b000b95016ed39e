#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The examples of the README and of the pages listed below, or of the pages that are named,
# work as typed on node1 of three, and print what the page shows.
# tests/lib/examples.py has the rules.
# moved-shell.sh runs the example of docs/processes.md that needs a terminal, and snapshot-backups.sh the
# page on snapshots, which needs restic. first-cluster.sh runs docs/first-cluster.md, and
# tests/guests/nas.sh docs/nas.md.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
requires_lab
requires_program python3
requires_program curl
trap lab_cleanup EXIT

[[ $# -gt 0 ]] || set -- README.md docs/{restarts,draining,batches,use-cases,processes,jobs,disks,spreading,docker,kubernetes,proxmox,backups}.md

mount_spare_disk() # NODE
{
	requires_program mkfs.ext4
	[[ -e /dev/loop-control ]] || skip "needs loop devices"
	on "$1" sh -ec 'truncate -s 1G /tmp/disk2.img; mkfs.ext4 -q /tmp/disk2.img
		mount -t tmpfs -o mode=755 none /mnt; mkdir /mnt/disk2; mount -o loop /tmp/disk2.img /mnt/disk2'
}

run_examples() # PAGE
{
	python3 "$CFS_SRCDIR/tests/lib/examples.py" "$CFS_SRCDIR/$1" \
		timeout -k 2 900 "$CFS_SRCDIR/tests/lab" exec node1 -- env --default-signal
}

# A fresh cluster with added disks, spread data and a tier. No node has all of its data.
build_cluster_for_disaster()
{
	lab down
	lab up 3
	minio_start
	for node in node1 node2 node3; do
		mount_spare_disk $node
		on $node cfs disk add /mnt/disk2
	done
	on node1 cfs fs set root spread=on spread-after=1s
	minio_add_tier cold
	on node1 sh -ec 'head -c 8M /dev/urandom >/tmp/cold; dd if=/tmp/cold of=/cluster/cold bs=1M conv=fsync status=none'
	on node1 cfs tier set cold --cold-after 1s
	eventually 60 "the data is cold" tier_holds 7 0
	on node1 cfs tier set cold --cold-after 30d
	on node1 cfs fs create wide --at /cluster/wide --on node1 --spread on
	on node1 cfs fs set wide spread-after=1s
	on node2 touch /tmp/mark
	on node1 sh -c 'head -c 16M /dev/urandom >/tmp/spread'
	eventually 60 "another node has a part of a file" spreads_to_node2
	eventually 60 "all volumes are in sync" on node1 cfs status --check >/dev/null
}
spreads_to_node2()
{
	on node1 sh -ec 'cp /tmp/spread "$(mktemp -p /cluster/wide)"; cfs sync; sleep 2'
	[[ -n $(on node2 find /var/lib/cfs/fs /mnt/disk2/fs -path '*/fs/10000*/data/*' -size +200k -size -5M -newer /tmp/mark) ]]
}

# Makes the archives with the page's own command, and leaves node1 empty.
back_up_and_lose_all_nodes()
{
	local command
	command=$(grep '^flock .* mnt/disk2$' "$CFS_SRCDIR/docs/backups.md")
	for node in node1 node2 node3; do lab kill $node; done
	for node in node1 node2 node3; do
		on $node sh -ec "umount -lq /cluster || true; mkdir /mnt/backup; ${command/node2/$node}"
		[[ $node == node1 ]] || on $node cat /mnt/backup/$node.tar | on node1 dd of=/mnt/backup/$node.tar status=none
	done
	on node1 find /var/lib/cfs /mnt/disk2 -mindepth 1 -delete
}

test_disaster_recovery()
{
	build_cluster_for_disaster
	back_up_and_lose_all_nodes
	run_examples docs/backups.md
	on node1 sh -ec 'cmp /cluster/cold /tmp/cold; for file in /cluster/wide/*; do cmp "$file" /tmp/spread; done'
	must_be "the tier's state" "$(tier_says 't["state"]')" ok
}

lab up 3
for page; do
	eventually 10 "three replicas are in sync" copies_in_sync node1 3
	step "$page"
	[[ $page != docs/disks.md ]] || mount_spare_disk node1
	if [[ $page != docs/backups.md ]]; then
		run_examples "$page"
	elif [[ -x $MINIO ]]; then
		test_disaster_recovery
	else
		skip_scene "the recovery from a disaster" "needs MinIO"
	fi
done
