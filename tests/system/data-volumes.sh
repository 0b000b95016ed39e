#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The cluster makes, hides, moves and watches its data volumes.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

cfs() { on node1 cfs "$@"; }
field() { cfs fs show "$1" --json | python3 -c "import json, sys; f = json.load(sys.stdin); print($2)"; }
has_spread() { [[ $(field "$1" 'f["spreading"]["bytes"] > 20e6') == True ]]; }
every() { [[ $(says node1 "{$1 for v in s['data_volumes'] + s['filesystems']}") == '{True}' ]]; }
has_volumes() { [[ $(says node1 'len(s["data_volumes"]), s["health"]') == "$1 healthy" ]]; }
must_say() { local out; out=$("${@:2}" 2>&1) || true; grep -q -- "$1" <<<"$out" || fail "${*:2}: no $1 in: $out"; }
check_file() { must_be "the file" "$(on "$1" cksum /cluster/file)" "$(seq 4000000 | cksum) /cluster/file"; }

lab up 4 --no-start
for node in node{1..3}; do lab start "$node"; done
on node1 sh -c 'seq 4000000 >/cluster/file; sync /cluster/file'
cfs fs set root spread-after=1s

step "the root spreads when a fourth node joins"
must_be "with three nodes" "$(field root 'f["spread"]')" auto
lab start node4
eventually 60 "two volumes a disk" has_volumes 8
eventually 60 "the file is spread" has_spread root
must_be "the list" "$(cfs fs volumes | grep -c '^\.data-')" 8
must_say "data volumes: 8" cfs status

step "they are hidden"
listings=$(on node1 sh -ec 'cfs fs list; cfs fs list --json; cfs snapshot list; cfs events; cfs disk list
	cfs quota set --cluster --user nobody 1G; cfs quota report; ls -a /cluster/proc/cluster/cfs')
[[ $listings != *.data* ]] || fail "a listing has them: $listings"
must_fail "is a data volume" cfs fs rename .data-1 mine
must_fail "is a data volume" cfs fs set .data-1 copies=1
must_fail "is a data volume" cfs fs destroy --force .data-1
must_fail "no filesystem" cfs snapshot create .data-1
must_fail "not a valid setting" cfs fs set root spread=maybe

step "a filesystem's scrub covers them"
must_say "data volumes: 8 without damage" cfs scrub root

step "a dead node degrades them, until they are rebuilt"
lab kill node4
eventually 15 "node4 is down" is_state node4 DOWN
eventually 15 "it is out of sync" every '"node4" not in v["in_sync"]'
must_say "data volume .* has 2 of 3 replicas.*and . more" cfs status --check
must_say 'replicas_in_sync{.*filesystem=".data"} 2' cfs metrics
cfs fs rebuild-after 1s
eventually 60 "they are rebuilt" every 'v["members"] == v["in_sync"] == ["node1", "node2", "node3"]'
cfs fs rebuild-after default
check_file node2

step "spread=off brings the data back"
lab start node4
cfs fs set root spread=off
must_be "what is left" "$(field root 'f["spreading"]["bytes"]')" 0
check_file node3

step "racks"
on node1 rm /cluster/file
must_fail "not a valid setting" cfs node set node1 rack=a/b
cfs node set node2 rack=left
cfs node set node3 rack=left
eventually 90 "the replicas are apart" every 'not {"node2", "node3"} <= set(v["members"])'

step "a drain moves them"
cfs fs create home --at /cluster/home
cfs node drain node4
every '"node4" not in v["members"]' || fail "node4 has replicas"
end_if_short

step "damage on a data volume counts for its filesystems"
cfs node drain --undo node4
must_say "warning" cfs fs create one --at /cluster/one --on node1 --copies 1 --spread on
eventually 60 "six more volumes a disk" has_volumes 32
cfs fs set one spread-after=1s
on node1 sh -c 'seq 4000000 >/cluster/one/file; sync /cluster/one/file'
eventually 60 "the file is spread" has_spread one
# shellcheck disable=SC2016
for node in node{1..4}; do
	on "$node" sh -c 'for object in $(find /var/lib/cfs/fs/1?????????/data -name "*0002" -size +2k); do
		echo damage | dd of=$object conv=notrunc status=none; done'
done
must_say "^one: DAMAGE REMAINS" cfs scrub one
must_say "DATA LOSS: .* data volumes" cfs status
on node1 rm /cluster/one/file
eventually 60 "the damage has gone with the file" cfs scrub .data

step "a node with the only replicas is given up"
on node4 touch /tmp/before
on node1 sh -c 'seq 8000000 >/cluster/one/file; sync /cluster/one/file'
eventually 60 "node4 has a part of it" on node4 sh -c 'find /var/lib/cfs/fs/1?????????/data -newer /tmp/before -size +200k -size -5M | grep -q .'
lab kill node4
eventually 15 "node4 is down" is_state node4 DOWN
must_say "DOWN: .*data volume" cfs status --check
for flag in direct fullblock; do
	must_say "^137$" on node2 sh -c "timeout --foreground -s KILL 4 dd if=/cluster/one/file of=/dev/null bs=4M iflag=$flag; echo \$?"
done
must_fail "cfs fs destroy --force .data-" cfs node remove --give-up --yes node4
for name in $(says node1 '*[v["name"] for v in s["data_volumes"] if v["members"] == ["node4"]]'); do
	cfs fs destroy --force "$name"
done
cfs node remove --give-up --yes node4
cfs fs acknowledge-loss .data
eventually 60 "the loss is reported without a read" on node1 sh -c 'cfs status | grep -q "DATA LOSS.*one"'
cfs fs acknowledge-loss one
must_say "filesystem one lacks" cfs status --check
on node1 rm /cluster/one/file
eventually 60 "the cluster is healthy" cfs status --check
