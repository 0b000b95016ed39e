#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# One address for servers on three nodes: TCP and UDP, IPv4 and IPv6, a failover, and the removal.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/addresses.sh"
. "$CFS_SRCDIR/tests/lib/services.sh"

lan_up 3
# The administrator's own setting must outlast the services.
for node in "${nodes[@]}"; do on "$node" sysctl -qw net.ipv4.conf.all.arp_ignore=2; done
clean=$(network_of node1)

step "an address that a host has is refused"
must_fail "is in use by the host 02:00:00:00:00:fe" service add web --address 10.99.0.254 --port 80
must_be "the list" "$(service list --json | tr -d ' \n')" '{"services":[]}'

step "a node takes part while a program listens"
start_peer node1 80
start_peer node2 80
service add web --address 10.99.0.100 --port 80
service add dns --address fd99::100 --port 80 --udp
must_reach "node1 node2" tcp 10.99.0.100 80 40
start_peer node3 80
must_reach "${nodes[*]}" tcp 10.99.0.100 80 60
must_reach "${nodes[*]}" udp fd99::100 80 60

step "/cluster/proc shows the same"
files_agree()
{
	director=$(shown web director)
	[[ $(on node2 sh -c 'cd /cluster/proc/cluster/cvip; ls; cd web; cat address port protocol director
		cut -d " " -f 1-3 servers' | xargs) == \
		"dns web 10.99.0.100 80 tcp $director node1 ready 1 node2 ready 1 node3 ready 1" ]]
}
eventually 2 "the files agree with cfs service show" files_agree

step "$director, the director, is cut off"
start_holding 10.99.0.100 80 40
lab cut "$director"
mapfile -t others < <(printf '%s\n' "${nodes[@]}" | grep -vx "$director")
ASK=${others[0]} eventually 2 "another node directs" has_director_but web "$director"
connections_go_on "$director"
must_reach "${others[*]}" tcp 10.99.0.100 80 40
stop_holding

step "the services go, and nothing stays behind"
ASK=${others[0]} service remove web
ASK=${others[0]} service remove dns
lab heal "$director"
for node in "${nodes[@]}"; do
	eventually 5 "$node is as before" has_network "$node" "$clean"
done
