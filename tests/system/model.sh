#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Random administration loses no data, and HEALTHY keeps its promise. See tests/model/README.md, or --help.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
requires_lab
requires_program python3
requires_program mkfs.ext4
[[ -e /dev/loop-control ]] || skip "needs loop devices"
requires_minio
exec </dev/null
trap lab_cleanup EXIT

python3 -B "$CFS_SRCDIR/tests/model/main.py" "$@"
