#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Disks are added, emptied, lost and replaced while programs write.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
. "$CFS_SRCDIR/tests/lib/events.sh"
exec </dev/null
trap lab_cleanup EXIT

lab up 3 --disk 400m
eventually 60 "three replicas are in sync" copies_in_sync node1 3

step "what is no disk is refused"
make_disk node1 a 1G
on node1 mkdir -p /var/lib/cfs/below /run/memory /run/a/used/x
must_fail "does not exist" on node1 cfs disk add /run/none
must_fail "uses already" on node1 cfs disk add /var/lib/cfs/below
must_fail "in memory" on node1 cfs disk add /run/memory
must_fail "FUSE" on node1 cfs disk add /cluster
must_fail "not empty" on node1 cfs disk add /run/a
on node1 chmod 777 /run/a/used
must_fail "other users" on node1 cfs disk add /run/a/used/x
must_fail "not a disk of this node" on node1 cfs disk remove /run/a
must_fail "last disk" on node1 cfs disk remove /var/lib/cfs
on node1 rm -r /run/a/used

step "new replicas go to the new disk"
on node2 cfs disk add /run/a/ --node node1
create_fs three 4M --on node1,node2,node3
create_fs one 4M --on node1
is_on node1 three /run/a && is_on node1 one /run/a || fail "$(on node1 cfs disk list)"

step "a disk is emptied while programs write"
add_disk node1 b 1G
on node3 sh -ec 'fallocate -l 40M /cluster/one/reserved; truncate -s 40M /tmp/one/reserved'
start_writers one three
on node1 cfs disk remove /run/a
must_be "what is left" "$(on node1 ls /run/a)" lost+found
on node1 umount /run/a
stop_writers
is_on node1 one /run/b || fail "$(on node1 cfs disk list)"
(($(on node1 du -sm /run/b/fs/3 | cut -f1) >= 44)) || fail "the reserved space is gone"
eventually 60 "the cluster is healthy" is_healthy
must_equal_twins one three
end_if_short

step "a failed disk takes only its own replicas away"
add_hook node1 'echo $CFS_DISK >>/run/failed' disk-failed/10-log
on node3 cfs fs destroy one --force --yes
on node3 cfs fs move three node1
start_writers three
break_disk node1 b
eventually 60 "the disk has failed" has_state node1 /run/b failed
eventually 60 "the others go on" has_in_sync three "node2 node3"
eventually 60 "root keeps its replica" has_in_sync root "node1 node2 node3"
must_contain "$(on node2 cfs status --check || true)" "the disk /run/b of node1 has failed"
must_contain "$(on node2 cfs doctor || true)" "run cfs disk remove"
must_contain "$(on node2 cfs metrics | grep ^cfs_disk_failed)" 'node="node1",disk="/run/b"} 1'
eventually 60 "the event" on node2 sh -c 'cfs events | grep -q "disk-failed.*disk=/run/b"'
await_line node1 /run/failed ^/run/b$
eventually 60 "a user sees it" on node2 setpriv --reuid 1234 --clear-groups sh -c 'cfs disk list | grep -q "/run/b *failed"'

step "it returns at another path"
eventually 60 "cfsd lets go of the disk" on node1 umount /run/b
mount_disk node1 b c
on node1 cfs disk add /run/c
eventually 120 "the cluster is healthy" is_healthy
is_on node1 three /run/c || fail "$(on node1 cfs disk list)"

step "it fails for good, and the replica is rebuilt"
on node3 cfs fs rebuild-after 1s
break_disk node1 c
eventually 120 "the replica is on the other disk" is_on node1 three /var/lib/cfs
on node1 cfs disk remove /run/c
stop_writers
eventually 60 "the cluster is healthy" is_healthy
must_equal_twins three

step "the state directory is emptied, and cfs export finds the replica"
add_disk node1 d 1G
on node1 cfs disk remove /var/lib/cfs
must_be "what is left" "$(on node1 ls /var/lib/cfs/fs)" ""
stop_cfsd node1
on node1 bash -ec 'set -o pipefail; mkdir /tmp/out; cfs export three | tar -xC /tmp/out'
must_be "the export" "$(sums node1 /tmp/out)" "$(sums node3 /tmp/three)"
on node1 umount /run/d
must_fail "not mounted" on node1 sh -c 'cfs export three >/tmp/archive'
