#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Services with IPVS, which the guests' kernel has: every scheduler, every forwarding method, and
# failovers that keep the connections. node4 is the client, and no member of the cluster.
#
#   ipvs.sh [SCENE...]
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/services.sh"
. "$CFS_SRCDIR/tests/lib/nginx.sh"
requires_guests
requires_nginx

vip=10.98.0.100 vip6=fd98::100 work=/run
scenes=("$@")
[[ $# -gt 0 ]] || scenes=(schedulers options ipv4 ipv6 nftables firewall callers power_loss removal)
on() { in_guest "$@"; }
on_lan() { in_guest node4 "$@"; }
ipvs_table() { on "$(shown "$1" director)" cat /proc/net/ip_vs; } # SERVICE

# A guest runs one command at a time, so the client runs detached.
start_holding() # ADDRESS PORT COUNT
{
	# shellcheck disable=SC2016 # for the guest's shell
	on_lan sh -c 'mkdir /run/hold; setsid -f "$0" hold /run/hold "$@" >/run/hold.log 2>&1' "$service_peers" "$@"
	eventually 30 "the connections are open" on_lan test -e /run/hold/held
}
stop_holding() { on_lan sh -c 'mv /run/hold /run/held && rm -r /run/held'; }

prepare() # NODE
{
	on "$1" ip address add "fd98::${1#node}/64" dev eth0 nodad
	[[ $1 != node4 ]] || return 0
	on "$1" sysctl -qw net.ipv6.conf.all.forwarding=1
	start_peer "$1" 80
	start_nginx "$1"
}

schedulers()
{
	local name director
	for name in rr wrr lc wlc lblc lblcr dh sh sed nq fo ovf mh twos; do
		if ! on node1 test -e "/sys/module/ip_vs_$name"; then
			step "the kernel lacks $name, and the service must not notice the attempt"
			director=$(shown web director)
			must_fail "kernels lack the scheduler $name" service set web --scheduler "$name"
			must_be "the director" "$(shown web director)" "$director"
			[[ $name == twos ]] || fail "Debian's kernel has $name, but it was not loaded"
			continue
		fi
		service set web --scheduler "$name" >/dev/null
		[[ $(ipvs_table web) == *"0A620064:0050 $name "* ]] || fail "IPVS lacks $name: $(ipvs_table web)"
		spreads "node[123]=*" tcp "$vip" 80 3 || fail "$name does not serve"
	done
}

options()
{
	service set web --scheduler wrr --weight node1=3,node2=2
	eventually 10 "wrr follows the weights" spreads "node1=6 node2=4 node3=2" tcp "$vip" 80 12
	service set web --scheduler rr --weight none --persistent 300 --netmask 24
	[[ $(ipvs_table web) == *"persistent "*" FFFFFF00"* ]] || fail "IPVS has $(ipvs_table web)"
	spreads "node?=6" tcp "$vip" 80 6 || fail "a persistent client has changed its node"
	service set web --persistent 0
	service add few --address "$vip" --port 8080 --scheduler rr --upper-threshold 2 --lower-threshold 1
	start_holding "$vip" 8080 6
	must_be "a seventh connection" "$(spread tcp "$vip" 8080 1)" refused=1
	stop_holding
	service remove few
	service add dns --address "$vip" --port 80 --udp --scheduler rr
	eventually 10 "flows take turns" spreads "node1=2 node2=2 node3=2" udp "$vip" 80 6
	service set dns --one-packet
	must_reach several udp "$vip" 80 3
	service remove dns
}

# Each node is a server, and one is the director: all connections must outlast the handover.
hand_over() # SERVICE ADDRESS PORT
{
	local old new
	must_reach "${nodes[*]}" tcp "$2" "$3" 6
	start_holding "$2" "$3" 9
	old=$(shown "$1" director)
	new=$(printf '%s\n' "${nodes[@]}" | grep -vx "$old" | paste -sd ,)
	service set "$1" --directors "$new"
	eventually 20 "another node directs" has_director_but "$1" "$old"
	connections_go_on
	must_reach "${nodes[*]}" tcp "$2" "$3" 6
	stop_holding
}

methods() # ADDRESS
{
	local method
	for method in "dr --port 80" "tunnel --port 80" "nat --port 81 --server-port 80"; do
		step "$1: $method"
		# shellcheck disable=SC2086 # words
		service add two --address "$1" --scheduler rr --forwarding $method
		shows two engine_in_use ipvs
		hand_over two "$1" "$(shown two port)"
		service remove two
	done
}
ipv4() { methods 10.98.0.101; }
ipv6() { methods fd98::101; }

nftables()
{
	service add two --address "$vip6" --port 80 --scheduler rr --engine nftables
	shows two engine_in_use nftables
	hand_over two "$vip6" 80
	service remove two
}

# The rules are like those of ufw and firewalld, and of Docker for a published port.
firewall()
{
	local director
	service set web --scheduler rr
	director=$(shown web director)
	on "$director" nft "table ip wall {
		chain input { type filter hook input priority 0; tcp dport 80 ct state invalid drop; }
		chain published { type nat hook prerouting priority -100; tcp dport 80 dnat to 10.98.0.${director#node}; }
		chain forward { type filter hook forward priority 0; policy drop; }; }"
	must_be "the servers that saw a client's close" "$(on_lan "$service_peers" close "$vip" 80 6)" "node1=2 node2=2 node3=2"
	service add two --address "$vip" --port 81 --server-port 80 --forwarding nat
	eventually 10 "NAT warns of the firewall" shows two "'its firewall' in str(on['$director']['problem'])" True
	on "$director" nft delete table ip wall
	eventually 10 "the warning ends" shows two "on['$director']['problem']" None
	service remove two
}

callers()
{
	local director
	director=$(shown web director)
	service set web --scheduler rr
	calls "$director" "$director=3" tcp "$vip" 80 3 || fail "the director does not reach its own server"
	service add two --address 10.98.0.101 --port 80 --nodes node3 --directors node1,node2
	for director in node1 node2; do
		service set two --directors "$director,node$((3 - ${director#node}))"
		eventually 20 "$director directs" shows two director "$director"
		eventually 10 "node1 reaches the server" calls node1 node3=2 tcp 10.98.0.101 80 2
		calls node1 node3=2 tcp 10.98.0.101 80 2 10.98.0.1 || fail "a client that binds its address"
	done
	service remove two
	service add two --address 10.98.0.101 --port 81 --server-port 80 --forwarding nat --nodes node3 --directors node1
	for node in node1 node2; do
		eventually 20 "$node reaches the server through NAT" calls "$node" node3=2 tcp 10.98.0.101 81 2
	done
	service remove two
}

power_loss()
{
	local director
	service add nginx --address "$vip" --port 8080 --scheduler wlc
	must_reach "${nodes[*]}" tcp "$vip" 8080 9
	start_holding "$vip" 8080 12
	on_lan sh -c "setsid -f wrk -t 1 -c 3 -d 10s --timeout 5s http://$vip:8080/ >/run/wrk.log 2>&1"
	director=$(shown nginx director)
	guests kill "$director"
	mapfile -t nodes < <(printf '%s\n' "${nodes[@]}" | grep -vx "$director")
	ASK=${nodes[0]}
	eventually 20 "another node directs" has_director_but nginx "$director"
	connections_go_on "$director"
	step "the longest wait was $(held "max(s['wait_ms'] for n, s in held.items() if n != '$director')") ms"
	stop_holding
	eventually 20 "wrk ends" on_lan grep -q "requests in" /run/wrk.log
	! on_lan grep Non-2xx /run/wrk.log || fail "wrk got wrong answers"
	service remove nginx
}

removal()
{
	local node
	service remove web
	for node in "${nodes[@]}"; do
		eventually 20 "$node is as before" has_network "$node" "$clean"
	done
}

trap guests_cleanup EXIT
slow_guests_up 4 --memory 512
guests cluster 3
for node in "${nodes[@]}" node4; do prepare "$node"; done
clean=$(network_of node1)
service add web --address "$vip" --port 80
shows web engine_in_use ipvs
for scene in "${scenes[@]}"; do
	step "$scene"
	"$scene"
done
