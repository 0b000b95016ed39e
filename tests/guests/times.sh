#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A process keeps its times on a node that has booted after it started. Linux 6.1 maps the vDSO far
# from the C library, so the process needs two clock hooks.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/clocks.sh
. "$CFS_SRCDIR/tests/lib/clocks.sh"
requires_guests
trap guests_cleanup EXIT

on() { in_guest "$@"; }
can_move() { on node1 cfs migrate --dry-run "$pid" node2 >/dev/null 2>&1; }

slow_guests_up 2 --debian 12
guests cluster
start nice -n 19 "$clocks" 3600

step "node2 boots again"
on node1 kill -STOP "$pid"
guests kill node2
guests boot node2
guests start node2
on node1 kill -CONT "$pid"
eventually 120 "node2 takes processes" can_move

step "there and back"
move node2
move node1
finish
