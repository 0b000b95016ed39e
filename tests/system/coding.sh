#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Seven nodes with code=4+2: files read right after any two faults, the status counts those that are
# left, and the redundancy returns once there are nodes for it.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

shard_bytes() { shards_say "sum(v.get('bytes', 0) for v in shards)"; }
takes_one_and_a_half() { (($(shard_bytes) * 100 / $(field home 'f["data"]["coded"]') == 150)); }
reports_no_loss() { [[ $(cfs status || true) != *"DATA LOSS"* ]] || fail "$(cfs status)"; }
status_says() { grep -q -- "$1" <<<"$(cfs status "${@:2}" 2>&1)"; } # PATTERN [OPTION]
join_empty() # NODE
{
	on "$1" find /var/lib/cfs -mindepth 1 -delete
	on "$1" cfs join 10.99.0.1 "$(cfs token)" --name "$1" --address "10.99.0.${1#node}" >/dev/null
	lab start "$1"
}

lab up 7 --disk 600m
cfs fs create home --at /cluster/home --on node1,node2,node3 --spread on
must_fail "needs 11 nodes" cfs fs set home code=8+3
must_fail "not a valid setting" cfs fs set home code=4+0
write_samples node2 /cluster/home/d
on node2 sh -ec 'head -c 90M /dev/urandom >/cluster/home/d/large; cfs sync'
sums=$(sums_of node2 home/d)
cfs snapshot create home before
free=$(on node1 df -m --output=avail /cluster/home | tr -dc 0-9)

step "coding while the filesystem is in use"
must_say "backup of one node" cfs fs set home spread-after=1s pack=on pack-after=1s code=4+2 code-after=1s
eventually 180 "all data is coded" is_coded home 100000000
eventually 60 "the shards take 1.5 times the data" takes_one_and_a_half
shards_hold 'all(len({v["server"] for v in s}) == 6 for s in sets)' || fail "two slots share a node"
(($(on node1 df -m --output=avail /cluster/home | tr -dc 0-9) > free * 3 / 2)) || fail "df ignores the code"
await_health
must_say "coded data of home: .* survives 2 more faults" cfs status
for dir in d .snapshots/before/d; do must_have_sums node3 "home/$dir" "$sums"; done

step "two nodes are away for a while"
kill_nodes node6
eventually 10 "one fault is left" survives home 1
kill_nodes node7
must_have_sums node3 home/d "$sums"
# On a busy machine a third node can be late for a moment.
eventually 10 "the cluster is degraded" status_says "^DEGRADED" --check
eventually 10 "no fault is left" status_says "survives NO further fault"
must_be "the lost files" "$(cfs fs lost-files home)" ""
lab start node6
lab start node7
await_health
end_if_short

step "a scrub repairs damaged shards"
damage_shards node5
must_say "Repaired" cfs scrub home
await_health
cfs scrub home >/dev/null
reports_no_loss

step "one node dies, and another's disk is damaged"
kill_nodes node7
damage_shards node4
must_have_sums node3 home/d "$sums"
cfs fs rebuild-after 1s >/dev/null
eventually 180 "the other nodes have rebuilt all slots" survives home 2
reports_no_loss
lab start node7
await_health
eventually 120 "a scrub is clean" cfs scrub home >/dev/null

step "a drain moves the shards, unless the code needs the node"
cfs node drain node7 >/dev/null
must_be "the shard volumes of node7" "$(shard_volumes_on node7)" ""
must_fail "needs 6 nodes" cfs node drain node6
cfs node drain --undo node7 >/dev/null
await_health

step "two nodes die for good"
kill_nodes node4 node5
must_have_sums node3 home/d "$sums"
eventually 180 "the spare node has taken a slot of each set" survives home 1
for node in node4 node5; do eventually 60 "$node is removed" cfs node remove $node >/dev/null; done
must_say "lacks shards: it survives 1 more fault" cfs status --check
must_say "TOO FEW SHARDS: .* join a node" cfs status
on node2 sh -ec 'head -c 9M /dev/urandom >/cluster/home/new; cfs sync'

step "the redundancy returns with new nodes"
join_empty node4
join_empty node5
await_health 240
survives home 2 || fail "$(cfs status)"
eventually 120 "the new file is coded too" is_coded home 109000000
cfs fs rebuild-after 1h >/dev/null
eventually 90 "all nodes vote" has_voters 7
kill_nodes node6 node7
must_have_sums node3 home/d "$sums"
lab start node6
lab start node7
await_health
reports_no_loss

step "code=off gives the data its replicas back, and the sets go"
cfs fs set home code=off >/dev/null
must_be "the coded bytes" "$(field home 'f["data"]["coded"]')" 0
eventually 120 "no shard volume is left" shards_hold 'not shards'
must_have_sums node3 home/d "$sums"
await_health
