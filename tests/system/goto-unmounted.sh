#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node without /cluster: it refuses a process that has files there, and CFS does not choose it.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

start() { on node1 sh -c "cd $1; "'setsid sleep 999 >/dev/null 2>&1 <"$0" & echo $((4194304 + $!))' "$2"; } # DIRECTORY INPUT
chosen() { on node1 env -C / cfs run --node best hostname; }
is_chosen() { [[ $(chosen) == "$1" ]]; }

lab up 3
on node1 touch /cluster/input
on node2 umount --lazy /cluster

step "the dry run and the move give the same reason"
for pid in "$(start /cluster /dev/null)" "$(start / /cluster/input)"; do
	must_fail "node2: not-mounted /cluster" on node1 cfs migrate --dry-run "$pid" node2
	must_fail "node2: not-mounted /cluster" on node1 cfs migrate "$pid" node2
	on node1 cfs migrate "$pid" node3
done
on node1 cfs migrate --dry-run "$(start / /dev/null)" node2

step "node2 has the fewest jobs, but is chosen only if there is no other"
on node1 cfs node drain --no-wait node1
for _ in 1 2 3 4 5; do must_be "the chosen node" "$(chosen)" node3; done
on node1 cfs node drain --no-wait node3
eventually 5 "node2 is chosen" is_chosen node2
