#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The mounts of a node: the processes are a mount of their own, taken away with the other; all nodes start again, in any
# order, and nothing is written below; a node that leaves.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT
root=${CFS_LAB_ROOT:-/var/tmp/cfs-lab}

mounts() { on "$1" sh -c 'grep -cE " fuse(blk)?\.cfs(-proc)? " /proc/mounts' || true; }
mount_on() { on "$1" mount -t fuse.cfs cfs /cluster; }
no_daemon() { ! on "$1" pgrep -x mount.fuse.cfs >/dev/null; }
quickly() # SECONDS COMMAND...: how long it may take on a quiet machine
{
	local limit=$1 from
	shift
	from=$(date +%s%3N)
	"$@" || return
	time_bound "ms for $*" $(($(date +%s%3N) - from)) $((limit * 1000))
}

lab up 3

step "what goes through the tree stays out of the processes"
on node1 sh -ec 'mkdir -p /cluster/a/b && echo one >/cluster/a/f'
must_be "devices" "$(on node1 stat -Lc %d /cluster /cluster/proc | sort -u | wc -l)" 2
must_be "find -xdev" "$(on node1 find /cluster -xdev | sort | tr '\n' ' ')" "/cluster /cluster/a /cluster/a/b /cluster/a/f "
must_be "find" "$(on node1 find /cluster | wc -l)" 4
must_be "tar" "$(on node1 tar --one-file-system -cf - -C /cluster . 2>&1 | tar -t | wc -l)" 4
on node1 cp -a /cluster /run/copy
must_be "cp -a" "$(on node1 find /run/copy | wc -l)" 4
on node1 sh -c 'rm -rf /cluster/*' || fail "rm -rf /cluster/*"
must_be "what is left" "$(on node2 ls -A /cluster)" ""
on node2 test -e /cluster/proc/cluster/members || fail "no /cluster/proc"
must_fail "File exists" on node1 mkdir /cluster/proc
must_fail "busy" on node1 rm /cluster/proc
must_fail "not permitted" on node1 chown -h 1 /cluster/proc
on node1 df /cluster >/dev/null

step "the kernel reads a MiB ahead, on either type of mount"
on node1 sh -ec 'mkdir /run/plain; mount -t fuse.cfs -o nosyncfs cfs /run/plain
	for dir in /cluster /run/plain; do
		ls $dir >/dev/null
		bdi=/sys/class/bdi/$(mountpoint -d $dir)
		test ! -d $bdi-fuseblk || bdi=$bdi-fuseblk
		test "$(cat $bdi/read_ahead_kb)" = 2048
	done
	daemon=$(pgrep -xn mount.fuse.cfs); umount /run/plain; timeout 120 tail --pid $daemon -s 0.1 -f /dev/null' || fail "its window is another"

step "one umount takes both away"
for how in "umount /cluster" "umount -l /cluster" "fusermount -u /cluster" "pkill -TERM -x mount.fuse.cfs"; do
	must_be "mounts" "$(mounts node1)" 2
	on node1 test -e /cluster/proc/cluster
	# shellcheck disable=SC2086
	on node1 $how
	eventually 5 "the daemon ends after $how" no_daemon node1
	must_be "mounts after $how" "$(mounts node1)" 0
	must_be "directories after $how" "$(on node1 ls /run/cfs/proc)" ""
	mount_on node1
done
on node1 sh -c 'cd /cluster && ! umount /cluster 2>/dev/null' || fail "unmounted while in use"
on node1 test -e /cluster/proc/cluster/members || fail "/cluster/proc went though /cluster is in use"

step "SIGTERM ends a mount whose daemon has just begun"
for _ in 1 2 3 4 5; do
	on node1 umount /cluster
	eventually 5 "the holder ends" on node1 sh -c '! pgrep -x cfs-holder'
	# shellcheck disable=SC2016
	on node1 timeout -s KILL 120 bash -c 'mount.fuse.cfs cfs /cluster -o foreground & holder=$!
		until [ "$(</proc/$holder/comm)" = cfs-holder ]; do :; done
		until read -r daemon </proc/$holder/task/$holder/children; [ "$daemon" ]; do :; done
		kill $daemon; wait' || fail "the mount stays"
	must_be "mounts" "$(mounts node1)" 0
	mount_on node1
done

