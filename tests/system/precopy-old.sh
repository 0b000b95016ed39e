#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node of 19acdda takes no memory outside the images. A tree moves there and back all the same.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
# shellcheck source=tests/lib/memory.sh
. "$CFS_SRCDIR/tests/lib/memory.sh"
requires_lab
out=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$out"' EXIT
stage_release 19acdda "$out/old"
trap 'remove_after_lab "$out"' EXIT

lab up 2 --level 7 --no-start
install_programs node2 "$out/old"
lab start node1
lab start node2

start 8
pauses=0
for option in "" --lazy; do
	step "cfs migrate $option to the old node logs why the tree was stopped"
	# shellcheck disable=SC2086
	on node1 cfs migrate $option "$pid" node2
	must_be "the pauses in the log" \
		"$(lab log node1 | grep -c "is stopped while memory is copied, because node2 runs an older version")" $((++pauses))
	is_intact
	on node1 cfs migrate "$pid" node1
	is_intact
done
finish
