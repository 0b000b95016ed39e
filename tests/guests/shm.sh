#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# An ordinary user's shared memory gives exact results on the oldest kernel that CFS supports.
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
trap guests_cleanup EXIT

slow_guests_up 2 --debian 12
guests cluster
in_guest node1 mkdir -m 1777 /cluster/s
workers=()
for rank in 0 1 2 3; do
	in_guest "node$((rank % 2 + 1))" setpriv --reuid 1000 --regid 1000 --clear-groups \
		sh -c 'cd /cluster/s && "$0" segment "$1" 4 stop >"$1"' "$CFS_BUILDDIR/tests/lib/shm_worker" "$rank" &
	workers+=($!)
done
eventually 60 "ten rounds" in_guest node1 grep -qsx "round 10" /cluster/s/0
in_guest node1 touch /cluster/s/stop
for rank in 0 1 2 3; do
	wait "${workers[rank]}"
	in_guest node1 grep "^exact 0" "/cluster/s/$rank"
done
