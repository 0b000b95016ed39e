#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A process that has no socket when it moves keeps the network of its home node, and does not
# depend on that node.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/sockets.sh"
. "$CFS_SRCDIR/tests/lib/net_agent.sh"
requires_lab
trap lab_cleanup EXIT

warns() # TEXT PID NODE
{
	local said flag
	for flag in --dry-run --; do
		said=$(on node3 cfs migrate "$flag" "${@:2}" 2>&1)
		[[ $said == *"127.0.0.1 and its new sockets"*"$1"* ]] || fail "cfs migrate $flag said: $said"
	done
}
start_server() # NODE
{
	agent_start "$1" "$1"
	agent_says "$1" "listen('::', 7000), listen_udp('127.0.0.1', 7000), listen_udp('::1', 7000)" "(7000, 7000, 7000)"
	agent_says "$1" "listen_udp('10.99.0.${1#node}', 7000), listen_udp('127.0.0.53', 53)" "(7000, 53)"
}
reaches_home() # NAME
{
	agent_says "$1" "ask('127.0.0.1', 7000), ask('::1', 7000)" "('node1 sees ::ffff:127.0.0.1', 'node1 sees ::1')"
	agent_says "$1" "ask_udp('127.0.0.1', 7000), ask_udp('::1', 7000)" "('node1 sees 127.0.0.1', 'node1 sees ::1')"
}
is_served() { eventually 10 "$1 is reachable at home" agent_would_say node1 "ask('127.0.0.1', $2)" "$1 sees 127.0.0.1"; } # NAME PORT

lab up 3
agents_prepare
for n in 1 2 3; do
	on "node$n" ip address add "fd00::$n/64" dev eth0 nodad
	on "node$n" sysctl -qw net.ipv4.ip_unprivileged_port_start=53 net.ipv4.ping_group_range="0 65534"
	on "node$n" sh -c 'rm -f /etc/resolv.conf; echo nameserver 127.0.0.53 >/etc/resolv.conf'
	start_server "node$n"
done

step "a node without TUN devices takes the process, with a warning"
agent_start node1 plain
on node3 mount --bind /dev/null /dev/net/tun
warns "node3 lacks TUN devices" "$(agent_pid node1 plain)" node3
on node3 umount /dev/net/tun
agent_says plain "ask('::1', 7000)" "node3 sees ::1"

step "loopback is home's, after one move and after two"
agent_start node1 job
job=$(agent_pid node1 job)
moves_silently "$job" node3
reaches_home job
moves_silently "$job" node2
reaches_home job
agent_says job "ask('127.0.0.1', 7001), ask_udp('127.0.0.1', 7001)" ECONNREFUSED
agent_says job "ask('10.99.0.3', 7000)" "node3 sees ::ffff:10.99.0.1"
must_be "its sockets in depends" "$(on node3 grep -c ^socket "/cluster/proc/$job/depends")" 0

step "the stub resolver of resolv.conf answers, and so does ping"
agent_says job "ask_udp('127.0.0.53', 53)" "node2 sees 127.0.0.1"
agent_says job "ping('10.99.0.3'), ping('fd00::3')" "('pong', 'pong')"

step "the home of a job of cfs run is the node where it started"
agent_start node3 run cfs run --node node1
moves_silently "$(agent_pid node1 run)" node2
reaches_home run
agent run "threading.Timer(0.5, os._exit, [0]).start()" >/dev/null

step "a part of a job moves, without sockets and with one"
agent_says job "fork('part')" forked
part=$((2 * 4194304 + $(on node2 pgrep -nfx "/usr/bin/python3 net_agent.py job")))
agent_says part "listen('127.0.0.1', 7002), hold('127.0.0.1', 7000)" "(7002, 'node1 sees ::ffff:127.0.0.1')"
moves_silently "$part" node3
agent_says part "talk(kept['held']), kept.pop('held').close()" "('node1 sees ::ffff:127.0.0.1', None)"
reaches_home part
reaches_home job
agent_says job "ask('127.0.0.1', 7002)" "part sees 127.0.0.1"

step "listeners that are opened later are home's"
agent_start node1 server
server=$(agent_pid node1 server)
moves_silently "$server" node2
port=$(agent server "listen('127.0.0.1', 0)")
agent_says server "listen('127.0.0.1', 7003)" 7003
is_served server 7003
is_served server "$port"
agent_says server "kept.update(inner=connect('127.0.0.1', 7003)), talk(kept['inner'])" "(None, 'server sees 127.0.0.1')"
must_be "its own connection in depends" "$(on node3 grep -c "^socket.* to " "/cluster/proc/$server/depends")" 0

step "while home is down, new connections leave through the job's node"
agent_start node1 idle
idle=$(agent_pid node1 idle)
moves_silently "$idle" node2
lab crash node1
eventually 20 "a connection gets through" agent_would_say idle "ask('10.99.0.3', 7000, timeout=2)" "node3 sees ::ffff:10.99.0.2"
agent_says idle "ask('fd00::3', 7000), ask_udp('10.99.0.3', 7000)" "('node3 sees fd00::2', 'node3 sees 10.99.0.2')"
agent_says idle "ask('10.99.0.3', 7001)" ECONNREFUSED
agent_says idle "ask_udp('10.99.0.3', 7001)" ECONNREFUSED
agent_says idle "ask_udp('127.0.0.53', 53)" "node2 sees 127.0.0.1"
agent_says idle "ask('127.0.0.1', 7000, timeout=1)" "TimeoutError('timed out')"
agent_says server "hold('10.99.0.3', 7000)" "node3 sees ::ffff:10.99.0.2"
warns "node1 cannot forward" "$idle" node3

step "home returns, and with it loopback and the listeners"
lab start node1
start_server node1
is_served server 7003
is_served server "$port"
is_served part 7002
reaches_home job
agent_says server "talk(kept['inner'])" "server sees 127.0.0.1"
agent_says server "talk(kept['held'])" "node3 sees ::ffff:10.99.0.2"
must_fail "try again when it is closed" on node3 cfs migrate --dry-run "$server" node3
agent_says server "kept.pop('held').close()" None
moves_silently "$server" node1
is_served server 7003

step "a connection avoids a drained home, whose reboot would break it"
on node3 cfs node drain --no-wait node1 >/dev/null
eventually 10 "it does" agent_would_say job "ask('10.99.0.3', 7000)" "node3 sees ::ffff:10.99.0.2"
reaches_home job

step "nothing is left after the jobs have ended"
for name in part job; do agent $name "threading.Timer(0.5, os._exit, [0]).start()" >/dev/null; done
eventually 20 "nothing is forwarded" nothing_is_forwarded node1 node2 node3
