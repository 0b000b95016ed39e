#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# nginx on three nodes behind one address, under wrk, while the director fails again and again.
#
#   services-failover.sh [KILLS]     default: 4
#
# The connections to the other nodes must go on, and two nodes must never answer one ARP request.
# The scheduler is rr, so that no hash finds the server of a connection that the new director lacks.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/addresses.sh"
. "$CFS_SRCDIR/tests/lib/services.sh"
. "$CFS_SRCDIR/tests/lib/nginx.sh"

kills=${1:-4} vip=10.99.0.100 waits=()
requires_nginx
lan_up 3
for node in "${nodes[@]}"; do start_nginx "$node"; done
service add web --address "$vip" --port 8080 --scheduler rr
service add web6 --address fd99::100 --port 8080 --scheduler rr
on_lan "$service_peers" arp br0 "$vip" "$work" >"$work/answerers" &
arp_pid=$!

mac_of() { on "$1" cat /sys/class/net/eth0/address; }
leader() { says node1 '[n["name"] for n in s["nodes"] if s["leader"] in (n["id"], n["name"])][0]'; }
is_settled() { is_served_by "$1" "${nodes[@]}" && has_director_but "$1" "$(leader)"; } # SERVICE

lose_power() # NODE
{
	lab cut "$1"
	lab kill "$1"
}

come_back() # NODE
{
	lab heal "$1"
	lab start "$1" --no-mount
}

# Runs FAULT with the director. SURVIVES says whether that node's own connections must go on too.
fail_over() # SERVICE ADDRESS FAULT SURVIVES
{
	local load dead
	director=$(shown "$1" director)
	[[ $4 == yes ]] || dead=$director
	must_reach "${nodes[*]}" tcp "$2" 8080 9
	start_holding "$2" 8080 30
	[[ $2 == *:* ]] && url="http://[$2]:8080/" || url=http://$2:8080/
	on_lan wrk -t 1 -c 10 -d 2s --timeout 60s "$url" >"$work/wrk" &
	load=$!
	sleep 0.5
	"$3" "$director"
	ASK=$(printf '%s\n' "${nodes[@]}" | grep -vxm 1 "$director") \
		eventually 3 "another node directs" has_director_but "$1" "$director"
	connections_go_on "${dead:-}"
	wait_ms=$(held "max(s['wait_ms'] for n, s in held.items() if n != '${dead:-}')")
	stop_holding
	wait "$load"
	! grep "Non-2xx" "$work/wrk" || fail "wrk got wrong answers"
	[[ $4 == no ]] || ! grep "Socket errors" "$work/wrk" || fail "wrk has lost connections"
	step "$3 of $director: the longest wait was $wait_ms ms; wrk: $(grep -o '[0-9]* requests in' "$work/wrk") 2 s"
}

for ((i = 1; i <= kills; i++)); do
	if ((i % 4)); then target=(web "$vip"); else target=(web6 fd99::100); fi
	eventually 10 "the cluster has settled" is_settled "${target[0]}"
	fail_over "${target[@]}" lose_power no
	time_bound "the longest wait when the director dies, in ms" "$wait_ms" 1500
	waits+=("$wait_ms")
	come_back "$director"
done
step "longest waits in ms: $(printf '%s\n' "${waits[@]}" | sort -n | xargs)"

takes_nothing_new() # NODE: also from a client that still sends to it
{
	on_lan ip neighbour replace "$vip" lladdr "$(mac_of "$1")" dev br0 nud permanent
	must_be "the answer of the former director" "$(PEERS_TIMEOUT=1 spread tcp "$vip" 8080 2)" silent=2
	on_lan ip neighbour del "$vip" dev br0
}

step "a partition in which the director still reaches the clients"
isolate() { for node in "${nodes[@]}"; do [[ $node == "$1" ]] || lab "${2:-cut}" "$1" "$node"; done; }
eventually 10 "the cluster has settled" is_settled web
fail_over web "$vip" isolate no
takes_nothing_new "$director"
isolate "$director" heal

step "the director's cfs-vipd is stopped"
stop_vipd() { on "$1" pkill -STOP -x cfs-vipd; }
eventually 10 "the cluster has settled" is_settled web
fail_over web "$vip" stop_vipd yes
takes_nothing_new "$director"
on "$director" pkill -CONT -x cfs-vipd

step "it is killed, and its successor takes over while the clients go on sending to that node"
eventually 10 "the cluster has settled" is_settled web
start_holding "$vip" 8080 30
on_lan wrk -t 1 -c 10 -d 4s --timeout 60s "http://$vip:8080/" >"$work/wrk" &
load=$!
sleep 0.5
lab kill "$(shown web director)" cfs-vipd
wait "$load"
! grep "Socket errors" "$work/wrk" || fail "wrk has lost connections"
must_reach "${nodes[*]}" tcp "$vip" 8080 9
connections_go_on
stop_holding

step "the director is the cluster's leader too"
eventually 10 "the cluster has settled" is_settled web
# The leader may pass the lead on meanwhile.
make_leader_direct()
{
	service set web --directors "$({ leader; printf '%s\n' "${nodes[@]}"; } | awk '!seen[$0]++' | paste -sd,)"
	shows web director "$(leader)"
}
eventually 3 "the leader directs" make_leader_direct
fail_over web "$vip" lose_power no
time_bound "the longest wait when the director and leader dies, in ms" "$wait_ms" 1500

touch "$work/stop"
wait "$arp_pid" || fail "two nodes have answered for the address at once"
(($(wc -l <"$work/answerers") > kills / 2)) || fail "the ARP watcher has missed the failovers"
