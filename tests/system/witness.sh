#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Two nodes that store and a witness fail over. A node that never returns is given up, at the cost that the command names.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 4 --no-start --disk ext4:128m
lab start node1
lab start node2
lab start node3 --witness
all_vote() { [[ $(says node1 'sum(n["voter"] for n in s["nodes"]), *f["members"], len(f["in_sync"])') == "3 node1 node2 2" ]]; }
eventually 30 "three vote, and two store" all_vote
must_fail "is a witness" on node1 cfs fs move root node3
must_fail "is a witness" on node1 cfs fs create x --at /cluster/x --on node3
on node1 cfs drain --undo node3

step "the server dies"
on node3 sh -c 'echo old >/cluster/f; sync /cluster/f'
lab kill node1
must_be "the file" "$(on node3 cat /cluster/f)" old
on node3 test ! -e /var/lib/cfs/fs
end_if_short

step "the other one dies for good, with changes that the first has not"
on node3 sh -c 'echo new >/cluster/f; sync /cluster/f'
must_fail "only a node that is down" on node3 cfs fs give-up node2 --yes
lab kill node2
lab start node1
eventually 20 "node2 is down" is_state node2 DOWN
on node3 sh -c 'mkdir /run/soft && mount -t fuse.cfs -o soft,timeo=5 cfs /run/soft'
from=$SECONDS
must_fail "Input/output error" on node3 cat /run/soft/f
time_bound "seconds until a soft mount with timeo=5 gives up" $((SECONDS - from)) 8
must_fail "cfs node remove --give-up" on node1 cfs remove node2
must_fail "ALL changes since that replica fell behind are LOST" on node1 cfs fs give-up node2
on node1 cfs fs give-up node2 --yes
must_be "the file" "$(on node3 cat /cluster/f)" old
on node3 sh -c 'echo newer >/cluster/f; sync /cluster/f'

step "one of two never returns after both have lost power"
lab start node4
eventually 30 "there are two copies again" copies_in_sync node1 2
votes() { [[ $(says node1 'sum(n["voter"] for n in s["nodes"])') == 3 ]]; }
eventually 30 "three vote" votes
on node1 cfs fs create second --at /cluster/second
on node3 cfs sync || on node3 cfs sync
on node3 touch /cluster/second/f
lab lose-power node1 node4 --seed 0
lab kill node1
lab start node4
down() { [[ $(says node4 's["quorum"] and s["nodes"][0]["state"]') == DOWN ]]; }
eventually 20 "node1 is down" down
must_fail "Input/output error" on node3 cat /run/soft/f
must_fail "unless they were synced" on node4 cfs fs give-up node1
on node4 cfs fs give-up node1 --yes
must_be "the file" "$(on node3 cat /cluster/f)" newer
# One call tells of all that the mount has lost.
must_fail "changes were lost" on node3 cfs sync
on node3 cfs sync
