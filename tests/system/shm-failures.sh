#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Three nodes add to counters and multiply matrices in one segment. The results stay exact while a
# node dies or is cut off, whether it is the segment's manager, the file's server, both or neither.
# shellcheck source=tests/lib/shm.sh
. "$(dirname "$0")/../lib/shm.sh"

# Sets server to the node that serves the files, and a and b to the others.
find_roles()
{
	eventually 60 "three replicas are in sync" copies_in_sync node1 3
	server=$(on node1 cat /cluster/proc/cluster/cfs/root/server)
	read -r a b < <(printf '%s\n' node{1,2,3} | grep -vx "$server" | paste -s)
}

# The victim also holds a mutex in a second segment, and has published one store there.
start_holder() # NODE
{
	as_user "$1" cfs shm create "$segment.held" 1M
	py "$1" "s = Segment('$segment.held'); s.lock(0); s.words[0] = 5; s.unlock(0); s.lock(1); s.words[0] = 6
mark('$segment.holds'); await_mark('$segment.back'); s.unlock(1, expect='ECONNRESET'); print(s.words[0])" &
	holder=$!
	await_mark "$segment.holds"
}

check_held() # NODE RESULT-OF-LOCK
{
	py "$1" "s = Segment('$segment.held'); s.lock(0); s.lock(1, expect=$2); assert s.words[0] == 5
s.unlock(0); s.unlock(1); s.close()"
}

# It ends by SIGBUS, or with status 1 after a failed call.
must_lose_segment() # RANK
{
	local status=0
	wait "${workers[$1]}" || status=$?
	[[ $status == 1 ]] || must_be "the status of rank $1" "$status" $((128 + $(kill -l BUS)))
}

lose_node() # crash|cut RANK NODE...
{
	local how=$1 rank=$2 nodes=("${@:3}") survivor=$((($2 + 1) % 3))
	step "$how ${nodes[rank]}; the manager is $3, and the server $server"
	start_workers "run$((++runs))" "${nodes[@]}"
	start_holder "${nodes[rank]}"
	lab "$how" "${nodes[rank]}"
	must_progress "$survivor"
	check_held "${nodes[survivor]}" '"EOWNERDEAD"'
	if [[ $how == cut ]]; then
		lab heal "${nodes[rank]}"
		must_lose_segment "$rank"
		touch "$work/$segment.back"
		must_end_by BUS wait "$holder"
	fi
	finish_workers "$rank"
	[[ $how == cut ]] || lab start "${nodes[rank]}"
	find_roles
	check_held "${nodes[rank]}" 0
}

runs=0
start_lab
find_roles
lose_node crash 1 "$a" "$b" "$server"
lose_node crash 0 "$a" "$b" "$server"
lose_node crash 2 "$a" "$b" "$server"
lose_node crash 0 "$server" "$a" "$b"
lose_node cut 1 "$a" "$b" "$server"
lose_node cut 0 "$a" "$b" "$server"
lose_node cut 0 "$server" "$a" "$b"

step "the manager's agent is killed"
start_workers agent "$a" "$b" "$server"
lab kill "$a" cfs-shmd
must_lose_segment 0
finish_workers 0

step "cfsd restarts on the manager's node, which also serves the files: nobody dies"
start_workers restart "$server" "$a" "$b"
on "$server" sh -c 'pid=$(pgrep -x cfsd) && kill "$pid" && tail --pid "$pid" -f /dev/null'
must_progress 0
must_fail "cfsd is stopped" py "$server" 'Segment("restart")'
lab start "$server"
py "$server" 'Segment("restart").close()'
finish_workers
find_roles

step "only the link between a member and the manager is cut: the member is expelled"
start_workers link "$a" "$b" "$server"
lab cut "$a" "$b"
finish_workers 1
lab heal "$a" "$b"
must_lose_segment 1
