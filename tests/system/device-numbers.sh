#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A mount's device number depends on the cluster and the directory, and not on the node or on what was mounted before. The nodes of a
# lab share a kernel, so they take turns; tests/guests/device-numbers.sh has two at once.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
[[ -c /dev/loop-control ]] || skip "needs loop devices"
trap lab_cleanup EXIT
log=/var/log/numbers.log

number() { on "$1" findmnt -rno MAJ:MIN -M "${2:-/cluster}" | tail -n 1; } # NODE [DIRECTORY]
mount_on() { on "$1" mount -t fuse.cfs -o "log=$log,${2:-rw}" cfs "${3:-/cluster}"; } # NODE [OPTIONS [DIRECTORY]]
has_ended() { on "$1" sh -c '! pgrep -r R,S,D -x cfs-holder' >/dev/null; }
unmount()
{
	on "$1" umount /cluster
	eventually 20 "the holder on $1 ends" has_ended "$1"
}
works() { must_be "the file on $1" "$(on "$1" cat /cluster/file)" text; }
warns() { on "$1" grep -q "/cluster lacks the cluster's device number $2" "$log" || fail "the log of $1 does not say: $2"; } # NODE TEXT
# The mounts of other labs hold numbers of major 0 for a moment, and do not share our lock.
mounts_numbered() # NODE OPTIONS
{
	on "$1" rm -f "$log"
	mount_on "$@"
	on "$1" grep -q lacks "$log" || return 0
	unmount "$1"
	return 1
}
numbers() { echo "$(number "$1") $(number "$1" /run/cfs/proc/cluster)"; }

lab up 2 --no-mount

step "a mount whose number is taken works, and says so"
eventually 20 "a mount with its numbers" mounts_numbered node1 rw
first=$(numbers node1)
loop=${first% *}
on node1 sh -c 'echo text >/cluster/file'
mount_on node2
works node2
[[ $(number node2) != "$loop" ]] || fail "two mounts have one number"
warns node2 "$loop (it is in use"
unmount node2

step "the device goes with the mount, or with the next one"
unmount node1
is_removed() { [[ ! -e /sys/dev/block/$loop ]] || { mount_on node1 && unmount node1 && false; }; }
eventually 20 "the device is removed" is_removed

step "another node gets the same numbers, whatever it has mounted before"
on node2 sh -ec 'mkdir /run/a /run/b; mount -t tmpfs tmpfs /run/a'
mount_on node2 rw /run/b
mount_on node2
must_be "the number beside another mount" "$(number node2)" "$loop"
on node2 umount /run/b
unmount node2
eventually 20 "a mount with its numbers" mounts_numbered node2 rw
must_be "the numbers on node2" "$(numbers node2)" "$first"

step "a remount, a new daemon and a quick new mount keep the number"
on node2 sh -ec 'mount -o remount,ro /cluster; mount -o remount,rw /cluster; pkill -HUP -x mount.fuse.cfs'
works node2
must_be "the numbers" "$(numbers node2)" "$first"
for _ in 1 2 3 4 5; do
	on node2 sh -ec "umount /cluster; mount -t fuse.cfs -o log=$log cfs /cluster"
	must_be "the number of the new mount" "$(number node2)" "$loop"
done

step "a lazily unmounted mount keeps the number until its last user has gone"
on node2 sh -ec "cd /cluster; umount -l /cluster; mount -t fuse.cfs -o log=$log cfs /cluster; cat file /cluster/file" >/dev/null
warns node2 "$loop (it is in use"
unmount node2
mount_on node2
must_be "the number afterwards" "$(number node2)" "$loop"
unmount node2

step "without a loop device"
eventually 20 "a mount with its numbers" mounts_numbered node1 nosyncfs
plain=$(numbers node1)
[[ $plain == 0:* ]] || fail "nosyncfs gives $plain"
mount_on node2 nosyncfs
works node2
warns node2 "${plain% *} (it is in use"
unmount node2
unmount node1
on node2 sh -ec 'mount -t tmpfs tmpfs /run/b'
eventually 20 "a mount with its numbers" mounts_numbered node2 nosyncfs
must_be "the numbers on node2" "$(numbers node2)" "$plain"
unmount node2

step "too few descriptors for that"
on node2 sh -ec "ulimit -n 256; mount -t fuse.cfs -o nosyncfs,log=$log cfs /cluster"
works node2
warns node2 "${plain% *} (Too many open files"
unmount node2

step "a /dev that does not show new devices, as in a container"
on node2 sh -ec 'mkdir /run/a/dev; cp -a /dev/null /dev/fuse /dev/loop-control /dev/urandom /run/a/dev'
in_container() { on node2 unshare --mount sh -ec "mount --bind /run/a/dev /dev; $1"; } # COMMANDS
number_after="mount -t fuse.cfs -o log=$log cfs /cluster; sync -f /cluster/file; mountpoint -d /cluster; umount /cluster"
must_be "the number" "$(in_container "$number_after")" "$loop"
eventually 20 "the device is removed" is_removed

step "and that has no right to make nodes"
on node2 sh -ec 'for n in $(seq 0 255); do mknod /run/a/dev/loop$n b 7 $n; done'
in_container "setpriv --bounding-set -mknod $number_after" >/dev/null
warns node2 "$loop (No such file"
[[ ! -e /sys/dev/block/$loop ]] || fail "the device is left behind"
