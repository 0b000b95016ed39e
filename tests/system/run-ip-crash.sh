#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs-migrated is killed at each point of the move of a job with an address. Two copies never answer at once, no
# client gets an error, and only the node that runs the job keeps a link and a claim.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/addresses.sh
. "$(dirname "$0")/../lib/addresses.sh"

address=10.99.0.100

strike() # POINT NODE-THAT-IS-HIT TARGET WHERE-IT-ENDS OTHER-NODE
{
	local old
	step "$2 is killed at $1: the job then runs on $4"
	arm "$2" "$1:kill"
	old=$(migrated_pid "$2")
	on node3 cfs migrate "$pid" "$3" 2>/dev/null || true
	eventually 10 "the fault strikes" is_restarted "$2" "$old"
	eventually 10 "$5 has no link of a job" has_no_job_link "$5"
	eventually 10 "the address is listed on $4" is_held_on "$address" "$4"
	clients_go_on
	on "$4" "$peers" ask "$address" >/dev/null
}

lan_up 3
on node1 cfs ip add "$address"
start_server "$address" 7000 "$peers" serve
pid=$(holder "$address" pid)
start_clients lan {single,established,fresh}:"$address"
clients_go_on

strike move_source_sending node1 node2 node1 node2
strike move_target_receiving node2 node2 node1 node2
strike move_target_restored node2 node2 node1 node2
strike move_target_resumed node2 node2 node2 node1
strike move_source_frozen node2 node3 node2 node3
strike move_source_voted node2 node3 node2 node3
strike move_source_decided node2 node1 node1 node2
stop_clients lan
