#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs migrate --lazy: the tree runs before its memory has arrived. It survives restarts of the
# daemons, and is killed with a message when its pages are lost. A slow link keeps the fetch going.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/memory.sh
. "$(dirname "$0")/../lib/memory.sh"
requires_lab
requires_program tc
trap lab_cleanup EXIT

move_lazily()
{
	start 32
	slow_link node1 8mbit
	on node1 cfs migrate --lazy "$pid" node2
	runs_on node2 || fail "it does not run on node2"
	is_in_phase fetch || fail "its progress is: $(progress_of)"
}
dies_with() # REASON
{
	eventually 20 "it ends" has_said status 1
	[[ $(output) == *"killed because its memory is incomplete: $1"*"status 137" ]] || fail "it said: $(output)"
	! runs_on node2 || fail "a part of it still runs"
	fast_link node1
	eventually 10 "the source releases the memory" has_no_helper node1
	eventually 10 "cfs-pages has ended" has_no_helper node2
}
is_fetching() { is_in_phase fetch 2>/dev/null; }

lab up 3

step "it runs at once, and outlives cfs-migrated on both nodes"
move_lazily
on node1 grep -q '^memory node1 ' "/cluster/proc/$pid/depends" || fail "it does not depend on node1"
for node in node1 node2; do
	on "$node" pkill -KILL -x cfs-migrated
	eventually 10 "cfs-migrated is back on $node" is_fetching
done

step "the next move waits for the rest, and is lazy too"
on node1 cfs migrate --lazy "$pid" node3 &
eventually 10 "the move has begun" is_in_phase check
fast_link node1
wait $!
is_intact
eventually 10 "the source releases the memory" has_no_helper node1
eventually 10 "so does the second one" has_no_helper node2
finish

step "a drain of the source waits for it"
move_lazily
drain_gives_up() { [[ $(on node2 cfs node drain --deadline 2s node1 2>&1) == *"processes still need"* ]]; }
eventually 10 "only the memory holds the drain up" drain_gives_up
fast_link node1
on node2 cfs node drain node1
! is_fetching || fail "the drain has not waited"
on node2 cfs node drain --undo node1
is_intact
finish

step "it dies when the source loses its memory"
move_lazily
on node1 pkill -KILL -x cfs-pages
dies_with "node1, from which it was moved with --lazy, no longer has the rest"

step "it dies when cfs-pages is killed on the target"
move_lazily
on node2 pkill -KILL -x cfs-pages
dies_with "cfs-pages was killed"

step "it dies when the source stays down, which cannot leave the cluster meanwhile"
move_lazily
lab kill node1
must_fail "still needs memory from this node" on node1 cfs leave
has_died() { ! runs_on node2; }
eventually 30 "it has died" has_died
lab start node1
dies_with "node1, from which it was moved with --lazy, does not answer"
