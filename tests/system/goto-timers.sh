#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Timers that expire while their process is moved or saved expire exactly once, and none early.
# An absolute timerfd on the wall clock keeps its deadline.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

lab up 2
on node1 cp "${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/lib/expiries" /cluster/

has_said() { on node1 grep -qs "$1" /cluster/out; }
begin() # sets pid
{
	on node1 sh -c 'cd /cluster; rm -f end out; exec setsid -f ./expiries end </dev/null >out 2>&1'
	eventually 30 "the timers run" has_said '^[0-9]'
	pid=$(on node1 head -n 1 /cluster/out)
}
finish()
{
	on node1 touch /cluster/end
	eventually 60 "the program ends, or names a fault" has_said '^[^0-9]'
	must_be "its report" "$(on node1 tail -n +2 /cluster/out)" "done"
}
is_gone() { ! on node1 pgrep -x expiries >/dev/null; }

step "moves: the first leaves a stub, the others take a whole job"
begin
for node in node2 node1 node2; do on node1 cfs migrate "$pid" "$node"; done
finish

step "the original goes on after a dump, as it does after a move that fails"
begin
on node1 cfs checkpoint "$pid" /cluster/saved
finish

step "the checkpoint has the expiries, too"
eventually 30 "the original has ended" is_gone
on node1 timeout 250 cfs restart --force --node node2 /cluster/saved </dev/null
finish
