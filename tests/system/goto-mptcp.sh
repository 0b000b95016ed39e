#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A server with MPTCP listeners moves with its options and its TCP connections, and no client gets
# an error. A connection that really uses MPTCP is refused with a remedy.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/net_agent.sh"
requires_lab
[[ $(cat /proc/sys/net/mptcp/enabled 2>/dev/null) == 1 ]] || skip "needs a kernel with MPTCP"
trap lab_cleanup EXIT

lab up 3
agents_prepare
agent_start node1 server
agent_start node3 client
pid=$(agent_pid node1 server)
agent_says server "listen('::', 7000, MPTCP), listen('127.0.0.1', 7001, MPTCP)" "(7000, 7001)"
before=$(agent server "options(7000), options(7001)")
answer="server sees ::ffff:10.99.0.3"

step "a connection with MPTCP is refused"
agent_says client "hold('10.99.0.1', 7000, protocol=MPTCP)" "$answer"
must_fail "GODEBUG=multipathtcp=0" on node1 cfs migrate --dry-run "$pid" node2
agent_says client "kept['held'].close()" None
can_move() { [[ $(on node1 cfs migrate --dry-run "$pid" node2 2>&1) == *"MPTCP listeners become TCP"* ]]; }
eventually 10 "the dry run lists the change" can_move

step "the listeners move, while a client connects all the time"
agent_says client "hold('10.99.0.1', 7000)" "$answer"
agent_says client "hammer('10.99.0.1', 7000)" started
said=$(on node1 cfs migrate "$pid" node2 2>&1)
must_be "the output of the move" "$said" ""
agent_says server "options(7000), options(7001)" "$before"
agent_says client "talk(kept['held']), ask('10.99.0.1', 7000, protocol=MPTCP)" "('$answer', '$answer')"

step "a listener that is opened away from home returns"
agent_says server "listen('0.0.0.0', 7002, MPTCP)" 7002
on node1 cfs migrate "$pid" node1 2>/dev/null
agent_says client "talk(kept['held']), ask('10.99.0.1', 7002)" "('$answer', 'server sees 10.99.0.3')"
agent_says server "ask('127.0.0.1', 7001)" "server sees 127.0.0.1"
on node3 touch $work/client.stop
has_stopped() { ! agent_would_say client "kept['verdict']" running; }
eventually 10 "the client stops" has_stopped
agent_says client "kept['verdict']" "no error"
