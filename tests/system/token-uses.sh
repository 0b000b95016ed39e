#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Many machines join at once with one token. Each is a `cfs join` with a state directory and ports
# of its own; only one goes on to run cfsd.
#
#   tests/system/token-uses.sh [MACHINES]       default: 60
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
machines=${1:-60}
max=$((machines < 500 ? 511 : 8191))
# More than 511 nodes lower kernel.pid_max, which older kernels share between all namespaces.
((max == 511)) || linux_is_at_least 6.14 || skip "needs Linux 6.14"
trap lab_cleanup EXIT

tokens() { on node1 cfs token --list --json | python3 -c "import json, sys; t = json.load(sys.stdin); print($1)"; }
has_voters() { [[ $(says node1 'sum(n["voter"] for n in s["nodes"])') == "$1" ]]; }
join() { on node4 cfs join 10.99.0.1 "$token" --state-dir "/tmp/$1" --name "${2:-$1}" --address 10.99.0.4; } # DIRECTORY [NAME]
# Prints what the machines say. They wait for a lock, so that all begin together.
crowd() # COUNT
{
	ON_LIMIT=900 on node4 bash -c 'exec 9>/tmp/gate; flock 9
		for ((i = 0; i < $2; i++)); do
			(flock -s /tmp/gate true; exec cfs join 10.99.0.1 "$1" --state-dir /tmp/m$i \
				--name m$i --address 10.99.0.4:$((10000 + 3 * i))) >/tmp/said$i 2>&1 &
		done
		flock -u 9; wait; cat /tmp/said*; rm /tmp/said*' bash "$token" "$1"
}

lab up 4 --no-start
on node1 cfs init --name node1 --address 10.99.0.1 --max-nodes "$max" --level 7
lab start node1

step "refusals"
must_fail "run cfs upgrade" on node1 cfs token --uses 2
must_fail "run cfs upgrade" on node1 cfs token --revoke all
eventually 20 "the level is raised" on node1 cfs upgrade
must_fail "has room for $((max - 1)) more nodes, not $max" on node1 cfs token --uses "$max"
for bad in 0 -1 x 32768; do must_fail "from 1 to 32767" on node1 cfs token --uses "$bad"; done
must_fail "from 1s to 7d" on node1 cfs token --ttl 8d
must_fail "for a new token" on node1 cfs token --list --uses 2
must_fail "no token has the id" on node1 cfs token --revoke 0123456789ab

step "cfs up with such a token makes no other"
token=$(on node1 cfs token --uses 5 --ttl 2h)
for i in 2 3; do on "node$i" cfs up - --address "10.99.0.$i" <<<"$token"; done
eventually 30 "three nodes vote" has_voters 3
must_be "the list" "$(tokens '[(x["uses"], x["used"], x["seconds"] > 3600) for x in t]')" "[(5, 2, True)]"

step "a repeated join counts once, and a name is given once"
join a
on node4 rm /tmp/a/{node,config,tls/node.crt,tls/ca.crt}
join a
must_fail "has a node a already" join b a
must_be "the uses" "$(tokens 't[0]["used"]')" 3

step "revocation"
on node2 cfs token --revoke "$(tokens 't[0]["id"]')"
must_fail "was revoked" join b
for which in - all; do
	token=$(on node2 cfs token --uses 2)
	on node3 cfs token --revoke "$which" <<<"$token"
	must_fail "was revoked" join b
done

step "a crowd behind a firewall: the limit on probes lets none in unchecked"
token=$(on node1 cfs token --uses "$machines")
on node4 nft 'add table ip t; add chain ip t in { type filter hook input priority 0; }; add rule ip t in tcp dport 10000-10100 drop'
must_be "refused machines" "$(crowd 20 | grep -c 'the token is still good')" 20
on node4 nft delete table ip t

step "a machine waits for a cluster that is out of reach"
lab cut node4
on node4 sh -c 'cfs join 10.99.0.1 "$1" --state-dir /tmp/c --name c --address 10.99.0.4 2>/tmp/progress' sh "$(on node1 cfs token --uses 2)" &
eventually 20 "it reports progress" on node4 grep -s "trying for another" /tmp/progress
lab heal node4
wait $!

step "$machines machines and 3 too many"
said=$(crowd $((machines + 3)))
step "all have ended"
sed 's/[0-9]\+/N/g' <<<"$said" | sort | uniq -c
must_be "different ids" "$(awk '/Now start cfsd/ { print $4 }' <<<"$said" | sort -u | wc -l)" "$machines"
must_be "refused machines" "$(grep -c 'no longer valid' <<<"$said")" 3
must_be "nodes" "$(says node1 'len(s["nodes"])')" $((machines + 5))
time_bound "expired leases" "$(lab log node1 | grep -c 'lease has expired')" 0
one=$(awk '/Now start cfsd/ { print $1; exit }' <<<"$said")
on node4 sh -c 'cfsd --state-dir "/tmp/$1" </dev/null >/dev/null 2>&1' sh "$one"
eventually 30 "$one is up" is_state "$one" UP
