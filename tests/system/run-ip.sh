#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs ip and cfs run --ip: who gets an address, what the job sees, and when the address is free again.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/addresses.sh
. "$(dirname "$0")/../lib/addresses.sh"

as_user=(setpriv --reuid 1234 --regid 1234 --groups 77)
run() { on node1 env -C / cfs run "$@" </dev/null; }
user_run() { on node1 env -C / "${as_user[@]}" cfs run "$@" </dev/null; }

lan_up 3

step "root sets the ranges"
must_fail "user 0 has no range of addresses" run --ip auto true
on node1 cfs ip add 10.99.0.253-10.99.0.255
on node1 cfs ip add 10.99.0.1
on node1 cfs ip add fd99::fe/127
on node1 cfs ip add 10.98.0.0/30
must_fail "overlaps 10.99.0.253-10.99.0.255" on node1 cfs ip add 10.99.0.128/25
must_fail "is not a range" on node1 cfs ip add 10.99.0.300
must_fail "the lower one first" on node1 cfs ip add 10.99.0.9-10.99.0.8
must_fail "cannot have loopback" on node1 cfs ip add 127.0.0.5
must_fail "there is no range" on node1 cfs ip remove 10.99.0.253
must_fail "root" on node1 "${as_user[@]}" cfs ip add 10.99.0.50
must_be "the ranges" "$(ASK=node3 listed "*[r['last'] for r in ranges]")" "10.99.0.255 10.99.0.1 fd99::ff 10.98.0.3"

step "addresses that a job cannot have"
must_fail "without a prefix" run --ip 10.99.0.253/24 true
must_fail "at most one IPv4 and one IPv6" run --ip 10.99.0.253 --ip 10.99.0.254 true
must_fail "10.99.0.50 is in no range" run --ip 10.99.0.50 true
must_fail "node1 has no Ethernet link to the network of 10.98.0.1" run --ip 10.98.0.1 true
must_fail "reserved for its whole network" run --ip 10.99.0.255 true
must_fail "in use by node1 itself" run --ip 10.99.0.1 true
must_fail "10.99.0.1 is the address of node1" run --node node2 --ip 10.99.0.1 true
must_fail "10.99.0.254 is in use by the host" run --ip 10.99.0.254 true
must_fail "fd99::fe is in use by the host" run --ip fd99::fe true
must_fail "user 1234 may not use 10.99.0.253" user_run --ip 10.99.0.253 true

step "a member of the range's group gets a free address of each family, and the node's routes"
on node1 cfs ip add 10.99.0.253-10.99.0.255 --group 77
on node1 cfs ip add fd99::fe/127 --user 1234
look='echo $(hostname -I; ls /sys/class/net; ip route get 192.0.2.1 | grep -o "via [^ ]*")'
# The job and cfs run write at the same time, each to its own stream.
must_be "what the job sees" "$({ user_run --ip auto sh -c "$look" 2>&1 >&3 | sed 's/^/stderr: /'; } 3>&1 | sort)" \
	"10.99.0.253 fd99::ff eth0 lo via 10.99.0.254
stderr: cfs run: the job has the address 10.99.0.253 fd99::ff"

step "the next job gets the same address, and can use the cluster"
must_be "the job's output" "$(run --ip 10.99.0.253 sh -c 'cat /cluster/proc/self/cantmove >/dev/null; cfs run -n node2 hostname')" node2

step "a resolver on the node's loopback is replaced by the servers that it asks"
on node1 sh -c 'echo "nameserver 127.0.0.53" >/etc/resolv.conf; mkdir -p /run/systemd/resolve
	echo "nameserver 10.99.0.254" >/run/systemd/resolve/resolv.conf'
must_be "the job's resolv.conf" "$(run --ip 10.99.0.253 cat /etc/resolv.conf)" "nameserver 10.99.0.254"

step "the LAN, its own node and other nodes reach a server"
start_server 10.99.0.253 7000 --ip fd99::ff "$peers" serve
pid=$(holder 10.99.0.253 pid)
must_be "the client's address" "$(on_lan "$peers" ask 10.99.0.253)" 10.99.0.254
must_be "the client's address" "$(on_lan "$peers" ask fd99::ff)" fd99::fe
for i in 1 2; do
	must_be "the client's address" "$(on "node$i" "$peers" ask 10.99.0.253)" "10.99.0.$i"
	must_be "the client's address" "$(on "node$i" "$peers" ask fd99::ff)" "fd99::$i"
done
[[ $(on node2 cfs ip) =~ 10.99.0.253\ +node1\ +$pid\ +root ]] || fail "cfs ip does not show the job"
end_if_short

step "nobody else gets its address"
must_fail "in use by a job on node1" run --node node2 --ip fd99::ff true &
must_fail "all IPv4 addresses for user 1234 are in use" user_run --ip auto true
wait $!
must_fail "a job has an address of" on node1 cfs ip remove fd99::fe/127

step "what is refused for such a job"
must_fail "a checkpoint cannot hold a job's own address" on node1 cfs checkpoint "$pid" /cluster/saved
on node3 ip address del fd99::3/64 dev eth0
must_fail "node3 has no Ethernet link to the network of fd99::ff" on node1 cfs migrate --dry-run "$pid" node3
on node1 cfs ip add 10.99.0.100
must_fail "it is not the first process of its job" run --ip 10.99.0.100 sh -c 'sleep 100 >/dev/null 2>&1 & cfs migrate $! node2; kill $!; exit 1'
must_fail "it runs in the background of the job" run --ip 10.99.0.100 sh -c 'p=$(sleep 100 >/dev/null 2>&1 & echo $!); cat /cluster/proc/$$/cantmove; kill $p; exit 1'

step "what a job sends just before its end arrives"
on_lan sh -c 'socat -u TCP-LISTEN:7001,rcvbuf=4096 - | { until [ -e "$0" ]; do sleep 0.1; done; wc -c; }' "$work/ended" >"$work/count" &
lan_listens() { [[ -n $(on_lan ss -Hltn sport 7001) ]]; }
eventually 5 "the reader listens" lan_listens
run --ip 10.99.0.100 python3 -c 'import socket
s = socket.create_connection(("10.99.0.254", 7001)); s.setsockopt(socket.SOL_SOCKET, 32, 1 << 20); s.sendall(bytes(500000))'
job_is_gone() { [[ $(on node1 pgrep -cx cfs-job) == 1 ]]; }
eventually 5 "the job is gone" job_is_gone
touch "$work/ended"
wait $!
must_be "the bytes that arrived" "$(<"$work/count")" 500000

step "a restart of the node frees the addresses of its jobs"
lab kill node1
on node1 pkill -KILL -x cfs-job
lab start node1
eventually 10 "the addresses are free" is_free 10.99.0.253
eventually 10 "the addresses are free" is_free fd99::ff
eventually 5 "node1 has no link of a job" has_no_job_link node1
on node1 cfs ip remove fd99::fe/127

step "a node that is down keeps an address, until it is removed"
on node3 sh -c 'cd /; exec setsid -f cfs run --ip 10.99.0.100 sleep 1000 </dev/null >/dev/null 2>&1'
eventually 10 "the job runs" is_held_on 10.99.0.100 node3
lab cut node3
eventually 30 "node3 is down" is_state node3 DOWN
is_held_on 10.99.0.100 node3 || fail "the address of a job on a node that is down was freed"
eventually 30 "node3 is removed" on node1 cfs node remove node3
run --ip 10.99.0.100 true
