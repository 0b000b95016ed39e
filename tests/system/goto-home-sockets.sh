#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved process opens new connections to the Unix sockets of its home node.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/net_agent.sh"
requires_lab
trap lab_cleanup EXIT

database=/run/postgresql/.s.PGSQL.5432
moves() { moves_silently "$job" "$1"; }
reaches_home() { agent_says job "ask_unix('/tmp/s'), ask_unix('/var$database')" "('node1 sees 65534', 'node1 sees 65534')"; }
has_no_relay() { [[ -z $(on "$1" find /run/cfs/relays /run/cfs/proxies -mindepth 1) ]]; }

lab up 3
agents_prepare
for node in node1 node2; do
	on $node install -d -o 65534 /run/postgresql /run/app
	agent_start $node $node
	agent_says $node "{listen_unix(name) for name in ('/tmp/s', '$database', '/run/app/s', chr(0) + 'app')}" "{'bound'}"
done
agent_start node1 job
job=$(agent_pid node1 job)

step "the connection reaches home's server, as the job's user"
moves node2
reaches_home
agent_says job "oct(os.lstat('/tmp/s').st_mode), peer_user(connect_unix('/tmp/s'))" "('0o140777', 65534)"
agent_says job "connect_unix('/tmp/s').getpeername(), connect_unix('$database').getpeername()" "('/tmp/s', '$database')"
agent_says job "{ask_unix('/tmp/s') for _ in range(50)}" "{'node1 sees 65534'}"
agent_says node1 "listen_unix('/tmp/packets', kind=socket.SOCK_SEQPACKET)" bound
agent_says job "ask_unix('/tmp/packets', kind=socket.SOCK_SEQPACKET)" "node1 sees 65534"
agent_says job "listen_unix('/tmp/own'), ask_unix('/tmp/own')" "('bound', 'job sees 65534')"

step "it fails as it would at home"
agent_says node1 "listen_unix('/tmp/closed', 0o500), socket.socket(socket.AF_UNIX).bind('/tmp/stale')" "('bound', None)"
agent_says job "ask_unix('/tmp/closed')" EACCES
agent_says job "ask_unix('/tmp/stale')" ECONNREFUSED
agent_says job "ask_unix('/tmp/none')" ENOENT
agent_was_not_told job

step "the job is told of what cannot be relayed"
agent_says node1 "listen_unix('/tmp/log', kind=socket.SOCK_DGRAM)" bound
agent_says job "connect_unix('/tmp/log', socket.SOCK_DGRAM)" ECONNREFUSED
eventually 10 "of datagrams" agent_was_told job "/tmp/log.*takes datagrams"
agent_says job "socket.send_fds(s := connect_unix('/tmp/s'), [b'?'], [0]), s.recv(100), s.close()" "(1, b'', None)"
eventually 10 "of a descriptor" agent_was_told job "passed a descriptor to /tmp/s"

step "both daemons restart, and home loses its end of the relay"
lab kill node1 cfs-migrated
lab kill node2 cfs-migrated
reaches_home
lab kill node1 cfs-unix
reaches_home

step "a connection moves on, and is the real one at home"
agent_says job "kept.update(held=connect_unix('/tmp/s')), talk(kept['held'])" "(None, 'node1 sees 65534')"
on node3 grep -q "^unix-socket.*node1" "/cluster/proc/$job/depends" || fail "the job does not depend on home"
for node in node3 node1; do
	moves $node
	agent_says job "talk(kept['held']), ask_unix('/tmp/own')" "('node1 sees 65534', 'job sees 65534')"
	reaches_home
done
for node in node1 node2 node3; do
	eventually 20 "no relay is left on $node" has_no_relay $node
done

step "sockets in the environment cause no warning, and /run is that of the job's node"
agent_start node1 named env ONE=unix:///run/app/s TWO=@app THREE=$database
moves_silently "$(agent_pid node1 named)" node2
agent_says named "ask_unix('/run/app/s')" "node2 sees 65534"
