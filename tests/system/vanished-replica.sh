#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A filesystem whose only replica vanishes is reported, and is not made again as an empty one.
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

step "the replica is put back"
restart_after sh -c 'rm -r /var/lib/cfs/fs/2; mv /var/lib/cfs/away /var/lib/cfs/fs/2'
must_be "the file" "$(on node1 cat /cluster/only/file)" kept
