#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A filesystem whose last in-sync replica vanishes is reported with a remedy,
# and is not made again as an empty one.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
trap lab_cleanup EXIT

restart_after() # COMMAND...
{
	lab kill node1 cfsd
	eventually 60 "cfsd has stopped" has_no_cfsd node1
	on node1 "$@"
	lab start node1
}
has_noticed() { [[ $(lab log node1) == *"only: this node is the server, but its copy is gone"* ]]; }

lab up 1
on node1 cfs fs create only --at /cluster/only
on node1 sh -ec 'echo kept >/cluster/only/file; cfs sync'
restart_after mv /var/lib/cfs/fs/2 /var/lib/cfs/away
eventually 20 "cfsd notices it" has_noticed
must_fail "filesystem only is not served" on node1 cfs status --check
must_contain "$(on node1 cfs status)" "its only replica on node1 is gone"

step "the replica is put back"
restart_after sh -c 'rm -r /var/lib/cfs/fs/2; mv /var/lib/cfs/away /var/lib/cfs/fs/2'
must_be "the file" "$(on node1 cat /cluster/only/file)" kept

step "the last in-sync replica returns empty, and the remedy of the status works"
lab down
lab up 3
on node1 cfs fs create pair --at /cluster/pair --on node1,node2 >/dev/null
on node1 cfs fs set pair copies=2 >/dev/null
on node1 cfs fs move pair node1 >/dev/null
on node3 sh -ec 'echo early >/cluster/pair/file; cfs sync'
lab kill node2 cfsd
on node3 sh -ec 'echo late >/cluster/pair/other; cfs sync'
restart_after rm -r /var/lib/cfs/fs/2
lab start node2
names_remedy() { [[ $(on node3 cfs status) == *"last in-sync replica on node1 is gone"*"cfs node remove --give-up node1"* ]]; }
eventually 60 "the status gives the remedy" names_remedy
root_is_whole() { [[ $(says node3 'len(f["in_sync"])') == 3 ]]; }
eventually 60 "the root filesystem is in sync" root_is_whole
lab kill node1 cfsd
eventually 60 "node1 is given up" on node3 cfs node remove --give-up node1 --yes
must_be "the file" "$(on node3 cat /cluster/pair/file)" early
