#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfsd --quorum=corosync with a corosync that is absent, partitioned, hung, killed and restarted.
# The nodes of CFS reach each other all the time.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/corosync.sh"
requires_corosync
. "$CFS_SRCDIR/tests/lib/addresses.sh"
. "$CFS_SRCDIR/tests/lib/services.sh"

start() { start_corosync "$1" 10.99.0 3 "${@:2}"; }
start_cfsd() { CFS_LAB_CFSD_OPTION=--quorum=$2 lab start "$1"; } # NODE SOURCE
server_is() { [[ $(says node1 'f["server"]') =~ $1 ]]; }
shows_text() { [[ $("${@:2}" 2>&1) == *"$1"* ]]; } # TEXT COMMAND...
must_show() { eventually 5 "${*:2} shows: $1" shows_text "$@"; }
nr_writes=0
write() { on "$1" sh -c 'echo "$1" >>/cluster/log && sync /cluster/log' sh $((++nr_writes)); }
node1_serves_again()
{
	eventually 30 "all are quorate" corosync_is quorate quorate quorate
	eventually 20 "all are in sync" copies_in_sync node1 3
	on node1 cfs fs move root node1
}
node1_gives_way() # STATE REASON
{
	eventually 20 "node1 is $1" corosync_is "$1" quorate quorate
	eventually 3 "another node serves" server_is 'node[23]'
	write node1
	must_show "node1 may not serve: its corosync $2" lab log node1
	must_show "COROSYNC: node1 may not serve: its corosync $2" on node2 cfs status
	must_fail "node1 may not serve: its corosync $2" on node2 cfs status --check
	must_fail "node1 may not serve: its corosync $2" on node2 cfs doctor
	must_fail "its corosync $2" on node2 cfs fs move root node1
}

lan_up 3
write node2

step "refusals"
must_fail "must be cfs or corosync" on node1 cfsd --quorum=pacemaker
on node1 cfs init --state-dir /tmp/new --address 10.99.0.1:7500 --level 7
must_fail "run cfs upgrade" on node1 cfsd --state-dir /tmp/new --quorum=corosync

step "without corosync nobody serves"
for node in "${nodes[@]}"; do
	eventually 20 "all are in sync" copies_in_sync node1 3
	[[ $node != node3 ]] || must_show "node3 does not follow corosync" on node1 cfs doctor
	stop_cfsd "$node"
	start_cfsd "$node" corosync
done
eventually 10 "all know it" corosync_is absent absent absent
must_show "has a replica in sync, but its corosync is not running" on node1 cfs status
on node2 sh -c 'mkdir /cluster/waited && sync /cluster/waited && touch /tmp/done' &
waiting=$!

step "nor with a corosync that has no provider, or is alone"
start node1 ""
eventually 10 "it is noticed" corosync_is no-provider absent absent
signal_corosync node1 KILL
eventually 5 "it is gone" corosync_is absent absent absent
start node1
eventually 10 "it is alone" corosync_is inquorate absent absent
on node2 test ! -e /tmp/done || fail "a write went through without a quorum"

step "a quorum forms"
start node2
start node3
wait "$waiting"
node1_serves_again
must_show "corosync has a quorum" on node1 cfs doctor
end_if_short
for node in "${nodes[@]}"; do start_peer "$node" 80; done
service add web --address 10.99.0.100 --port 80
must_reach "${nodes[*]}" tcp 10.99.0.100 80 30

step "only corosync is partitioned"
on node1 nft 'add table ip t; add chain ip t in { type filter hook input priority 0; }
	add chain ip t out { type filter hook output priority 0; }
	add rule ip t in udp dport 5405 drop; add rule ip t out udp dport 5405 drop'
node1_gives_way inquorate "has no quorum"
must_fail "because of its corosync" on node2 cfs fs create new --at /cluster/new --server node1
eventually 5 "another node directs" has_director_but web node1
must_reach "node2 node3" tcp 10.99.0.100 80 30
eventually 20 "node1 is a backup" copies_in_sync node1 3
on node1 nft delete table ip t
node1_serves_again
must_reach "${nodes[*]}" tcp 10.99.0.100 80 30

step "corosync hangs, and cfsd can still stop and start"
signal_corosync node1 STOP
node1_gives_way silent "does not answer"
stop_cfsd node1
start_cfsd node1 corosync
signal_corosync node1 CONT
node1_serves_again

step "corosync is killed, and starts again"
signal_corosync node1 KILL
node1_gives_way absent "is not running"
start node1
node1_serves_again

step "corosync stops, and the node goes on without the option"
signal_corosync node1 TERM
node1_gives_way absent "is not running"
stop_cfsd node1
start_cfsd node1 cfs
eventually 10 "node1 is free" corosync_is off quorate quorate
on node1 cfs fs move root node1
must_be "the writes" "$(on node3 cat /cluster/log)" "$(seq "$nr_writes")"
