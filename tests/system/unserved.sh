#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs status and cfs fs name each filesystem that is not served, with the reason and the remedy.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

unserved_are() { [[ $(says node2 '*[u["filesystem"] for u in s["unserved"]]') == "$1" ]]; }
prints() { [[ $(on node2 cfs "${@:2}") == *"$1"* ]]; }	# TEXT ARGUMENT...
# all_say FILESYSTEM TEXT
all_say()
{
	eventually 30 "status explains $1" prints "NOT SERVED: filesystem $1: $2" status
	eventually 30 "fs list explains $1" prints "NOT SERVED: $2" fs list
	eventually 30 "fs show explains $1" prints "NOT SERVED: $2" fs show "$1"
	eventually 30 "fs show --json marks $1" prints '"unserved": true' fs show "$1" --json
}
voters_are_three() { [[ $(says node2 'sum(n["voter"] for n in s["nodes"])') == 3 ]]; }

lab up 3 --disk ext4:300m
eventually 60 "three copies" copies_in_sync node1 3
eventually 60 "three voters" voters_are_three
on node1 cfs fs create single --at /cluster/single --copies 1 --on node3
eventually 30 "all are served" unserved_are ""

step "the node with the only copy is dead"
lab kill node3
all_say single "its only replica is on node3, which is down. Start cfsd on node3"
eventually 30 "the others are served" unserved_are single
lab start node3
eventually 60 "three copies again" copies_in_sync node1 3
eventually 30 "all are served again" unserved_are ""

step "after a loss of power a standby stays away"
away=$(says node2 '"node1" if f["server"] == "node3" else "node3"')
lab lose-power node1 node2 node3 --seed 1
lab kill node1
lab kill node2
lab kill node3
for node in node1 node2 node3; do
	[[ $node == "$away" ]] || on "$node" sh -c 'cfsd 2>/tmp/cfsd.log'
done
all_say root "it waits for $away, which is down and whose replica may have changes"
prints "cfs node remove --give-up $away" status || fail "no remedy: $(on node2 cfs status)"
must_fail "the time of --wait is over" on node2 cfs status --wait=1s
on node2 cfs status --wait=4min >/dev/null &
waiter=$!
lab start "$away"
wait $waiter
eventually 60 "all are served in the end" unserved_are ""
on node2 cfs status
