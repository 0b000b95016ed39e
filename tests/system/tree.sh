#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A cluster of 36 nodes uses the tree: few connections, repair after failures, and every duty of
# a node that has only its parent. Then it shrinks, and does without the tree.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/pairs.sh"
requires_lab
requires_program ss
trap lab_cleanup EXIT

address() { on "$1" hostname -I | awk '{ print $1 }'; }
# The other nodes whose cluster port NODE is connected to.
dialled() { on "$1" ss -Htn state established dport = 7480 | awk '{ sub(/:.*/, "", $3); sub(/:.*/, "", $4) } $3 != $4 { print $4 }'; }
has_only_parent() { [[ $(dialled "$1") == "$(address "$2")" ]]; }
sees_not_up() { [[ $(says "$1" "' '.join(n['name'] for n in s['nodes'] if n['state'] != 'UP')") == "$2" ]]; }
quorum_is() { [[ $(says "$1" 's["quorum"]') == "$2" ]]; }
serves() { [[ $(says node4 "[f['server'] for f in s['filesystems'] if f['name'] == '$2'][0]") == "$1" ]]; }

# Only nodes without replicas hang in the tree, and spreading would give each node some.
export CFS_SPREAD=off
lab up 36
eventually 20 "all nodes are up" sees_not_up node1 ""

step "a node has one connection, its mount included"
eventually 20 "node20 hangs below node17" has_only_parent node20 node17
eventually 20 "node35 hangs below node33" has_only_parent node35 node33
quorum_is node35 True || fail "node35 has no contact with the quorum"

step "one head is cut off and another is frozen"
lab cut node17
lab freeze node33
eventually 15 "both are down, and no other node" sees_not_up node35 "node17 node33"
quorum_is node17 False || fail "node17 claims a quorum"
eventually 5 "node18 has taken over" has_only_parent node20 node18
lab heal node17
lab thaw node33
eventually 10 "both are back" sees_not_up node20 ""
for node in node{1..7}; do
	if lab log "$node" | grep -E 'node node3[4-6] is KCLEANUP'; then fail "an orphan was taken for dead"; fi
done

step "the primary and the leader die"
on node20 sh -c 'echo before >/cluster/file && sync /cluster/file'
eventually 30 "the replicas are in sync" copies_in_sync node4 3
mapfile -t victims < <(says node4 '"\n".join({f["server"], s["leader"]})')
for node in "${victims[@]}"; do lab crash "$node"; done
on node35 sh -c 'echo after >>/cluster/file'
must_be "the file" "$(on node20 cat /cluster/file | xargs)" "before after"
for node in "${victims[@]}"; do lab start "$node"; done

step "a mount outlives its cfsd, and leaves the voters when cfsd is back"
on node20 pkill -x cfsd
eventually 3 "node20 has said goodbye" sees_not_up node35 node20
on node35 cfs fs create new --at /cluster/new
on node35 sh -c 'echo new >/cluster/new/file'
must_be "a file of a new filesystem" "$(on node20 cat /cluster/new/file)" new
on node20 cfsd >/dev/null 2>&1
eventually 20 "node20 hangs below node17 again" has_only_parent node20 node17

step "a node of the tree answers for the leader, runs another's job, and becomes a primary"
on node25 cfs service list >/dev/null
must_be "the job's node" "$(on node35 cfs run --node node20 hostname)" node20
on node35 cfs fs move new node26
eventually 10 "node26 serves" serves node26 new
must_be "the moved file" "$(on node20 cat /cluster/new/file)" new

on node4 cfs node drain node27
on node4 cfs status | grep "; 1 drained" || fail "the summary hides the drained node"

step "a service on a node of the tree"
on node4 cfs service add web --address 10.99.0.111 --port 80 --nodes node21
on node4 cfs service remove web

step "a restarting job is taken over when the node of its cfs run dies"
on node19 sh -c 'cd /; setsid cfs run --restart --node node35 sh -c "echo run >>/cluster/runs; until [ -e /cluster/fail ]; do sleep 1; done; rm /cluster/fail; exit 1" </dev/null >/dev/null 2>&1 &'
eventually 10 "the job runs" on node35 test -s /cluster/runs
sleep 3	# the standby is armed by the next heartbeat
power_off node19
eventually 15 "node20 supervises the job" on node20 pgrep -x cfs-deputy
on node35 touch /cluster/fail
has_restarted() { [[ $(on node35 cat /cluster/runs | wc -l) == 2 ]]; }
eventually 15 "the job has restarted" has_restarted
power_on node19

step "cfs run finds its paired job after a takeover"
ASK=node35
on node35 env -C / cfs run --node node20 sh -c 'echo $$ >/cluster/pid; until [ -e /cluster/end ]; do sleep 1; done; exit 7' </dev/null >/dev/null &
eventually 10 "the job runs" on node35 test -s /cluster/pid
pid=$((20 << 22 | $(on node35 cat /cluster/pid)))
write_pair node19
await_protection
power_off node20
eventually 15 "node19 has taken over" runs_on node19
on node35 touch /cluster/end
wait $! && status=0 || status=$?
must_be "its exit status" "$status" 7
power_on node20

step "removed nodes are refused, and the rest is a small cluster"
for node in node{28..32}; do lab cut "$node"; done
for node in node{28..31}; do
	eventually 15 "$node is down" is_state "$node" DOWN
	on node4 cfs node remove "$node"
done
for node in node{28..32}; do lab heal "$node"; done
knows_removal() { lab log node28 | grep "was removed from the cluster" >/dev/null; }
eventually 10 "node28 hears of its removal" knows_removal
eventually 10 "node32, which missed the change, is up" sees_not_up node32 ""
has_all_voters() { (($(dialled node24 | sort -u | wc -l) == 7)); }
eventually 10 "node24 talks to the voters" has_all_voters
eventually 10 "all nodes are up" sees_not_up node4 ""
