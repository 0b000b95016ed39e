#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node is away: no job gets its own address, and the servers that it ran can be started elsewhere.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/addresses.sh
. "$(dirname "$0")/../lib/addresses.sh"

run_as() { on node1 env -C / setpriv --reuid "$1" --regid "$1" --clear-groups cfs run "${@:2}" </dev/null; } # USER ARGUMENT...
start_on_node3() # ADDRESS
{
	on node3 install -o 1234 /dev/null "/run/$1.log"
	# shellcheck disable=SC2016 # for the node's shell
	on node3 sh -c 'cd /; exec setsid -f setpriv --reuid 1234 --regid 1234 --clear-groups \
		cfs run --ip "$0" sleep 1000 </dev/null >>"/run/$0.log" 2>&1' "$1"
	eventually 10 "the job runs" is_held_on "$1" node3
}
has_sleepers() { [[ $(on node3 pgrep -cxf "sleep 1000") == "$1" ]]; }

lan_up 3
must_be "what cfs ip says" "$(on node1 cfs ip add 10.99.0.3-10.99.0.6 --everybody 2>&1)" \
	"cfs ip: no job gets 10.99.0.3, which is the address of node3"
start_on_node3 10.99.0.4
start_on_node3 10.99.0.5

step "a job that answers keeps its address, although its node counts as down"
on node3 nft 'table inet apart { chain in { type filter hook input priority 0; iif != lo drop; }; }'
eventually 30 "node3 is down" is_state node3 DOWN
must_fail "10.99.0.4 is in use by the host" run_as 1234 --ip 10.99.0.4 true
is_held_on 10.99.0.4 node3 || fail "a refused job has ended another's claim"

step "no job gets the address of the node, and only its user that of a job"
lab cut node3
on node3 nft delete table inet apart
must_fail "10.99.0.3 is the address of node3" run_as 0 --ip 10.99.0.3 true
must_be "the free address" "$(run_as 1234 --ip auto true 2>&1)" "cfs run: the job has the address 10.99.0.6"
must_fail "belongs to a job of user 1234 on node3, which is down" run_as 1235 --ip 10.99.0.4 true
AS_USER=1234 start_server 10.99.0.4 7000 "$peers" serve

step "when the node returns, the job that was replaced ends, and the other goes on"
has_sleepers 2 || fail "the jobs on node3 have ended too early"
lab heal node3
eventually 30 "node3 is up" is_state node3 UP
eventually 10 "one job has ended" has_sleepers 1
eventually 10 "the user is told" on node3 grep -q "its address 10.99.0.4 was given away" /run/10.99.0.4.log
is_held_on 10.99.0.4 node1 || fail "the new server has lost its address"
is_held_on 10.99.0.5 node3 || fail "the other job has lost its address"
must_be "the client's address" "$(on_lan "$peers" ask 10.99.0.4)" 10.99.0.254
must_be "the client's address" "$(on node3 "$peers" ask 10.99.0.4)" 10.99.0.3
