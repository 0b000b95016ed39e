#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A process with TCP and UDP sockets moves away, moves on and comes home, while its clients and its
# servers check every byte and every address. Home has a stateful firewall.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/sockets.sh"
requires_lab
requires_program nft
trap lab_cleanup EXIT
work=/cluster/w

lab up 3
on node1 mkdir -m 777 $work
on node1 cp "$CFS_SRCDIR/tests/lib/sockets.py" $work/
for n in 1 3; do on "node$n" ip address add "fd00::$n/64" dev eth0 nodad; done
# A server listens on these later. The clients leave thousands of ephemeral ports in TIME_WAIT.
on node1 sysctl -qw net.ipv4.ip_local_reserved_ports=40000-40001
on node1 nft 'table inet f { chain in { type filter hook input priority 0; ct state invalid drop; }; }'

step "a server with clients at home and on another node, which is a client of both and of itself"
start_peer node3 far --serve 7100
user=65534 start_peer node1 near --serve 7200
start_peer node1 job --serve 7000 10.99.0.3:7100 fd00::3:7100 127.0.0.1:7200 ::1:7000
start_peer node3 outside 10.99.0.1:7000 fd00::1:7000
start_peer node1 inside 127.0.0.1:7000 ::1:7000
pid=$(pid_of_peer node1 job)
must_be "cantmove" "$(on node1 cat "/cluster/proc/$pid/cantmove")" ""
[[ $(on node1 cfs migrate --dry-run "$pid" node2) == *"tcp [::]:7000 listening"* ]] ||
	fail "the dry run does not say that the listener depends on node1"
must_fail "a checkpoint cannot hold it" on node1 cfs checkpoint "$pid" $work/saved

# The client reads nothing until the job has closed the connection and has moved.
move_during_farewell() # NODE PORT
{
	local reader
	must_be "the job's answer" "$(tell 7001 farewell "$2" 1000000)" ready
	on node3 rm -f /tmp/read
	on node3 timeout 250 bash -c 'until exec 3<>"/dev/tcp/10.99.0.1/$0"; do sleep 0.1; done 2>/dev/null
		until [[ -e /tmp/read ]]; do sleep 0.1; done; [[ $(wc -c <&3) == 1000000 ]]' "$2" &
	reader=$!
	eventually 10 "the job closes the connection" answers True said_farewell
	on node1 cfs migrate "$pid" "$1"
	on node3 touch /tmp/read
	wait $reader || fail "data that the job had sent before it moved to $1 was lost"
}
answers() { [[ $(tell 7001 "${@:2}") == "$1" ]]; } # ANSWER WORD...

port=7300
for node in node2 node3 node1; do
	step "to $node: with closed connections, pending errors and queued datagrams"
	must_be "the job's answer" "$(tell 7001 arm)" armed
	move_during_farewell $node $((port++))
	makes_progress job outside inside
	must_be "the state of the job's sockets" "$(tell 7001 check)" intact
	end_if_short
done
eventually 10 "nothing is forwarded once the job is home" nothing_is_forwarded node1 node2 node3

step "two jobs of one home, one of them an ordinary user's"
must_be "the user's answer" "$(tell 7201 aim 10.99.0.3 9)" aimed
on node1 cfs migrate "$pid" node2
near=$(pid_of_peer node1 near)
on node1 cfs migrate "$near" node3
makes_progress job outside inside
[[ $(on node1 cat "/cluster/proc/$pid/depends") == *"socket node1 udp [::]:7000"* ]] ||
	fail "depends says: $(on node1 cat "/cluster/proc/$pid/depends")"

must_be "the user's bind to a privileged port" "$(tell 7201 listen 81)" EACCES
[[ $(on node1 ss -Htlne 'sport = :7200') == *uid:65534* ]] || fail "the user does not own the port at home"

step "a UDP socket changes its peer, and home's firewall sees its TTL, its user and its group"
on node1 nft 'table inet f { chain out { type filter hook output priority 0
	udp dport 7100 ip ttl 7 meta skuid 65534 meta skgid 65534 accept; udp dport 7100 udp length 12 drop; }; }'
must_be "the user's answer" "$(tell 7201 aim 10.99.0.3 7100)" aimed
must_be "the echo" "$(tell 7201 shoot)" shot
must_be "a multicast datagram" "$(tell 7201 multicast)" 1

step "the user's sockets are still the user's at home, and the loss of a program is reported"
must_be "the user's answer" "$(tell 7201 steer)" steered
said=$(on node1 cfs migrate "$near" node1 2>&1)
[[ $said == *"has lost its SO_REUSEPORT program"* ]] || fail "the move said: $said"
must_be "the owners" "$(tell 7201 owners)" "[65534, 65534]"
must_be "the echo" "$(tell 7201 shoot)" shot

step "ports that the job opens and closes while it is away"
greets() { on node3 bash -c 'exec 3<>"/dev/tcp/10.99.0.1/$0" && read -r ip _ <&3 && [[ $ip == 10.99.0.3 ]]' "$1" 2>/dev/null; }
is_free() { [[ -z $(on node1 ss -Htln "sport = :$1") ]]; }
greets "$(tell 7001 listen 0)" || fail "a listener on an ephemeral port is not reachable at once"
must_be "a new listener" "$(tell 7001 listen 7010)" 7010
eventually 5 "the new listener is reachable" greets 7010
tell 7001 close 7010 >/dev/null
eventually 5 "its port is free again at home" is_free 7010
must_be "a bind to the port of home's cfsd" "$(tell 7001 listen 7480)" EADDRINUSE
must_be "the number of connections at once" "$(tell 7001 connect 10.99.0.3 7100 700)" 700

step "a bind that home cannot grant ends in an error"
start_peer node1 other --serve 40000
must_be "the bind" "$(tell 7001 listen 40000)" 40000
eventually 5 "the program gets the error" answers True lost

step "a new listener does not disturb the connections of an earlier one at home"
must_be "the other server's answer" "$(tell 40001 outlive 7020)" connected
eventually 5 "the job listens" answers 7020 listen 7020
eventually 5 "the new listener is reachable" greets 7020
must_be "the earlier connection" "$(tell 40001 converse)" intact
stop_peer other

step "nothing is left after the jobs have ended"
stop_peer outside inside job near far
eventually 10 "nothing is forwarded" nothing_is_forwarded node1 node2 node3
is_free 7000 || fail "home still has the job's port"
