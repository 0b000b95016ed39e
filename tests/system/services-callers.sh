#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The nodes as clients of their own cluster's services, with a server of their own and without.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/addresses.sh"
. "$CFS_SRCDIR/tests/lib/services.sh"

must_call() { eventually 5 "$1 gets $2 from $4 by $3" calls "$@"; } # NODE ANSWER SPREAD-ARGUMENT...

lan_up 3
on node2 sysctl -qw net.ipv4.conf.all.rp_filter=1
clean=$(network_of node1)
start_peer node3 80

step "the director and another member reach the server of a third node"
for address in 10.99.0.100 fd99::100; do
	service add "tcp${address:0:2}" --address "$address" --port 80 --directors node1,node2 --scheduler rr
	service add "udp${address:0:2}" --address "$address" --port 80 --udp
	shows "tcp${address:0:2}" director node1
	for node in "${nodes[@]}"; do
		must_call "$node" node3=3 tcp "$address" 80 3
		must_call "$node" node3=3 udp "$address" 80 3
	done
done

step "so does a client that binds its node's address"
for n in 1 2 3; do
	for protocol in tcp udp; do must_call "node$n" node3=3 "$protocol" 10.99.0.100 80 3 "10.99.0.$n"; done
done

step "much data passes in both directions"
on node3 sh -c 'setsid -f socat TCP-LISTEN:81,fork,reuseaddr EXEC:cat </dev/null >/dev/null 2>&1'
service add echo --address 10.99.0.100 --port 81
echoes() { [[ $(on "$1" sh -c 'head -c 3000000 /dev/zero | timeout 5 socat -t 5 - TCP:10.99.0.100:81 | wc -c') == 3000000 ]]; }
for node in node1 node2; do eventually 10 "$node gets its bytes back" echoes "$node"; done

step "an open connection outlasts new directors, also its own node, and a new server there"
on_lan() { ON_LIMIT=600 on node2 "$@"; }
work=/run start_holding 10.99.0.100 80 3
for director in node3 node2; do
	service set tcp10 --directors "$director,node1"
	shows tcp10 director "$director"
	work=/run connections_go_on
done
start_peer node2 80
must_call node2 node2=3 tcp 10.99.0.100 80 3
must_call node1 "node2=2 node3=2" tcp 10.99.0.100 80 4
work=/run connections_go_on
work=/run stop_holding

step "an address without a port leads to its director"
service add plain --address 10.99.0.101 --directors node3
for node in "${nodes[@]}"; do must_call "$node" node3=2 tcp 10.99.0.101 80 2; done

step "without any server they are refused"
stop_peer node2 80
stop_peer node3 80
for node in "${nodes[@]}"; do must_call "$node" refused=2 tcp 10.99.0.100 80 2; done

step "nothing stays behind"
for name in {tcp,udp}{10,fd} echo plain; do service remove "$name"; done
for node in "${nodes[@]}"; do eventually 5 "$node is as before" has_network "$node" "$clean"; done
