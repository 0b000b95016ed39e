#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Filesystems, quotas, snapshots, disks and a tier, managed from the page in Cockpit.
# tests/cockpit/storage_scenes.py has the scenes. With CFS_SCREENSHOTS=DIR it leaves pictures there.
# shellcheck source=tests/cockpit/functions.sh
. "$(dirname "$0")/../cockpit/functions.sh"
# shellcheck source=tests/lib/s3.sh
. "$CFS_SRCDIR/tests/lib/s3.sh"
# shellcheck source=tests/lib/disks.sh
. "$CFS_SRCDIR/tests/lib/disks.sh"

start_lab_with_cockpit --disk 600m
make_disk node2 "disk 2" 900M
make_disk node2 frail 900M
if [[ -x $MINIO ]]; then
	minio_start
	minio_add_tier cold --no-default
else
	skip_scene "a tier" "needs MinIO"
fi
browse storage_scenes.py "$@"
