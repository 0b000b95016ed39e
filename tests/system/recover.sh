#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Two of three nodes are lost with their state. cfs recover continues from the third, however often
# it is killed. New nodes join, and the old ones are refused when they return as a majority.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/spreading.sh"
requires_lab
requires_program python3
requires_program strace
trap lab_cleanup EXIT

all_in_sync() # NODE COUNT
{
	[[ $(says "$1" 's["quorum"] and {len(f["in_sync"]) for f in s["filesystems"]}') == "{$2}" ]]
}
sums() { on "$1" sh -c 'cd /cluster && find . -name "from-*" -type f | sort | xargs sha256sum'; }
names() { says "$1" '*[n["name"] for n in s["nodes"]]'; }
has_voters() { [[ $(says "$1" 'sum(n["voter"] for n in s["nodes"])') == "$2" ]]; }

lab up 4 --no-start
for node in node1 node2 node3; do lab start "$node"; done
eventually 30 "three nodes vote" has_voters node1 3
on node1 cfs fs create a --at /cluster/a --server node2
on node1 cfs fs create b --at /cluster/a/b --server node3
eventually 30 "all replicas are in sync" all_in_sync node1 3
for node in node1 node2 node3; do
	on "$node" sh -ec 'for dir in /cluster /cluster/a /cluster/a/b; do
			head -c 300000 /dev/urandom >"$dir/from-$1"
			echo small >"$dir/from-$1-small"
		done
		cfs sync' sh "$node"
done
if is_spread_run; then
	on node1 sh -ec 'for dir in /cluster /cluster/a /cluster/a/b; do head -c 6M /dev/urandom >>$dir/from-node2; done; cfs sync'
	spread_if_asked node1 root a b
fi
expected=$(sums node2)
must_be "the number of files" "$(wc -l <<<"$expected")" 18
old_token=$(on node1 cfs token | grep -o 'cfs[^ ]\{40,\}' | head -n 1)
[[ $old_token ]] || fail "cfs token printed no token"

step "it refuses while there is a quorum"
must_fail "cfsd is running" on node1 cfs recover --yes
lab kill node3 cfsd
must_fail "needs no recovery" on node3 cfs recover --yes
lab start node3

step "node3 is lost, and later node2"
spread_if_asked node1 root
eventually 30 "all replicas are in sync" all_in_sync node1 3
lab kill node3
on node1 sh -ec 'echo late >/cluster/late; cfs sync; cfs token >/dev/null'
late=$(date -ud "@$(on node1 stat -c %Z /cluster/late)" '+%F %T UTC')
lab kill node2
lab kill node1 cfsd
behind=$(on node3 cfs recover --dry-run)
for node in node2 node3; do
	on "$node" sh -ec 'tar -C /var/lib/cfs --exclude=origin -cf /tmp/state.tar .; rm -r /var/lib/cfs/*'
done
plan=$(on node1 cfs recover --dry-run)
for text in "node2: does not answer" "root: in sync" "  a: in sync" "  b: in sync" \
	"Last change here: $late"; do
	[[ $plan == *"$text"* ]] || fail "the plan lacks \"$text\": $plan"
done
printf '%s\n' "$behind"
[[ $behind == *"root: in sync when node3 last had contact"*"EVEN IF IT WAS SYNCED"* ]] ||
	fail "node3 does not warn of what it has missed"
version() { sed -n 's/^  configuration version: *//p' <<<"$1"; }
position() { grep -om 1 'epoch [0-9]*, position [0-9]*$' <<<"$1"; }
(($(version "$behind") < $(version "$plan"))) || fail "node1's version is not higher: $plan"
printf '%s\n' "$(position "$behind")" "$(position "$plan")" | sort -CuV ||
	fail "node1's position is not higher: $plan"
must_fail "no terminal" on node1 cfs recover
must_fail "not confirmed" on node1 sh -c 'echo yes | script -qec "cfs recover" /dev/null'
on node1 test ! -e /var/lib/cfs/recovering

