#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Nodes get other addresses, one by one and all at once, and a writer loses nothing that it synced.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

export ON_LIMIT=120
must_say() { [[ $said == *"$1"* ]] || fail "cfs said: $said; expected to see: $1"; }
add_address() { on "$1" ip address add "$2/24" dev eth0; }
set_address() { on "$1" ip -4 address flush dev eth0 && add_address "$1" "$2"; }
has_hosts() { [[ $(says node1 '" ".join(n["host"] for n in s["nodes"])') == "$*" ]]; }
is_healthy() { on node1 cfs status --check >/dev/null 2>&1; }
has_logged() { on "$1" grep -q "$2" /tmp/cfsd.log; }
stop_cfsd() { on "$1" sh -c 'kill $(cat /var/lib/cfs/cfsd.lock); flock /var/lib/cfs/cfsd.lock true'; }
start_cfsd() { on "$1" sh -c 'cfsd 2>>/tmp/cfsd.log'; }

# The writer notes each file on its own machine, once it is synced.
nr_synced() { on node1 sh -c 'wc -l </tmp/synced'; }
has_synced() { (($(nr_synced) > $1)); }
must_settle() # HOST...
{
	eventually 20 "the nodes are at $*" has_hosts "$@"
	eventually 30 "the writer goes on" has_synced $(($(nr_synced) + 1))
	(($# == 1)) || eventually 30 "all replicas are in sync" copies_in_sync node1 $#
}

lab up 4 --no-start
lab start node1
on node1 sh -c ': >/tmp/synced; setsid -f sh -c "$1" >/tmp/writer.log 2>&1' sh '
	i=0
	until [ -e /tmp/stop ]; do
		i=$((i + 1))
		echo $i | dd of=/cluster/f$i conv=fsync status=none && echo $i >>/tmp/synced
		sleep 0.2
	done'

step "the only node, and its mount follows"
set_address node1 10.99.0.11
must_fail "cfs up --address 10.99.0.11" on node1 cfs up
must_fail "cfs up --address 10.99.0.11" on node1 cfs doctor
on node1 cfs up --address 10.99.0.11 >/dev/null
must_settle 10.99.0.11

step "a joining node takes its address on the cluster's network"
set_address node2 10.97.0.2
add_address node2 10.99.0.2
must_fail "--peer is for a node" on node2 cfs up --peer 10.99.0.11
on node2 cfs up "$(on node1 cfs token)" >/dev/null
must_settle 10.99.0.11 10.99.0.2

step "the only voter moves while the other node is off, and finds it later"
lab kill node2 cfsd cfs-migrated
add_address node1 10.99.0.1
on node1 cfs up --address 10.99.0.1:7490 >/dev/null
start_cfsd node2
must_settle 10.99.0.1 10.99.0.2
set_address node1 10.99.0.1
on node1 cfs up --address 10.99.0.1:7480 >/dev/null
on node3 cfs up "$(on node1 cfs token)" >/dev/null
must_settle 10.99.0.1 10.99.0.2 10.99.0.3
eventually 20 "three voters" is_healthy

step "what is refused changes nothing"
before=$(on node3 cat /var/lib/cfs/cfsd.lock)
on node1 cfs ip add 10.99.0.200-10.99.0.210
on node3 ip address add 10.99.0.205/32 dev lo
must_fail "range of addresses for jobs" on node3 cfs up --address 10.99.0.205
must_fail "address of node node2" on node3 cfs up --address 10.99.0.2
must_fail "not an address of this machine" on node3 cfs up --address 10.99.0.77
must_fail "loopback" on node3 cfs up --address 127.0.0.1
must_fail "must be HOST or HOST:PORT" on node3 cfs up --address 10.99.0.3:x
must_fail "own address" on node3 cfs up --peer 10.99.0.3
must_be "the pid of cfsd" "$(on node3 cat /var/lib/cfs/cfsd.lock)" "$before"

step "a copy of a running node cannot take its place"
on node3 tar -C /var/lib/cfs -c node config tls | on node4 tar -C /var/lib/cfs -x
must_fail "so this one is a copy" on node4 cfs up --address 10.99.0.4
on node4 find /var/lib/cfs -mindepth 1 -delete

step "below level 9 the address stays"
on node4 cfs up --level 8 >/dev/null
add_address node4 10.99.0.44
must_fail "run cfs upgrade" on node4 cfs up --address 10.99.0.44
must_fail "run cfs upgrade" on node4 cfs node rename node4 fourth
lab kill node4

step "the leader"
leader=$(says node1 's["leader"]')
hosts=(10.99.0.1 10.99.0.2 10.99.0.3)
hosts[${leader#node} - 1]=10.99.0.50
set_address "$leader" 10.99.0.50
on "$leader" cfs up --address 10.99.0.50 >/dev/null
must_settle "${hosts[@]}"

step "the whole cluster moves to another network while it is off"
for n in 1 2 3; do lab kill node$n cfsd cfs-migrated; done
for n in 1 2 3; do set_address node$n 10.98.0.$n; done
must_fail "--peer 10.98.0.1" on node1 cfs up --address 10.98.0.1
said=$(on node1 cfs status 2>&1) || true
must_say "recorded its new address"
on node2 cfs up --address 10.98.0.2 --peer 10.98.0.1 >/dev/null
on node3 cfs up --address 10.98.0.3 --peer 10.98.0.2 >/dev/null
must_settle 10.98.0.1 10.98.0.2 10.98.0.3
eventually 5 "the peer is forgotten" on node3 test ! -e /var/lib/cfs/peer

step "new leases: two nodes swap their addresses, one of them while a service manager runs it"
stop_cfsd node2
stop_cfsd node3
on node3 sh -c 'setsid -f sh -c "until NOTIFY_SOCKET=@nobody cfsd --foreground; do sleep 1; done" >>/tmp/cfsd.log 2>&1'
eventually 20 "node3 runs" has_logged node3 "starts as node"
set_address node2 10.98.0.3
set_address node3 10.98.0.2
start_cfsd node2
has_logged node2 "waiting: this machine does not have" || fail "node2 did not wait for its old address"
eventually 40 "node2 takes its new address" has_logged node2 "takes 10.98.0.3"
eventually 40 "node3 takes its new address" has_logged node3 "takes 10.98.0.2"
must_settle 10.98.0.1 10.98.0.3 10.98.0.2
eventually 20 "the cluster is healthy" is_healthy

step "every mount has all that was synced, and processes move"
on node1 touch /tmp/stop
synced=$(on node1 cat /tmp/synced)
for n in 1 2 3; do
	must_be "the files on node$n" "$(on node$n sh -c 'cd /cluster; for i in $1; do cat f$i; done' sh "$synced")" "$synced"
done
must_be "the writer's errors" "$(on node1 cat /tmp/writer.log)" ""
must_be "the node of a job" "$(on node2 cfs run --node node3 hostname </dev/null)" node3

step "a node is renamed while it runs"
must_fail "has a node NODE2 already" on node1 cfs node rename node3 NODE2
must_fail "cannot be the name" on node1 cfs node rename node3 7
must_fail "there is no node node9" on node1 cfs node rename node9 ninth
must_fail "cfs node rename node3 third" on node3 cfs up --name third
on node1 cfs node rename node3 third
eventually 5 "the node knows its name" on node3 grep -q '"name": "third"' /var/lib/cfs/node
on node3 cfs up --name third >/dev/null
must_be "the node of a job" "$(on node1 cfs run --node third hostname </dev/null)" node3
must_fail "there is no node node3" on node1 cfs run --node node3 true
