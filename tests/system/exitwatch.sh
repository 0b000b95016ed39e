#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A killed cfsd is replaced before its lease has ended, whether or not it led the cluster, and no
# record is lost.  cfs-exitwatch says nothing about a cfsd that is only stopped, or that ends in
# good order.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
recorder=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/lib/recorder
trap lab_cleanup EXIT

logged() { lab log "$1" | grep -c "$2" || true; }
all_logged() { for node in node1 node2 node3; do lab log $node; done | grep -c "$1" || true; }
has_no_watch() { [[ -z $(running "$1" -x cfs-exitwatch) ]]; }
is_served_elsewhere() { [[ $(says "$writer" 'f["server"]') != "$1" ]]; }

kill_primary() # NODE
{
	local early records
	writer=$(printf 'node%d\n' 1 2 3 | grep -vx "$1" | head -n 1)
	eventually 60 "all nodes are in sync" copies_in_sync "$writer" 3
	on "$writer" cfs fs move root "$1" >/dev/null
	early=$(all_logged "has exited, so its lease")
	on "$writer" rm -f /run/stop /cluster/records
	on "$writer" sh -c "$recorder --until /run/stop /cluster/records >/run/result" &
	eventually 10 "$writer writes" on "$writer" test -s /cluster/records
	sleep 0.5
	lab kill "$1" cfsd
	eventually 10 "another node serves" is_served_elsewhere "$1"
	on "$writer" touch /run/stop
	wait $! || fail "the recorder saw an error"
	must_be "early takeovers" "$(all_logged "has exited, so its lease")" $((early + 1))
	eventually 10 "cfs-exitwatch ends" has_no_watch "$1"
	lab start "$1"
	records=$(on "$writer" sed -n 's/.*"records": \([0-9]*\).*/\1/p' /run/result)
	on "$1" "$recorder" --verify /cluster/records "$records" || fail "records are missing"
}

lab up 3
has_three_voters() { [[ $(says node1 'sum(n["voter"] for n in s["nodes"])') == 3 ]]; }
eventually 60 "three nodes vote" has_three_voters

step "a running cfsd holds the lock that cfs-exitwatch tests"
on node1 python3 -c 'import fcntl; fcntl.lockf(open("/var/lib/cfs/cluster/LOCK"), fcntl.LOCK_SH | fcntl.LOCK_NB)' 2>/dev/null &&
	fail "the Raft log is not locked"

step "the primary is the leader"
kill_primary "$(says node1 's["leader"]')"

step "the primary is not the leader"
kill_primary "$(printf 'node%d\n' 1 2 3 | grep -vx "$(says node1 's["leader"]')" | head -n 1)"

step "a stopped cfsd, and one that ends in good order, are not reported"
eventually 60 "all nodes are in sync" copies_in_sync node1 3
primary=$(says node1 'f["server"]')
writer=$(printf 'node%d\n' 1 2 3 | grep -vx "$primary" | head -n 1)
reports=$(logged "$primary" "telling the voters")
on "$primary" pkill -STOP -x cfsd
eventually 20 "another node serves" is_served_elsewhere "$primary"
on "$primary" pkill -CONT -x cfsd
on "$primary" pkill -TERM -x cfsd
eventually 20 "cfs-exitwatch ends" has_no_watch "$primary"
must_be "reports" "$(logged "$primary" "telling the voters")" "$reports"
must_be "early takeovers" "$(all_logged "has exited, so its lease")" 2
