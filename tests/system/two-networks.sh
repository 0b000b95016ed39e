#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Nodes with two addresses lose a link. Nothing fails over, no connection ends, and a writer, a job
# and the client of a moved server notice nothing.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

export ON_LIMIT=120
line_server=$CFS_SRCDIR/tests/lib/line_server.py
is_healthy() { on node1 cfs status --check >/dev/null 2>&1; }
status_says() { [[ $(on "$1" cfs status) == *"$2"* ]]; }
# A failover, and a replica that falls out of sync, raise the epoch.
epoch() { says node1 's["filesystems"][0]["epoch"]'; }
nr_synced() { on node3 sh -c 'wc -l </tmp/synced'; }
has_synced() { (($(nr_synced) > $1)); }
nr_lines() { on node1 sh -c 'wc -l <"$0"' "$1"; }
has_lines() { (($(nr_lines "$1") > $2)); }
must_go_on()
{
	eventually 30 "the writer goes on" has_synced $(($(nr_synced) + 5))
	eventually 30 "the job goes on" has_lines /tmp/job $(($(nr_lines /tmp/job) + 5))
	eventually 30 "the client goes on" has_lines /tmp/client $(($(nr_lines /tmp/client) + 5))
}
sent_on() { on node3 awk -F '[: ]+' -v link="$1" '$2 == link { print $11 }' /proc/net/dev; }
# The writer sends 256 KiB with each file.
uses_link()
{
	local before
	before=$(sent_on "$1")
	eventually 30 "the writer goes on" has_synced $(($(nr_synced) + 4))
	(($(sent_on "$1") - before > 1000000))
}
restart_cfsd() { on "$1" sh -c 'kill $(cat /var/lib/cfs/cfsd.lock); flock /var/lib/cfs/cfsd.lock true; cfsd 2>>/tmp/cfsd.log'; }
has_hosts() { [[ $(says node1 '",".join(s["nodes"][2]["hosts"])') == "$1" ]]; } # of node3
silence() # NODE LINK
{
	on "$1" nft "add table inet cut
		add chain inet cut in { type filter hook input priority 0; }
		add rule inet cut in iifname $2 drop
		add chain inet cut out { type filter hook postrouting priority 0; }
		add rule inet cut out oifname $2 drop"
}

lab up 3 --no-start
for n in 1 2 3; do
	on node$n ip link add stor0 link eth0 type macvlan mode bridge
	on node$n sysctl -qw net.ipv4.conf.all.arp_ignore=1
	on node$n ip address add 10.96.0.$n/24 dev stor0
	on node$n ip link set stor0 up
done

step "what is refused changes nothing"
must_fail "at most 3" on node1 cfs up --address 10.96.0.1,10.99.0.1,10.1.0.1,10.2.0.1
must_fail "same address twice" on node1 cfs up --address 10.96.0.1,10.96.0.1
must_fail "same port" on node1 cfs up --address 10.96.0.1:7480,10.99.0.1:7490
must_fail "must be HOST" on node1 cfs up --address 10.96.0.1,
must_fail "10.99.0.77 is not an address of this machine" on node1 cfs up --address 10.96.0.1,10.99.0.77
must_fail "only the last --address counts" on node1 cfs up --address 10.96.0.1 --address 10.99.0.77
must_fail "only from level 9" on node1 cfs up --address 10.96.0.1,10.99.0.1 --level 8

step "a first node, a joining node and a running node get two addresses"
on node1 cfs up --address 10.96.0.1,10.99.0.1 >/dev/null
on node2 cfs up --address "10.96.0.2, 10.99.0.2" "$(on node1 cfs token)" >/dev/null
on node3 ip link set stor0 down
on node3 cfs up "$(on node1 cfs token)" >/dev/null
on node3 ip link set stor0 up
must_fail "address of node node2" on node3 cfs up --address 10.96.0.3,10.99.0.2
on node3 cfs up --address 10.96.0.3,10.99.0.3 >/dev/null
must_be "the addresses" "$(says node1 '*(",".join(n["hosts"]) for n in s["nodes"])')" \
	"10.96.0.1,10.99.0.1 10.96.0.2,10.99.0.2 10.96.0.3,10.99.0.3"
