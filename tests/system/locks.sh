#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Locks hold between nodes: the rules of flock(2) and fcntl(2), sqlite on three nodes at once while the server dies, and a
# node that dies with a lock. A lock that only one node uses costs no message.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
python3 -c 'import sqlite3' 2>/dev/null || skip "needs python3's sqlite3"
trap lab_cleanup EXIT
out=$(mktemp -d)
locks=$CFS_SRCDIR/tests/lib/locks.py

mount_pid() { lab status | awk -v n="$1" '$1 == n' | grep -o 'mount.fuse.cfs=[0-9]*' | cut -d= -f2; }
seen_from() { echo "/proc/$(mount_pid "$1")/root/cluster"; }
sent() { on node2 sh -c "sed -n 's/eth0://p' /proc/net/dev" | awk '{ print $10 }'; }

lab up 3
step "rules"
timeout 300 python3 "$locks" rules "$(seen_from node1)" "$(seen_from node2)" "$(seen_from node3)"
on node2 env -u CFS_BOUNDS python3 "$locks" rules /cluster /cluster || fail "on one node"
end_if_short "$out"

step "one user"
before=$(sent)
on node2 python3 "$locks" rounds /cluster/alone 5000
packets=$(($(sent) - before))
step "10000 locks and unlocks: $packets packets"
# Heartbeats count, too, and a slow run has more of them.
((packets < 5000)) || fail "its only user asks the server"
time_bound "packets during 10000 locks and unlocks" $packets 500

# counters MODE: on all nodes at once; the server dies meanwhile
counters()
{
	local node server pids=()
	server=$(says node1 'f["server"]')
	on node1 sqlite3 "/cluster/$1.db" "pragma journal_mode = $1; create table total (n); insert into total values (0);
		create table done (who, n, primary key (who, n))" >/dev/null
	for node in node1 node2 node3; do
		on $node python3 "$locks" count "/cluster/$1.db" $node "/run/stop.$1" >"$out/$node" 2>"$out/$node.err" &
		pids+=($!)
	done
	for node in node1 node2 node3; do eventually 30 "$node commits" test -s "$out/$node"; done
	lab kill "$server" cfsd
	sleep 2
	for node in node1 node2 node3; do on $node touch "/run/stop.$1"; done
	for node in "${!pids[@]}"; do wait "${pids[node]}" || fail "$(cat "$out"/*.err)"; done
	cat "$out"/*.err
	lab start "$server"
	cat "$out"/node? | on node2 python3 "$locks" check "/cluster/$1.db"
}

step "sqlite with a rollback journal, and the server dies"
counters delete
step "sqlite with a write-ahead log, whose index is memory that all nodes map, and the server dies"
counters wal

step "a user takes all locks that he can have, and other nodes want to know them"
for node in node1 node2; do
	on node3 sh -c "touch /cluster/many.$node && chmod 666 /cluster/many.$node"
	ON_LIMIT=1000 on $node python3 "$locks" many /cluster/many.$node >"$out/many.$node" 2>/dev/null &
done
for node in node1 node2; do
	eventually 120 "$node has them" grep -qs "held" "$out/many.$node"
	must_be "locks on $node" "$(cat "$out/many.$node")" "held 32768 ENOLCK"
	on $node python3 "$locks" one /cluster/many.$node 1 || fail "he left none for root"
done
on node2 python3 "$locks" one /cluster/many.node1 3 &
one=$!
on node1 python3 "$locks" one /cluster/many.node2 3 &
other=$!
from=$SECONDS
on node3 sh -c 'for i in 1 2 3 4 5; do echo $i >/cluster/others && cat /cluster/others; done' >/dev/null ||
	fail "everybody has to wait"
time_bound "seconds for five writes while many locks are handed over" $((SECONDS - from)) 10
wait $one && wait $other || fail "a free byte cannot be locked"
for node in node1 node2; do on $node pkill -f "many /cluster/many"; done

step "a process moves with its locks, and another node wants them"
# A second mount on a target hears of the move, too, and must leave the locks alone.
on node3 sh -c 'mkdir /run/second && mount -t fuse.cfs -o log=/tmp/second.log cfs /run/second && ls /run/second >/dev/null'
on node1 cfs run -- python3 "$locks" hold /cluster/moved >"$out/moved" &
eventually 10 "the locks are held" grep -qs "held 3" "$out/moved"
on node2 python3 "$locks" steal /cluster/moved /run/moved &
thief=$!
pid=$(sed -n 's/^pid \([0-9]*\) .*/\1/p' "$out/moved")
for node in node2 node3 node1; do
	on node3 sh -c "echo $node >/cluster/proc/$((4194304 + pid))/goto" || fail "it does not move to $node"
done
on node2 touch /run/moved
wait $thief || fail "a lock was stolen"
on node1 pkill -f "hold /cluster/moved"
on node3 umount /run/second

step "a node dies with a lock"
on node3 python3 "$locks" hold /cluster/held >"$out/held" 2>/dev/null &
eventually 5 "node3 holds a lock" grep -qs held "$out/held"
lab kill node3
from=$SECONDS
on node2 python3 "$locks" rounds /cluster/held 1
time_bound "seconds until the lock of a dead node is free" $((SECONDS - from)) 10
rm -rf "$out"
