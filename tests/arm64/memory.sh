#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Memory in pages of 16 KiB is copied while its process runs, before the move and after it.
# shellcheck source=tests/arm64/functions.sh
. "$(dirname "$0")/functions.sh"
# shellcheck source=tests/lib/memory.sh
. "$CFS_SRCDIR/tests/lib/memory.sh"
program="nice -n 19 $movers/move_memory"

last_move() { on "$1" grep 'moved pid' /run/cfsd.log | tail -n 1; }

move() # FROM TO [OPTION]
{
	step "from $1 to $2 ${3:-}"
	on node1 cfs migrate "${@:3}" "$pid" "$2"
	is_intact
	(($(image_mb "$1") < 32)) || fail "the memory was in CRIU's images: $(last_move "$1")"
	eventually 60 "all pages have arrived" has_no_helper "$2"
}

cluster_up 13 arm64-16k arm64-16k
start 32
move node1 node2
move node2 node1 --lazy
finish
