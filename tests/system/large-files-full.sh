#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Six equal disks hold three copies of a file as large as 1.5 disks, while nodes die.
# tests/bench/spreading measures the pauses.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/large-files.sh"
exec </dev/null
trap lab_cleanup EXIT
nodes=(node1 node2 node3 node4 node5 node6)
disk=400 size=600

die_and_return() # NODE
{
	lab cut "$1"
	lab crash "$1"
	sleep 3
	lab heal "$1"
	lab start "$1"
}

lab up 6 --disk ${disk}m
on node1 cfs fs set root spread=on
eventually 60 "the cluster is healthy" is_healthy
eventually 60 "df shows all disks" holds free_mib -ge $size

step "the primary and another node die while the file is written"
large node6 write /cluster/file $size 15 &
sleep 2
die_and_return node1
eventually 120 "the cluster is healthy" is_healthy
die_and_return node4
wait $!
eventually 120 "the cluster is healthy" is_healthy
must_hold stored_mib -ge $((3 * size))

step "a node dies while it is read"
large node4 read /cluster/file $size 5 &
sleep 1
die_and_return node2
wait $!
eventually 120 "the cluster is healthy" is_healthy

step "df tells what can still be written, and a full filesystem loses nothing"
left=$(free_mib)
must_fail "No space left" on node5 dd if=/dev/zero of=/cluster/rest bs=1M count=$disk
written=$(on node5 du -m /cluster/rest | cut -f1)
((written >= left * 9 / 10 - 8 && written <= left + disk / 5)) || fail "df showed $left MiB, and $written were written"
large node3 read /cluster/file $size

step "the status explains a rebuild that lacks space"
explains() { [[ $(on node5 cfs status || true) == *"NO SPACE TO $1: "* ]]; }
! explains REBUILD || fail "no replica is missing"
lab crash node6
eventually 30 "the status says so" explains REBUILD
lab start node6
on node5 rm /cluster/file /cluster/rest
eventually 120 "the space is back" holds free_mib -ge $size
eventually 120 "the cluster is healthy" is_healthy

step "without delegations, the primary passes the file on"
on node1 cfs fs set root ack=copies
on node6 fallocate -l ${size}M /cluster/file || fail "df shows $(free_mib) MiB"
must_hold free_mib -lt $size
large node6 write /cluster/file $size
large node5 read /cluster/file $size
eventually 120 "the cluster is healthy" is_healthy

step "data that cannot move is a problem"
must_fail "nothing was changed" on node1 cfs fs set root spread=off --no-wait
on node1 truncate -s 150M /cluster/file
eventually 120 "the rest would fit" on node1 cfs fs set root spread=off rate=1M --no-wait
for node in "${nodes[@]}"; do
	on "$node" sh -c 'fallocate -l $(($(df -m --output=avail /var/lib/cfs | tail -n 1) - 35))M /var/lib/cfs/filler'
done
is_stuck() { [[ $(on node1 cfs status --check || true) == *"root cannot bring data back"*"add a disk"* ]]; }
eventually 120 "the status tells of it" is_stuck
for node in "${nodes[@]}"; do on "$node" rm /var/lib/cfs/filler; done
on node1 rm /cluster/file
eventually 120 "the cluster is healthy" is_healthy

step "a filesystem that its users have filled spreads to two new nodes"
lab down
lab up 5 --disk ${disk}m --no-start
for node in node1 node2 node3; do lab start $node; done
eventually 60 "three replicas are in sync" copies_in_sync node1 3
on node1 install -o 1234 /dev/null /cluster/rest
large node1 write /cluster/file 300
must_fail "No space left" on node1 setpriv --reuid 1234 --clear-groups dd if=/dev/zero of=/cluster/rest bs=1M
for node in node4 node5; do lab start $node; done
on node1 cfs fs set root spread=on
eventually 120 "there is space again" holds free_mib -ge 100
large node4 write /cluster/more 80
large node5 read /cluster/file 300

step "if root has used the reserve too, the status names the way out"
lab down
lab up 5 --disk 250m --no-start
for node in node1 node2 node3; do lab start $node; done
eventually 60 "three replicas are in sync" copies_in_sync node1 3
must_fail "No space left" on node1 dd if=/dev/zero of=/cluster/rest bs=1M
for node in node4 node5; do lab start $node; done
on node1 cfs fs set root spread=on spread-after=1s
eventually 30 "the status says so" explains SPREAD
on node1 truncate -s -100M /cluster/rest
eventually 120 "the new nodes add space" holds free_mib -ge 150
