# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests of cfs service. A test defines `on NODE COMMAND...`, `on_lan COMMAND...` for its
# clients, and $work, a directory that those see; tests/lib/addresses.sh does so for the lab.
# shellcheck disable=SC2154

service_peers=$CFS_SRCDIR/tests/lib/service_peers.py
nodes=(node1 node2 node3)

service() { on "${ASK:-node1}" cfs service "$@"; }

# An expression of Python over the fields of a service; `on` has its servers by node.
shown() # NAME EXPRESSION
{
	service show "$1" --json | python3 -c "import json, sys; globals().update(json.load(sys.stdin))
on = {s['node']: s for s in servers}
print($2)"
}
shows() { [[ $(shown "$1" "$2") == "$3" ]]; } # NAME EXPRESSION VALUE
is_served_by() { shows "$1" "*[n for n in on if on[n]['state'] == 'ready']" "${*:2}"; } # NAME NODE...
has_director_but() { shows "$1" "director not in (None, '$2')" True; } # NAME NODE

start_peer() # NODE PORT
{
	# shellcheck disable=SC2016 # for the node's shell
	on "$1" sh -c 'setsid "$0" serve "$1" </dev/null >>/run/peer.log 2>&1 & echo $! >"/run/peer-$1.pid"' \
		"$service_peers" "$2"
}
# shellcheck disable=SC2016 # for the node's shell
stop_peer() { on "$1" sh -c 'kill "$(cat "/run/peer-$0.pid")"' "$2"; } # NODE PORT

spread() { on_lan "$service_peers" spread "$@"; } # tcp|udp ADDRESS PORT COUNT [SOURCE]
answerers() { spread "$@" | sed 's/=[0-9]*//g'; }
# shellcheck disable=SC2053 # a pattern
spreads() { [[ $(spread "${@:2}") == $1 ]]; } # PATTERN SPREAD-ARGUMENT...
# A director hears of a change a moment after the cluster has.
must_reach() # "NODE..." SPREAD-ARGUMENT...
{
	eventually 5 "connections to $3 port $4 reach $1" reaches "$@"
}
reaches() { [[ $(answerers "${@:2}") == "$1" ]]; }

# A node as the client.
calls() { [[ $(on "$1" env PEERS_TIMEOUT=2 "$service_peers" spread "${@:3}") == "$2" ]]; } # NODE ANSWER SPREAD-ARGUMENT...

# ---- connections that stay open ----

held() { on_lan python3 -c "import json; held = json.load(open('$work/hold/held')); print($1)"; } # EXPRESSION

start_holding() # ADDRESS PORT COUNT
{
	on_lan mkdir -p "$work/hold"
	on_lan "$service_peers" hold "$work/hold" "$@" </dev/null &
	holder_pid=$!
	eventually 10 "the connections are open" on_lan test -e "$work/hold/held"
}

have_answers() # "{NODE: ANSWERS...}"
{
	local verdict
	verdict=$(held "'broken' if any(held[n]['broken'] for n in $1) else all(held[n]['answers'] > a + 2 for n, a in $1.items())")
	[[ $verdict != broken ]] || fail "connections broke: $(held held)"
	[[ $verdict == True ]]
}

connections_go_on() # [DEAD-NODE]
{
	local before
	before=$(held "{n: s['answers'] for n, s in held.items() if n != '${1:-}'}")
	[[ $before != "{}" ]] || fail "no connection leads to a node that lives"
	eventually 5 "the open connections go on" have_answers "$before"
}

stop_holding()
{
	on_lan touch "$work/hold/stop"
	wait "$holder_pid" || fail "the client has failed"
	on_lan rm -r "$work/hold"
}

# ---- what a node keeps ----

network_of() # NODE
{
	on "$1" sh -c 'ip -o address show lo; ip rule; ip -6 rule; ip route show table all | grep "table 748"
		ip -o link | grep cfs; nft list tables; tail -n +4 /proc/net/ip_vs 2>/dev/null
		cd /proc/sys/net/ipv4/conf && grep . all/arp_* lo/accept_local all/send_redirects eth0/send_redirects eth0/forwarding
		ls /run/cfs/vip.changes 2>/dev/null; pgrep -x cfs-vipd; true'
}
has_network() { [[ $(network_of "$1") == "$2" ]]; } # NODE TEXT
