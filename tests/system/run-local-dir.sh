#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs run warns if the job gets another node's directory of the same name as the caller's.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 2

for node in node1 node2; do
	on $node sh -c 'mount -t tmpfs -o mode=755 media /media; mount -t tmpfs -o mode=755 src /usr/src
		mkdir /usr/src/work; hostname >/media/who'
done

step "the job runs in the other node's directory, with a warning"
warning() { echo "cfs run: warning: $1 is local to each node, and the job uses that of node2; to share files, work in /cluster"; }
at_home 'cd /media; cfs run -n node2 cat who </dev/null 2>/tmp/said; echo $?; cat /tmp/said' $'node2\n0\n'"$(warning /media)"
at_home 'cd /usr/src/work; cfs run -n node2 true </dev/null >/dev/null' "$(warning /usr/src/work)"

step "no warning on the same node, or in a directory that holds no local data"
at_home 'cd /media; cfs run -n node1 true >/dev/null; cfs run true >/dev/null
	for d in / /etc /cluster; do env -C $d cfs run -n node2 true >/dev/null; done' '' </dev/null

step "no warning in what a script reads, but on a terminal"
at_home 'cd /media; cfs run -n node2 cat who 2>&1; cfs run --pid -n node2 true 2>/tmp/said; wc -l </tmp/said' $'node2\n1' </dev/null
said=$(on node1 env -C /media python3 -c 'import pty; pty.spawn("cfs run --pid -n node2 true".split())' </dev/null)
[[ $said == *"$(warning /media)"* ]] || fail "the terminal shows: $said"

step "a caller that has moved sees its home node's directory"
start_driven runs env -C /media
move_to node2
gives '[os.system(f"cfs run {to} true 2>>/tmp/warned") for to in ("-n node1", "")]' '[0, 0]'
at_home 'cat /tmp/warned' "$(warning /media)"
stop_driven

step "a job does not start in a directory that has taken the name of the caller's"
on node1 mkdir /cluster/old
on node1 sh -c 'cd /cluster/old; setsid -f sh -c "until [ -e /cluster/go ]; do sleep 0.1; done
	cfs run -n node2 touch result 2>/tmp/said; echo \$? >/tmp/status" </dev/null >/dev/null 2>&1'
on node2 sh -c 'cd /cluster; mv old new; mkdir old; touch go'
eventually 30 "cfs run ends" on node1 test -s /tmp/status
at_home 'cat /tmp/status /tmp/said; ls /cluster/old' \
	$'125\ncfs run: the working directory was renamed or removed: enter it again with cd'