eventually 30 "the cluster is healthy" is_healthy

on node3 sh -c ': >/tmp/synced; head -c 256K /dev/urandom >/tmp/data; setsid -f sh -c "$1" >/tmp/writer.log 2>&1' sh '
	i=0
	until [ -e /tmp/stop ]; do
		i=$((i + 1))
		dd if=/tmp/data of=/cluster/f$i bs=256K conv=fsync status=none && echo $i >>/tmp/synced
		sleep 0.1
	done'
on node1 sh -c ': >/tmp/job; setsid -f sh -c "$1" </dev/null >/tmp/job.log 2>&1' sh '
	cfs run --node node2 sh -c "i=0; while i=\$((i + 1)); do echo \$i; sleep 0.1; done" | cat >/tmp/job'
on node1 env -C / setsid -f sh -c 'echo $$ >/tmp/pid; exec "$0" serve lines 8000 </dev/null >/dev/null 2>&1' "$line_server"
eventually 10 "the server runs" on node1 test -S /run/lines
on node1 sh -c 'echo node2 >/cluster/proc/$(cat /tmp/pid)/goto'
on node1 sh -c ': >/tmp/client; setsid -f "$0" count 127.0.0.1:8000 >/tmp/client 2>/tmp/client.log' "$line_server"
must_go_on
before=$(epoch)
eventually 20 "traffic uses the first network" uses_link stor0

step "the primary's link drops everything"
silence node1 stor0
must_go_on
uses_link eth0 || fail "the second network carries nothing"
status_says node2 "cannot reach node1 at 10.96.0.1" || fail "cfs status does not tell of the link"
status_says node2 "cannot reach node3" && fail "cfs status blames a link that works"
must_fail "DEGRADED" on node2 cfs status --check
must_be "a new job" "$(on node1 cfs run --node node3 hostname </dev/null)" node3
on node1 nft delete table inet cut
eventually 30 "traffic returns to the first network" uses_link stor0
eventually 20 "the cluster is healthy" is_healthy

step "the second network fails alone"
silence node1 eth0
must_go_on
status_says node2 "cannot reach node1 at 10.99.0.1" || fail "cfs status does not tell of the link"
on node1 nft delete table inet cut
eventually 20 "the cluster is healthy" is_healthy

step "the writer's link goes down, and a network manager removes its address"
on node3 ip link set stor0 down
on node3 ip address flush dev stor0
must_go_on
must_be "a new job" "$(on node3 cfs run --node node2 hostname </dev/null)" node2
must_be "the epoch" "$(epoch)" "$before"

step "the node starts without that address, and takes it up later"
restart_cfsd node3
must_go_on
eventually 30 "all replicas are in sync" copies_in_sync node1 3
on node3 ip address add 10.96.0.3/24 dev stor0
on node3 ip link set stor0 up
eventually 40 "traffic returns to the first network" uses_link stor0
eventually 20 "the cluster is healthy" is_healthy

step "one of its addresses has a new lease"
on node3 ip address flush dev stor0
on node3 ip address add 10.96.0.33/24 dev stor0
restart_cfsd node3
eventually 20 "the cluster knows the new address" has_hosts 10.96.0.33,10.99.0.3
must_go_on
eventually 30 "the cluster is healthy" is_healthy

step "nothing was lost"
on node3 touch /tmp/stop
synced=$(on node3 cat /tmp/synced)
must_be "the files" "$(on node2 sh -c 'cd /cluster; for i in $1; do cat f$i; done | cksum' sh "$synced")" \
	"$(on node3 sh -c 'for i in $1; do cat /tmp/data; done | cksum' sh "$synced")"
must_be "the errors" "$(on node3 cat /tmp/writer.log; on node1 cat /tmp/job.log /tmp/client.log)" ""
must_be "the job's lines that are out of place" "$(on node1 awk '$1 != NR' /tmp/job)" ""