step "one SIGTERM to all is not a second one: who uses the mount keeps it"
on node1 bash -ec 'cd /cluster; daemon=$(pgrep -x mount.fuse.cfs); holder=$(pgrep -x cfs-holder)
	kill $daemon; sleep 0.3; kill $holder; sleep 0.7; ls >/dev/null
	kill $holder; timeout 120 tail --pid=$holder -f /dev/null' || fail "the mount ends too early, or not at the second signal"
must_be "the mounts that are left" "$(mounts node1)" 0
mount_on node1

step "what a killed mount has left behind does not mislead cfs"
on node1 cfs fs create other --at /cluster/other
on node1 umount /cluster
eventually 5 "the daemon ends" no_daemon node1
on node1 sh -ec 'mkdir /run/dead; mount -t fuse.cfs cfs /run/dead; ls /run/dead/proc/ >/dev/null; pkill -KILL -x "cfs-holder|mount.fuse.cfs"'
eventually 5 "the daemon is dead" no_daemon node1
mount_on node1
on node1 cfs fs destroy other
on node1 umount /run/dead /run/cfs/proc/run-dead

step "the processes are not unmounted by the type of the files, and a daemon goes on without them"
on node1 sh -ec 'umount -a -t fuse.cfs; ! mountpoint -q /cluster || test -e /cluster/proc/cluster/members' || fail "only the processes are gone"
on node1 sh -c 'umount -a -t fuse.cfs,fuseblk.cfs'
eventually 5 "the daemon ends" no_daemon node1
mount_on node1
on node1 sh -ec 'ls /cluster/proc/cluster >/dev/null; umount /run/cfs/proc/cluster; daemon=$(pgrep -x mount.fuse.cfs); kill -KILL $daemon
	tail --pid=$daemon -s 0.1 -f /dev/null; ls /cluster' >/dev/null || fail "the files have gone with them"
on node1 umount /cluster
eventually 5 "the daemon ends" no_daemon node1
mount_on node1

step "without a server df says what it said last"
on node1 df /cluster >/dev/null
for node in node1 node2 node3; do lab kill "$node" cfsd; done
quickly 6 on node1 df /cluster >/dev/null || fail "df fails"

step "all nodes start again: first those that mount, then the cluster, one by one"
for node in node1 node2 node3; do lab kill "$node"; done
for node in node1 node2 node3; do
	must_fail "not permitted" on "$node" touch /cluster/early
	quickly 5 mount_on "$node"
	on "$node" sh -c "echo from $node >/cluster/$node" &
done
for node in node1 node2 node3; do
	eventually 5 "the writer on $node waits" on "$node" pgrep -r S,D -f '^sh -c echo from' >/dev/null
done
quickly 6 must_fail "" on node2 df /cluster
on node2 timeout -s KILL 1 ls /cluster && fail "ls needs no cluster"
quickly 5 on node3 umount -l /cluster
mount_on node3
for node in node3 node1 node2; do lab start --no-mount "$node" & done
wait
for node in node1 node2 node3; do
	must_be "what $node wrote, seen from node2" "$(on node2 cat "/cluster/$node")" "from $node"
	must_be "below the mount of $node" "$(ls -A "$root/$CFS_LAB/$node/own/cluster")" ""
done

step "leaving"
on node3 pkill -TERM -x cfsd
eventually 10 "cfsd has ended" on node3 sh -c '! pgrep -x cfsd'
must_fail "umount /cluster first" on node3 cfs leave
on node3 umount /cluster
# Another mount is out of sight and still in use. What it changes while `cfs leave` waits has to arrive.
# shellcheck disable=SC2016
on node3 sh -ec 'mkdir /run/last; mount -t fuse.cfs cfs /run/last; mkdir /run/last/words; cd /run/last/words; umount -l /run/last
	(cd /; exec cfs leave) &
	sleep 0.5
	for i in 1 2 3 4 5 6 7 8; do echo $i >$i; done
	cd /; wait $!' || fail "cfs leave has not waited for the mount"
must_be "its last changes" "$(on node1 sh -c 'cat /cluster/words/*' | xargs)" "1 2 3 4 5 6 7 8"
on node3 touch /cluster/mine || fail "/cluster is not an ordinary directory after leaving"

step "a mount of a node that is no more of the cluster gives errors"
mount_on node3
# Who asks just when the daemon ends hears that the connection was aborted.
has_gone() { [[ $(on node3 timeout -s KILL 30 ls /cluster 2>&1) == *"not connected"* ]]; }
eventually 10 "errors" has_gone
quickly 5 must_fail "not connected" on node3 df /cluster
on node3 umount /cluster
