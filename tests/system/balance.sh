#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Busy processes that ask for balancing spread over the nodes, and then stay put. Others never move.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
grep -qw cpu /proc/cgroups || skip "needs the cpu controller of cgroups"
trap lab_cleanup EXIT

counts() { for node in node1 node2 node3; do running "$node" -x "$1" | wc -l; done | xargs; } # PROGRAM
has_counts() { [[ $(counts "$1") == "$2" ]]; }
decisions() { on node3 cat /cluster/proc/cluster/decisions; }
has_decisions() { [[ $(decisions | grep -c "$2") -ge $1 ]]; } # COUNT PATTERN
start() { on node1 sh -c 'cd /cluster; exec setsid -f sh -c "$1" </dev/null >/dev/null 2>&1' sh "$1"; }
end_all() # PROGRAM
{
	# The signal to a stub ends its process on another node, where nothing is left then.
	for node in node3 node2 node1; do on "$node" pkill -x "$1" || true; done
	eventually 10 "all have ended" has_counts "$1" "0 0 0"
}

lab up 3 --cpu 50
must_be "the processors of the nodes" "$(on node1 awk 'NR > 1 { print $4 }' /cluster/proc/cluster/loads | xargs)" "0.50 0.50 0.50"

if ! is_short; then
	step "twelve jobs even out"
	start 'for i in $(seq 12); do cfs run --balance sha1sum /dev/zero & done'
	eventually 60 "eight jobs have moved" has_decisions 8 '(sha1sum) moved from node1 to node[23], because it should run'
	decisions
	must_be "the jobs of the nodes" "$(counts sha1sum)" "4 4 4"

	step "they stay put, beyond the 30 s for which a move binds them"
	sleep 45
	must_be "the number of decisions" "$(decisions | wc -l)" 8
	must_be "the moves in mighist" "$(on node1 sh -c 'for p in $(cut -d" " -f2 /cluster/proc/cluster/decisions); do cat /cluster/proc/$p/mighist; done' | grep -c 'balancer$')" 8
	must_be "the names that another user sees" "$(on node2 setpriv --reuid 1234 cfs balance decisions | grep moved | grep -vc sha1sum)" 8
	end_all sha1sum
fi

step "the busy children of one job spread"
start 'cfs run --balance sh -c "for i in 1 2 3; do md5sum /dev/zero & done; wait"'
eventually 30 "one child runs on each node" has_counts md5sum "1 1 1"
end_all md5sum
end_if_short

step "of a shell's children, only those move that may"
start 'cksum /dev/zero'
start 'echo 1 >proc/$$/balance
	(echo 1 >proc/self/lock; exec cksum /dev/zero) &
	cksum /dev/zero 3</dev/fuse &
	(echo node3 >proc/self/mignodes; exec cksum /dev/zero) &'
eventually 30 "a refusal is explained" has_decisions 1 '(cksum) stays on node1, because its move to node. failed: device'
eventually 30 "one has moved" has_decisions 1 '(cksum) moved'
sleep 5
must_be "the processes of the nodes" "$(counts cksum)" "3 0 1"
