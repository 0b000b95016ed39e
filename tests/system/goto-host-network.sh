#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved process can bind the address of its host name, use multicast, and open many connections.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/sockets.sh"
. "$CFS_SRCDIR/tests/lib/net_agent.sh"
requires_lab
trap lab_cleanup EXIT

start_moved() # NAME
{
	agent_start node1 "$1"
	pid=$(agent_pid node1 "$1")
	agent "$1" "${2-}0" >/dev/null
	on node3 cfs migrate "$pid" node2 >/dev/null
}
comes_to() { eventually 10 "$1 answers $2 with $3" agent_would_say "$@"; }
finish() { agent "$1" "threading.Timer(0.5, os._exit, [0]).start()" >/dev/null; }

lab up 3
agents_prepare
for n in 1 2 3; do
	on "node$n" ip address add "fd00::$n/64" dev eth0 nodad
	on "node$n" ip route add 224.0.0.0/4 dev eth0
	on "node$n" sh -c "echo 10.99.0.$n node$n >>/etc/hosts"
	agent_start "node$n" "node$n"
	agent_says "node$n" "listen('::', 7000)" 7000
done

step "connections to the host come from home, and move on"
start_moved client "listen('::', 7100), "
agent_says client "ask('node2', 7000), hold('fd00::2', 7000)" "('node2 sees ::ffff:10.99.0.1', 'node2 sees fd00::1')"
agent_says client "ask('node2', 7100)" ECONNREFUSED
agent_says node2 "listen('::', 7100)" 7100
agent_says client "ask('node2', 7100)" "node2 sees ::ffff:10.99.0.1"
on node3 cfs migrate "$pid" node3 >/dev/null
agent_says client "talk(kept['held'])" "node2 sees fd00::1"
finish client

step "a listener on all addresses is reachable by the host name"
start_moved job
agent_says job "ask(socket.gethostname(), listen('', 7001))" "job sees 10.99.0.1"
comes_to node3 "ask('10.99.0.2', 7001), ask('10.99.0.1', 7001)" "('job sees 10.99.0.3', 'job sees 10.99.0.3')"
must_fail "uses an address of node2" on node3 cfs migrate --dry-run "$pid" node3

step "the job binds the address of its host name"
port=$(agent job "listen(socket.gethostname(), 0)")
agent_says job "ask('node2', $port)" "job sees 10.99.0.1"
agent_says job "listen('fd00::2', 7002), listen_udp('node2', 7003)" "(7002, 7003)"
for n in 1 2 3; do
	comes_to "node$n" "ask('10.99.0.2', $port), ask('fd00::2', 7002), ask_udp('10.99.0.2', 7003)" \
		"('job sees 10.99.0.$n', 'job sees fd00::$n', 'job sees 10.99.0.$n')"
done
agent_says job "ask_from('node2', '10.99.0.3', 7000)" "node3 sees ::ffff:10.99.0.2"
agent_says job "listen('10.99.0.3', 0)" EADDRNOTAVAIL
agent_was_not_told job

step "it is told if the host has that port"
agent_says job "ask('node2', listen('node2', 7100))" "job sees 10.99.0.1"
eventually 10 "the job is told" agent_was_told job "10.99.0.2:7100.*Address already in use"

step "and if a packet is dropped"
agent_says job "socket.create_connection(('127.0.0.1', 7000), 1, ('node2', 0))" "TimeoutError('timed out')"
eventually 10 "the job is told" agent_was_told job "cannot be delivered away from home"
finish job

step "multicast, also on a port that home uses"
for group in 239.1.2.3:7200 ff05::123:7201; do
	at="'${group%:*}', ${group##*:}" heard="kept['${group%:*}']" name=member${group##*:}
	start_moved "$name"
	agent_says node3 "join($at)" joined
	comes_to "$name" "shout($at, '?')" node3
	agent_says node1 "join($at)" joined
	sleep 2 # Until then, the job may not know that home has the port.
	agent_says "$name" "join($at)" joined
	is_heard() { agent node3 "shout($at, 'in')" >/dev/null && agent_would_say "$name" "'in' in $heard" True; }
	eventually 10 "the job hears the group" is_heard
	agent_says "$name" "shout($at, 'out')" sent
	comes_to node1 "$heard.count('out')" 1
	agent_says "$name" "$heard.count('out')" 1
	agent_was_not_told "$name"
	finish "$name"
done

step "many connections, one after the other and at once"
start_moved many
agent_says many "churn(6000)" 6000
agent_says node3 "kept.update(deaf=socket.create_server(('', 7300)))" None
agent_says many "burst('10.99.0.3', 7300, 500)" "[]"
agent_was_not_told many
agent_says many "burst('10.99.0.3', 7300, 4200)" "['EADDRNOTAVAIL']"
eventually 10 "the job is told" agent_was_told many "has used all"
agent_says node3 "kept['deaf'].close()" None
finish many
eventually 30 "nothing is forwarded" nothing_is_forwarded node1 node2 node3
