#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What an administrator does with a service while its connections go on, and what is refused.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/addresses.sh"
. "$CFS_SRCDIR/tests/lib/services.sh"

vip=10.99.0.100
lan_up 3
on_lan ip address add 10.99.0.253/24 dev br0
clean=$(network_of node1)
for node in "${nodes[@]}"; do start_peer "$node" 80; done
service add web --address "$vip" --port 80 --engine nftables --scheduler rr

refusals()
{
	local before logged
	before=$(service show web | sed '/^director /d')
	logged=$(changes_logged)
	must_fail "a service web exists already" service add web --address 10.99.0.101 --port 80
	must_fail "the service web has $vip:80/tcp already" service add two --address "$vip" --port 80
	must_fail "is the address of node2" service add two --address 10.99.0.2 --port 80
	must_fail "broadcast address" service add two --address 10.99.0.255 --port 80
	must_fail "loopback, link-local, multicast" service add two --address 224.0.0.1 --port 80
	must_fail "a name is made of" service add 'a"b' --address 10.99.0.101 --port 80
	must_fail "has no interface eth7" service add two --address 10.99.0.101 --interface eth7
	must_fail "has no interface eth7" service set web --interface eth7
	must_fail "has no interface eth7" service add two --address "$vip" --port 81 --interface eth7
	must_fail "is in use by the host" service add two --address 10.99.0.254 --port 80
	must_fail "there is no node node9" service set web --nodes node1,node9
	must_fail "needs IPVS" service set web --scheduler wlc
	must_fail "needs IPVS" service add two --address "$vip" --port 81 --forwarding nat
	must_fail "cannot be changed" service set web --port 81
	must_fail "only for UDP" service set web --one-packet
	must_fail "there is no service two" service remove two
	must_fail "address of a service" on node1 cfs ip add 10.99.0.96/28
	eventually 5 "web is up" shows web state up
	must_be "the service" "$(service show web | sed '/^director /d')" "$before"
	must_be "the services" "$(on node2 ls /cluster/proc/cluster/cvip)" web
	must_be "what the nodes have noticed" "$(changes_logged)" "$logged"
}
changes_logged() { for node in "${nodes[@]}"; do lab log "$node"; done | grep -E "takes no part|directs it no more|no node can direct" || true; }

schedulers()
{
	eventually 5 "rr takes turns" spreads "node1=10 node2=10 node3=10" tcp "$vip" 80 30
	service set web --scheduler wrr --weight node1=3,node2=2
	eventually 5 "wrr follows the weights" spreads "node1=15 node2=10 node3=5" tcp "$vip" 80 30
	service set web --weight node3=0
	must_reach "node1 node2" tcp "$vip" 80 30
	service set web --scheduler sh --sched-flags none --weight none
	eventually 5 "sh keeps a client with one node" spreads "node?=30" tcp "$vip" 80 30
	service set web --scheduler rr --persistent 1h
	eventually 5 "a persistent client stays" spreads "node?=30" tcp "$vip" 80 30
	# Two new clients: the open connections have tied the first one to any of the nodes.
	on_lan ip address add 10.99.0.252/24 dev br0
	[[ $(spread tcp "$vip" 80 3 10.99.0.252) != $(spread tcp "$vip" 80 3 10.99.0.253) ]] ||
		fail "two clients got the same turn"
	service set web --netmask 255.255.255.0
	eventually 5 "a network is one client" is_one_client
	service set web --persistent 0 --follow-load
	shows web "all(1 <= s['effective_weight'] <= 10 for s in servers)" True
	must_reach "${nodes[*]}" tcp "$vip" 80 60
}
is_one_client() { [[ $(spread tcp "$vip" 80 3) == $(spread tcp "$vip" 80 3 10.99.0.253) ]]; }

health_checks()
{
	# shellcheck disable=SC2016 # for the check's shell
	service set web --check-interval 1 --check-timeout 1 \
		--check 'echo $CFS_SERVICE $CFS_ADDRESS $CFS_PORT >/run/checked
			[ ! -e /run/hang ] || sleep 600; [ ! -e /run/sick ]'
	on node2 touch /run/sick
	on node3 touch /run/hang
	must_reach node1 tcp "$vip" 80 30
	must_be "what the check was told" "$(on node1 cat /run/checked)" "web $vip 80"
	must_be "the problems" "$(shown web "[s['problem'] for s in servers]")" \
		"[None, 'its health check ended with status 1', 'its health check did not end in time']"
	on node1 touch /run/sick
	must_reach refused tcp "$vip" 80 3
	shows web state no-server
	for node in "${nodes[@]}"; do on "$node" rm -f /run/sick /run/hang; done
	must_reach "${nodes[*]}" tcp "$vip" 80 60
	service set web --check ''
}

deleted_rules()
{
	local director
	director=$(shown web director)
	on "$director" nft list ruleset >/dev/null
	on "$director" nft flush ruleset
	must_reach "${nodes[*]}" tcp "$vip" 80 60
	lab log "$director" | grep -q "another program has deleted its nftables rules"
}

