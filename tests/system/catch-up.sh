#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A replica that returns fetches what has changed, after a kill and after a power loss. It then
# has the same files as a twin that was never disturbed.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
requires_lab
[[ -e /dev/loop-control ]] || skip "needs loop devices"
trap lab_cleanup EXIT

# The log in memory then has 2 MiB, so each change below needs a resync.
export CFS_LAB_CFSD_OPTION=--memory=32M
is_healthy() { on node1 cfs status --check >/dev/null; }
sums() { on "$1" sh -ec 'cd "$0"; find . -type f | sort | xargs cksum' "$2"; } # NODE DIRECTORY

change() # ROUND
{
	on node1 sh -ec 'head -c 4M /dev/urandom >/tmp/new
		for top in /tmp/twin /cluster/tree; do
			cd $top
			cp /tmp/new new$0
			dd if=/tmp/new of=large bs=4k count=3 seek=$0 conv=notrunc status=none
			mv 1$0 renamed$0
			rm 2$0
			truncate -s 5000 3$0
		done
		cfs sync' "$1"
}

must_have_caught_up() # NODE
{
	local log pattern='.*root: copying from [^:]*: ([a-z ]*).*verified: ([0-9]+) keys, ([0-9]+) files'
	eventually 60 "the cluster is healthy" is_healthy
	log=$(lab log "$1" | grep 'resync: root:')
	[[ $log =~ $pattern ]] || fail "$1 has made no resync: $log"
	must_be "what $1 has copied" "${BASH_REMATCH[1]}" "only what has changed"
	((BASH_REMATCH[2] < 200 && BASH_REMATCH[3] < 20)) || fail "$1 has fetched too much: $log"
	on node1 cfs fs move root "$1" >/dev/null
	must_be "the files on $1" "$(sums "$1" /cluster/tree)" "$(sums node1 /tmp/twin)"
	on node1 cfs fs move root node1 >/dev/null
}

lab up 3 --disk ext4:400M
on node1 sh -ec 'mkdir /tmp/twin; cd /tmp/twin
	for i in $(seq 500); do head -c 9000 /dev/urandom >$i; done
	head -c 20M /dev/urandom >large
	cp -r /tmp/twin /cluster/tree; cfs sync'
eventually 60 "the cluster is healthy" is_healthy
# An orderly stop syncs all files, and so ends their marks.
for node in node1 node2 node3; do
	on $node pkill -TERM -x cfsd
	eventually 30 "cfsd on $node has stopped" on $node flock -n /var/lib/cfs/cfsd.lock true
	lab start $node
	eventually 60 "the cluster is healthy" is_healthy
done
on node1 cfs fs move root node1 >/dev/null

step "a backup is killed"
lab kill node3 cfsd
change 1
lab start node3
must_have_caught_up node3

step "the primary loses power during unsynced writes"
on node1 cfs fs move root node2 >/dev/null
change 2
on node1 sh -ec 'for top in /tmp/twin /cluster/tree; do head -c 100k /tmp/new >>$top/40; done'
sums node3 /cluster/tree >/dev/null
lab lose-power node2 --seed 1
change 3
lab start node2
must_have_caught_up node2

step "all nodes lose power"
change 4
lab lose-power node1 node2 node3 --seed 2
for node in node1 node2 node3; do lab start $node --no-mount & done
wait
eventually 60 "the cluster is healthy" is_healthy
primary=$(says node1 'f["server"]')
for node in node1 node2 node3; do
	[[ $node == "$primary" ]] || must_have_caught_up $node
done
scrub_is_clean node1 root
