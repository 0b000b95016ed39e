#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Several disks a node, with crashes, disks that are missing at a start, and full disks.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
exec </dev/null
trap lab_cleanup EXIT

remount() { eventually 30 "$2 is unmounted" on "$1" umount "/run/$2" && mount_disk "$1" "$2"; } # NODE NAME

# No node sees another one die, so all replicas stay in sync.
crash_all()
{
	local node
	eventually 60 "the cluster is healthy" is_healthy
	for node in node1 node2 node3; do lab pids $node; done | xargs kill -STOP
	for node in node1 node2 node3; do lab kill $node; done
}

# Each fault must hit the move of one chosen replica. Data volumes would move before it.
export CFS_SPREAD=off
lab up 3 --disk 200m
eventually 60 "three replicas are in sync" copies_in_sync node1 3
add_disk node1 a 1G
create_fs one 20M --on node1
make_disk node1 b 1G

from=a to=b
for point in copied renamed committed; do
	step "the only replica moves, and both disks lose power when it is $point"
	stop_cfsd node1
	on node1 env "CFS_FAULT=disk_move_$point:kill" sh -c 'cfsd 2>>/tmp/cfsd.log'
	eventually 60 "the cluster is healthy" is_healthy
	on node1 cfs disk add "/run/$to"
	on node1 cfs disk remove "/run/$from" --no-wait
	eventually 60 "cfsd dies" has_no_cfsd node1
	for disk in a b; do
		break_disk node1 $disk
		remount node1 $disk
	done
	on node1 touch "/run/$from/probe" # as if the power had failed during a probe of that disk
	lab start node1
	eventually 120 "the removal ends by itself" has_state node1 "/run/$from" ""
	eventually 60 "the cluster is healthy" is_healthy
	must_be "the new disk" "$(on node1 ls "/run/$to/fs")" 2
	must_equal_twins one
	read -r from to <<<"$to $from"
done

step "two disks swap their mount points"
on node1 cfs disk add /run/a
stop_cfsd node1
on node1 umount /run/a /run/b
mount_disk node1 a b
mount_disk node1 b a
lab start node1
for disk in a b; do eventually 60 "the disk is not used" has_state node1 /run/$disk failed; done
on node1 cfs disk add /run/a
eventually 60 "the cluster is healthy" is_healthy
is_on node1 one /run/a || fail "$(on node1 cfs disk list)"
must_equal_twins one
on node1 sh -ec 'cd /tmp; mv a.img c.img; mv b.img a.img; mv c.img b.img'

step "a removed disk is empty after a power loss"
on node1 cfs disk remove /run/a
break_disk node1 a
remount node1 a
must_be "what is left" "$(on node1 ls /run/a)" lost+found

step "the target fails during the move"
on node3 cfs fs set one rate=1M
on node1 cfs disk add /run/a
start_writers one
on node1 cfs disk remove /run/b --no-wait
eventually 60 "the copy has begun" on node1 test -d /run/a/fs/2.new/data
break_disk node1 a
on node3 cfs fs set one rate=1G
eventually 120 "the third disk has the replica" is_on node1 one /var/lib/cfs
on node1 cfs disk remove /run/a
eventually 60 "the source is removed" has_state node1 /run/b ""
stop_writers
must_equal_twins one

step "a table from the middle of a move is restored"
on node1 cfs disk add /run/b
on node3 cfs fs set one rate=1M
on node1 cfs disk remove /var/lib/cfs --no-wait
eventually 60 "the copy has begun" on node1 test -d /run/b/fs/2.new/data
on node1 cp /var/lib/cfs/disks /tmp/disks
on node3 cfs fs set one rate=1G
on node1 cfs disk remove /var/lib/cfs
stop_cfsd node1
on node1 cp /tmp/disks /var/lib/cfs/disks
lab start node1
eventually 60 "the cluster is healthy" is_healthy
must_equal_twins one
on node1 cfs disk add /var/lib/cfs
on node1 cfs disk remove /run/b

step "all nodes crash, and the primary's disk is missing afterwards"
on node1 cfs disk add /run/b
create_fs three 4M --on node1,node2,node3
create_fs only 4M --on node1
on node3 cfs fs move three node1
crash_all
eventually 30 "the disk is unmounted" on node1 umount /run/b
for node in node1 node2 node3; do lab start $node; done
eventually 120 "the others take over" has_in_sync three "node2 node3"
must_be "the files" "$(sums node2 /cluster/three)" "$(sums node3 /tmp/three)"
must_be "the mount point" "$(on node1 ls -A /run/b)" ""

step "a last replica is not given up"
must_contain "$(on node3 cfs status --check || true)" "filesystem only is not served"
must_fail "last in-sync replica of only" on node1 cfs disk remove /run/b
mount_disk node1 b
eventually 120 "the removal ends by itself" has_state node1 /run/b ""
eventually 60 "the cluster is healthy" is_healthy
must_equal_twins three only

step "a new disk relieves a crowded one"
create_fs crowd 125M --on node2
add_disk node2 a 340M
eventually 120 "the replica moves" is_on node2 crowd /run/a
must_equal_twins crowd

step "a full disk costs only its own snapshots"
on node3 cfs snapshot schedule three --daily 2
eventually 90 "the snapshot is taken" on node3 sh -c 'ls /cluster/three/.snapshots | grep -q .'
snapshots=$(on node3 ls /cluster/three/.snapshots | head -1)
must_fail "No space" on node3 dd if=/dev/zero of=/cluster/crowd/filler bs=1M count=400 conv=fsync
must_contain "$(on node3 ls /cluster/three/.snapshots)" "$snapshots"

step "a replica that fits nowhere keeps its disk"
must_fail "nothing was changed, because filesystem crowd would need" on node2 cfs disk remove /run/a
has_state node2 /run/a ok || fail "the removal has begun"
on node3 cfs fs destroy crowd --force --yes
eventually 60 "the disk can be removed" on node2 cfs disk remove /run/a

step "a replica that a full disk has left behind gets the new disk"
on node3 sh -c 'cat /dev/zero >/var/lib/cfs/filler; truncate -s -8M /var/lib/cfs/filler' 2>/dev/null
start_writers three
eventually 60 "the others go on" has_in_sync three "node1 node2"
add_disk node3 a 1G
eventually 120 "the replica is back" has_in_sync three "node1 node2 node3"
stop_writers

step "a replica that fits on no other disk goes to another node"
on node3 cfs fs create free --at /cluster/free --copies 1 >/dev/null
on node3 cfs fs move free node3
eventually 60 "only node3 has it" has_in_sync free node3
on node3 sh -ec 'mkdir /tmp/free; echo text | tee /tmp/free/f >/cluster/free/f'
on node3 sh -ec 'head -c 150M /dev/zero | tee /tmp/free/large >/cluster/free/large; cfs sync'
add_disk node2 b 1G
must_fail "nothing was changed" on node3 cfs disk remove /run/a
on node3 rm /var/lib/cfs/filler
eventually 120 "the disk can be removed" on node3 cfs disk remove /run/a
is_on node3 free "" || fail "it has not left node3"
eventually 120 "the cluster is healthy" is_healthy
must_equal_twins three free

step "cfs recover finds the replicas on all disks"
on node1 cfs disk add /run/b
on node1 cfs disk remove /var/lib/cfs
expected=$(sums node3 /tmp/three)
crash_all
on node1 cfs recover --yes
lab start node1
must_be "the files" "$(sums node1 /cluster/three)" "$expected"
