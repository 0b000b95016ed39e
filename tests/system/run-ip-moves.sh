#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# An echo server and redis move with their addresses, while clients on the LAN and on the nodes check every answer.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/servers.sh"
path_of redis-server >/dev/null || skip "needs redis-server (./install-deps --programs)"
# shellcheck source=tests/lib/addresses.sh
. "$(dirname "$0")/../lib/addresses.sh"

echo4=10.99.0.100 echo6=fd99::100 redis=10.99.0.101
move() # ADDRESS NODE
{
	on "${ASK:-node1}" cfs migrate "$(holder "$1" pid)" "$2"
	clients_go_on
	eventually 5 "$1 is listed on $2" is_held_on "$1" "$2"
}

lan_up 3
on node1 cfs ip add 10.99.0.100/31 --everybody
on node1 cfs ip add "$echo6"

step "a user, who cannot run cfs ip, learns the pid from cfs run and moves the job"
as_user=(setpriv --reuid 1234 --regid 1234 --clear-groups)
on node1 install -o 1234 /dev/null /cluster/user.log
on node1 sh -c 'cd /; exec setsid -f "$@" </dev/null >>/cluster/user.log 2>&1' - "${as_user[@]}" cfs run --pid --ip "$redis" sleep 1000
eventually 10 "the job runs" is_held_on "$redis" node1
pid=$(holder "$redis" pid)
eventually 10 "cfs run prints the pid" on node1 grep -qx "$pid" /cluster/user.log
must_be "the job's node" "$(on node1 "${as_user[@]}" sh -c "cfs migrate $pid node2 && cat /cluster/proc/$pid/where")" node2
on node1 "${as_user[@]}" sh -c "echo TERM >/cluster/proc/$pid/signal"
eventually 10 "the address is free" is_free "$redis"

start_server "$echo4" 7000 --ip "$echo6" "$peers" serve
AS_USER=1234 start_server "$redis" 6379 "${with_servers[@]}" redis-server --save '' --protected-mode no

# A segment of the LAN's clients that is lost in a move stalls them for longer than any deadline.
on_lan sysctl -qw net.ipv4.tcp_early_retrans=0
for address in "$echo4" "$echo6" "$redis"; do on_lan ip route add "$address" dev br0 rto_min 110s; done
kinds=({established,fresh}:{"$echo4","$echo6"} "redis:$redis")
start_clients lan "${kinds[@]}" lossless:{"$echo4","$echo6"} "single:$echo4" "redis:$redis"{,,,}
start_clients node1 "${kinds[@]}"
start_clients node2 "${kinds[@]}"
clients_go_on

step "they move away, on, and back"
for node in node2 node3 node1; do move "$echo4" "$node"; done
move "$redis" node2

step "moves that are refused after the stop change nothing"
arm node2 move_target_receiving:fail=28,move_target_restored:fail=5
for reason in "No space left" "cannot record the restored job"; do
	must_fail "$reason" on node1 cfs migrate "$(holder "$echo4" pid)" node2
	clients_go_on
done
on_lan "$peers" slow "$echo4" "$work" &
has_closed() { on node1 sh -c 'nsenter --net --target "$(pgrep -of "^python3 .*peers.py serve")" ss -Htnp state fin-wait-1 sport 7001' | grep -qv users:; }
eventually 5 "the server has closed a connection with unsent data" has_closed
must_fail "still has data for a slow peer" on node1 cfs migrate "$(holder "$echo4" pid)" node2
touch "$work/read"
wait $!
has_one_job_link() { [[ $(on node2 ip -o link show type macvlan | wc -l) == 1 ]]; }
eventually 5 "node2 has only the link of redis" has_one_job_link
move "$echo4" node2
eventually 5 "node1 has no link of a job" has_no_job_link node1

step "they need no node that they have left"
stop_clients node1
eventually 30 "the files have their replicas" copies_in_sync node2 3
lab cut node1
lab kill node1
on node1 pkill -KILL -x 'cfs-deputy|cfs-stub|cfs'
export ASK=node2
clients_go_on
has_quorum() { on node2 cfs ip list >/dev/null 2>&1 && on node2 touch /cluster/served; }
eventually 30 "the cluster works without node1" has_quorum
move "$redis" node3
lab heal node1
lab start node1
move "$echo4" node1
on_lan "$peers" ask "$echo6" >/dev/null
stop_clients lan node2