step "killed just before it has recorded its plan, it has changed nothing"
must_fail "killed by SIGKILL" on node1 strace -f -P /var/lib/cfs/recovering.new \
	-e inject=fsync,fdatasync:signal=KILL cfs recover --yes
must_be "the plan" "$(on node1 cfs recover --dry-run)" "$plan"

step "it is killed before each of its steps"
must_fail "" on node1 sh -c 'echo node1 |
	CFS_FAULT=recover_step:kill script -qec "cfs recover" /dev/null'
for ((nth = 2; ; nth++)); do
	must_fail "cfs recover was interrupted" on node1 cfsd
	if said=$(on node1 env "CFS_FAULT=recover_step:kill:$nth" cfs recover 2>/dev/null); then break; fi
	((nth < 20)) || fail "cfs recover never finishes"
done
[[ $said == *"Run cfs up"* ]] || fail "cfs recover said: $said"
((nth > 7)) || fail "cfs recover has only $((nth - 1)) steps"
must_fail "needs no recovery" on node1 cfs recover --yes

step "the survivor has all synced files, through the mount that stayed"
lab start node1
must_be "the nodes" "$(names node1)" node1
must_be "the files" "$(sums node1)" "$expected"
on node1 sh -ec 'echo new >/cluster/a/after; echo new >>/cluster/a/from-node2; sync /cluster/a/*'
expected=$(sums node1)
end_if_short

step "the old nodes return, and work as a majority out of reach"
lab cut node1
for node in node2 node3; do
	on "$node" sh -ec 'tar -C /var/lib/cfs -xf /tmp/state.tar; cfsd 2>/tmp/cfsd.log'
done
change_is_committed() { on node2 cfs token >/dev/null; }
eventually 30 "the old nodes change their configuration" change_is_committed

step "they reach the survivor, and are refused"
healed=$SECONDS
lab heal node1
was_told() { on "$1" grep -qs "was removed from the cluster" /tmp/cfsd.log; }
eventually 30 "node2 is told of its removal" was_told node2
must_fail "token" on node4 cfs join 10.99.0.1 "$old_token"
must_be "the nodes" "$(names node1)" node1

step "new nodes join, one of them on an old machine"
lab start node4
lab kill node2
on node2 sh -ec 'rm -r /var/lib/cfs/*; cfs join 10.99.0.1 "$1" --name node2 --address 10.99.0.2' \
	sh "$(on node1 cfs token)"
lab start node2
eventually 60 "the new nodes have all replicas" all_in_sync node1 3
eventually 30 "three nodes vote" has_voters node1 3
must_be "the nodes" "$(names node1)" "node1 node4 node2"
must_be "the filesystems" "$(says node4 '*[f["name"] for f in s["filesystems"]]')" "root a b"
must_be "the files" "$(sums node2)" "$expected"
refusals=$(lab log node1 | grep -c "node 3, which is not admitted")
# One line a minute for each of the three ports.
((refusals <= 3 * (1 + (SECONDS - healed + 1) / 60))) ||
	fail "node3's refusal is logged $refusals times"

step "the old node2 returns at the address of the new one"
lab kill node2
on node2 sh -ec 'rm -r /var/lib/cfs/*; tar -C /var/lib/cfs -xf /tmp/state.tar; cfsd 2>/tmp/cfsd.log'
has_met_it() { [[ $(lab log node1) == *"10.99.0.2:7480 says it is node 2"* ]]; }
eventually 30 "node1 has dialled it" has_met_it
on node1 sh -ec 'mkdir /run/again; mount -t fuse.cfs cfs /run/again' 2>/dev/null
must_be "the files" "$(sums node1)" "$expected"
must_be "the new file" "$(on node1 cat /run/again/a/after)" new
must_be "the nodes" "$(names node1)" "node1 node4 node2"
[[ $(lab log node1) != *"node 1 was removed"* ]] || fail "node1 takes itself for removed"
