#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A disk that hangs or dies takes only its own replicas away, even if one was the last in sync.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
requires_program fsfreeze
exec </dev/null

# Nothing can kill a process that waits for a frozen filesystem.
thaw() { on node1 sh -c 'for d in /run/a /run/b; do mountpoint -q $d && fsfreeze -u $d; done' 2>/dev/null || true; }
clean_up()
{
	local status=$?
	thaw
	set +e
	(exit $status)
	lab_cleanup
}
trap clean_up EXIT

status_has() { [[ $(on node3 cfs status || true) == *"$1"* ]]; }
write_to() { on "$1" sh -c 'echo "$1" | dd of="$0/note" conv=fsync status=none' "$2" "$3"; } # NODE DIR TEXT

lab up 3 --disk 400m
eventually 60 "three replicas are in sync" copies_in_sync node1 3
add_disk node1 a 300M
on node1 cfs disk remove /var/lib/cfs
create_fs pair 1M --on node1,node2
on node3 cfs fs move pair node1
on node3 cfs fs move root node2
add_disk node1 b 8G
# With so many, one would share the thread of `pair` if threads were assigned by id.
others=(f1 f2 f3 f4 f5 f6 f7 f8)
for fs in "${others[@]}"; do
	create_fs "$fs" 4k --on node1
	is_on node1 "$fs" /run/b || fail "$(on node1 cfs disk list)"
done

step "the other disk's filesystems go on while the disk of root and pair hangs"
on node1 sh -c 'mountpoint -q /run/a && fsfreeze -f /run/a'
write_to node3 /cluster during
ON_LIMIT=200 write_to node2 /cluster/pair during &
writer=$!
for _ in 1 2 3; do
	for fs in "${others[@]}"; do
		ON_LIMIT=15 write_to node3 "/cluster/$fs" during || fail "$fs has stalled"
	done
done

step "another node takes over from the hung primary"
wait $writer || fail "the write got an error, or did not end"
has_in_sync pair node2 || fail "$(on node3 cfs status)"
eventually 30 "the status names the cause" status_has "replace the failed disk of node1"

step "the replicas catch up when the disk answers again"
thaw
eventually 120 "pair is in sync" has_in_sync pair "node1 node2"
eventually 60 "root is in sync" has_in_sync root "node1 node2 node3"
on node3 cfs fs move pair node1
must_be "the note" "$(on node1 cat /cluster/pair/note)" during

step "the last in-sync replica dies with its disk"
must_fail "has not failed" on node1 cfs disk remove --give-up /run/a
stop_cfsd node2
# More than the log in memory holds, from which node2 would catch up.
on node3 dd if=/dev/urandom of=/cluster/pair/later bs=1M count=48 conv=fsync status=none
on node3 dd if=/dev/urandom of=/cluster/pair/large bs=64k count=1 conv=notrunc,fsync status=none
has_in_sync pair node1 || fail "$(on node3 cfs status)"
break_disk node1 a
eventually 60 "the disk has failed" has_state node1 /run/a failed
lab start node2
eventually 10 "the wait is explained" on node3 sh -c 'timeout 5 cfs fs set pair copies=2 | grep "failed disk of node1"'
must_fail "give-up" on node1 cfs disk remove /run/a
has_in_sync pair node1 || fail "a stale replica took over without an order"

step "the stale replica takes over, even after a restart, and the node stays"
stop_cfsd node2
on node1 cfs disk remove --give-up --no-wait /run/a
stop_cfsd node1
lab start node1
lab start node2
eventually 120 "pair is in sync" has_in_sync pair "node1 node2"
must_be "the large file" "$(on node1 cat /cluster/pair/large | cksum)" "$(on node3 cat /tmp/pair/large | cksum)"
status_has "DATA LOSS: filesystem pair" || fail "$(on node3 cfs status)"
on node3 test ! -e /cluster/pair/later
eventually 60 "no file is damaged" on node3 cfs scrub pair
on node3 cfs fs acknowledge-loss pair
eventually 30 "the removal ends" has_state node1 /run/a ""
must_be "a file on the other disk" "$(on node2 cat /cluster/f8/note)" during

step "the replicas of a hung disk are rebuilt on another disk, or else on another node"
for fs in "${others[@]}"; do on node3 cfs fs destroy --force "$fs"; done
create_fs big 120M --copies 2 --spread off
on node3 cfs fs move big node1
on node3 cfs fs move pair node1
add_disk node1 c 100M
on node3 cfs fs rebuild-after 1s
on node1 sh -c 'mountpoint -q /run/b && fsfreeze -f /run/b'
writers=()
for dir in /cluster{,/pair,/big}; do
	write_to node2 "$dir" hung &
	writers+=($!)
done
for writer in "${writers[@]}"; do wait "$writer"; done
for fs in root pair; do eventually 90 "$fs has left the disk" is_on node1 $fs /run/c; done
eventually 60 "root is in sync" has_in_sync root "node1 node2 node3"
eventually 60 "pair is in sync" has_in_sync pair "node1 node2"
eventually 60 "big is on other nodes" has_in_sync big "node2 node3"
on node3 cfs fs move pair node1
write_to node3 /cluster/pair rebuilt
must_fail "it hangs" on node1 cfs disk remove /run/b

step "the old replicas wake up, and leave the new ones alone"
thaw
eventually 60 "the removal ends" has_state node1 /run/b ""
on node1 umount /run/b
must_be "the server" "$(fs_says pair 'f["server"]')" node1
must_be "the note" "$(on node2 cat /cluster/pair/note)" rebuilt
on node3 rm -f /cluster/{pair,big}/note
must_equal_twins pair big
eventually 60 "the cluster is healthy" is_healthy
