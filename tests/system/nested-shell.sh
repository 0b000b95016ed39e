#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A shell that does not lead its session, as under su, moves while it has a job in the foreground.
# The job and then the shell still get what is typed.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
. "$CFS_SRCDIR/tests/lib/screen.sh"
trap screen_cleanup EXIT

lab up 3
screen_start bash --norc
press 'echo $$ >/cluster/pid; sed -u "s/^/got /"' Enter
eventually 10 "the job runs" on node1 pgrep -x sed
press first Enter
shows 'got first'
for node in node2 node3; do
	on node1 cfs migrate "$(on node1 cat /cluster/pid)" "$node"
	press "$node" Enter
	shows "got $node"
done
press C-d
eventually 10 "the job has ended" on node3 sh -c '! pgrep -x sed'
press 'echo "on $(hostname)"; exit 7' Enter
shows 'on node3'
shows '^exit 7'
