#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node of 19acdda does not know the clock hook. A process that has it runs there and moves on.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
# shellcheck source=tests/lib/clocks.sh
. "$CFS_SRCDIR/tests/lib/clocks.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
stage=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$stage"' EXIT
stage_release 19acdda "$stage/old"
trap 'remove_after_lab "$stage"' EXIT

lab up 3 --level 7 --no-start
install_programs node3 "$stage/old"
for node in node1 node2 node3; do lab start $node; done

start "$clocks" 600 lenient
move node2
for flag in --dry-run --; do
	said=$(on node1 cfs migrate "$flag" "$pid" node3 2>&1)
	[[ $said == *"its processor times start again, because node3 runs an older version"* ]] ||
		fail "cfs migrate $flag said: $said"
done
check_clocks
for flag in --dry-run --; do
	said=$(on node1 cfs migrate "$flag" "$pid" node2 2>&1)
	[[ $said == *"its processor times may start again, because its node or its home runs version 0.1.0"* ]] ||
		fail "cfs migrate $flag from node3 said: $said"
done
check_clocks
for node in node3 node1 node2 node3 node2; do
	on node1 cfs migrate "$pid" $node
	check_clocks
done
finish
[[ $(lab log node2) == *"loses its start time and CPU time: node3 runs an older version"* ]] ||
	fail "node2 has not logged the loss"

step "the processor time does start again on the old node"
start_driven busy env -C /cluster PATH=/usr/bin
does 'while time.process_time() < 1: pass'
move_to node3
gives 'time.process_time() < 1' True
stop_driven