restart_cfsd()
{
	local director
	director=$(shown web director)
	on "$director" pkill -x cfsd
	eventually 10 "cfsd has ended" on "$director" sh -c '! pgrep -x cfsd >/dev/null'
	connections_go_on
	lab start "$director"
	eventually 10 "all nodes serve" is_served_by web "${nodes[@]}"
	has_director_but web "$director"
}

drain()
{
	local director others drain
	director=$(shown web director)
	mapfile -t others < <(printf '%s\n' "${nodes[@]}" | grep -vx "$director")
	must_fail "still has" on node1 cfs node drain "$director" --deadline 8
	eventually 2 "another node directs" has_director_but web "$director"
	shows web "on['$director']['state']" draining
	must_reach "${others[*]}" tcp "$vip" 80 40
	connections_go_on
	on node1 cfs node drain "$director" &
	drain=$!
	stop_holding
	wait "$drain"
	on node1 cfs node drain --undo "$director"
}

# Leaves dead connections on node3, for which a later drain would wait.
fewer_nodes()
{
	local said
	must_reach "${nodes[*]}" tcp "$vip" 80 60
	start_holding "$vip" 80 30
	said=$(service set web --nodes node1,node2 --directors node1,node3 2>&1)
	[[ $said != *warning* ]] || fail "a node that may direct keeps its connections: $said"
	connections_go_on
	service set web --nodes all --directors all
	eventually 10 "all nodes serve" is_served_by web "${nodes[@]}"
	said=$(service set web --nodes node1,node2 2>&1)
	eventually 10 "the connections to node3 break" has_broken node3
	[[ $said == *"warning: "*"to node3: "*"--weight node3=0"* ]] || fail "no warning: $said"
	connections_go_on node3
	stop_holding
	service set web --weight node2=0
	eventually 10 "node2 has no connections" shows web "on['node2']['connections']" 0
	said=$(service set web --nodes node1 2>&1)
	[[ $said != *warning* ]] || fail "node2 had nothing to lose: $said"
	service set web --nodes all --weight none
	must_reach "${nodes[*]}" tcp "$vip" 80 60
}
has_broken() { [[ $(held "bool(held['$1']['broken'])") == True ]]; } # NODE

datagrams()
{
	service add dns --address "$vip" --port 80 --udp --scheduler rr
	shows dns engine nftables
	eventually 5 "flows take turns" spreads "node1=4 node2=4 node3=4" udp "$vip" 80 12
	service set dns --one-packet
	must_reach several udp "$vip" 80 5
	service remove dns
}

import()
{
	printf '\357\273\277<?xml version="1.0"?>\r\n<cvips><routing> DR </routing>\r\n<!-- web -->\r\n%s\r\n%s\r\n</cvips>\r\n' \
		'<cvip><ip_addr> 10.99.0.101 </ip_addr><director_node><node_num>2</node_num><garp_interface>eth0</garp_interface></director_node><real_server_node><node_num>3</node_num></real_server_node></cvip>' \
		'<cvip><ip_addr>fd99::101</ip_addr><director_node><node_num>1</node_num></director_node></cvip>' >"$work/cvip.conf"
	sed 's/fd99::101/10.99.0.254/' "$work/cvip.conf" >"$work/taken.conf"
	sed 's/>1</>7</' "$work/cvip.conf" >"$work/wrong.conf"
	must_fail "wrong.conf:5: the cluster has no node 7" service import "$work/wrong.conf"
	must_fail "taken.conf:5: node1 cannot direct it: 10.99.0.254 is in use" service import "$work/taken.conf"
	must_be "the services" "$(on node2 ls /cluster/proc/cluster/cvip)" web
	service import "$work/cvip.conf"
	must_reach node2 tcp 10.99.0.101 80 10
	service import "$work/cvip.conf" --port 80
	must_reach "node2 node3" tcp 10.99.0.101 80 40
	must_reach node1 tcp fd99::101 80 10
	for name in cvip-{10.99.0.101,fd99__101}{,-80}; do service remove "$name"; done
}

rival()
{
	on_lan ip address add "$vip/32" dev br0
	on_lan python3 -c "import socket; s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
s.bind(('$vip', 0)); s.sendto(b'', ('10.99.0.77', 9))"
	eventually 3 "the director names the rival" shows web state conflict
	on_lan ip address del "$vip/32" dev br0
}

leave()
{
	on node3 umount -R /cluster
	lab kill node3 cfsd cfs-vipd
	eventually 5 "node3 is down" is_state node3 DOWN
	! has_network node3 "$clean" || fail "the address did not outlast cfsd"
	on node3 cfs leave
	must_be "the network of node3" "$(network_of node3)" "$clean"
	must_reach "node1 node2" tcp "$vip" 80 40
}

for scene in refusals deleted_rules datagrams import; do
	step "$scene"
	"$scene"
done
start_holding "$vip" 80 30
for scene in schedulers health_checks restart_cfsd; do
	step "$scene, with open connections"
	"$scene"
	connections_go_on
done
for scene in drain fewer_nodes rival leave; do
	step "$scene"
	"$scene"
done
