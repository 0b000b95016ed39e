#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A witness becomes a pair's standby only if no node that runs jobs can.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/pairs.sh
. "$CFS_SRCDIR/tests/lib/pairs.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 3
on node1 cfs node set node2 use=witness

step "the witness is passed over"
start_paired sleep 600
await_protection
must_be "the standby" "$(pair_field standby)" node3

step "the other node is up, but lacks the job's directory"
write_pair off
for node in node1 node2; do on "$node" mkdir /tmp/own; done
# shellcheck disable=SC2016 # for the node's shell
pid=$((1 << 22 | $(on node1 sh -c 'cd /tmp/own; setsid sleep 601 >/dev/null 2>&1 </dev/null & echo $!')))
eventually 5 "the process sleeps" on node1 pgrep -fx "sleep 601"
write_pair on
must_be "the standby" "$(pair_field standby)" node2

step "only the witness is left"
write_pair off
power_off node3
eventually 10 "node3 is down" is_state node3 DOWN
start_paired sleep 600
await_protection
must_be "the standby" "$(pair_field standby)" node2
