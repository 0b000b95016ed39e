#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# On another kernel, CRIU turns a process's vDSO into a proxy. The CPU clocks continue there too.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/clocks.sh
. "$CFS_SRCDIR/tests/lib/clocks.sh"
requires_lab
trap lab_cleanup EXIT

vdso_on() { on "$1" sh -c 'grep -F "[vdso]" "/proc/$(pgrep -nx move_clocks)/maps"'; }

lab up 2 --no-start
lab start node1
CRIU_FAULT=127 lab start node2	# CRIU's switch for testing its proxy

start "$clocks" 600
vdso=$(vdso_on node1)
for _ in 1 2; do
	move node2
	[[ $(vdso_on node2) != "$vdso" ]] || fail "CRIU has made no proxy"
	move node1
done
finish
