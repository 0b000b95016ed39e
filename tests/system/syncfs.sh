#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# syncfs(2) returns when all that the mount has changed is on the disks of all copies, and tells of what was lost.
# sync(2) would make other tests take part, so tests/guests/mount.sh has it, with the kernels of Debian.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program mkfs.ext4
[[ -e /dev/loop-control ]] || skip "needs loop devices"
trap lab_cleanup EXIT

nodes=(node1 node2 node3)
serves_after() { [[ $(says node1 'all(len(f["in_sync"]) == 3 for f in s["filesystems"]) and f["epoch"] > '"$1") == True ]]; }
lose_power()
{
	local epoch n pids=()
	epoch=$(says node1 'f["epoch"]')
	lab lose-power "${nodes[@]}" --seed 0
	"$@"
	for n in "${nodes[@]}"; do
		lab start "$n" &
		pids+=($!)
	done
	for n in "${pids[@]}"; do wait "$n" || fail "a node does not start"; done
	eventually 60 "all copies are in sync again" serves_after "$epoch"
}
write_all() { on node2 sh -ec 'for d; do mkdir $d; for n in 1 10 100 100000; do seq $n >$d/$n; done; done' sh "$@"; }
has_all() { on node3 sh -ec 'for d; do for n in 1 10 100 100000; do seq $n | cmp - $d/$n; done; done' sh "$@"; }
daemon_of() { on "$1" pgrep -x mount.fuse.cfs; }
has_other_daemon() { [[ $(daemon_of "$1" || echo "$2") != "$2" ]]; }
disk_sequence() { cat "/sys/dev/block/$1/diskseq"; }
is_detached() { [[ ! -e /sys/dev/block/$1/loop || $(disk_sequence "$1") != "$2" ]]; }	# Another lab may have it by now.
device_at() { on "$1" findmnt -rno MAJ:MIN "$2"; }

lab up 3 --disk ext4:320m
on node1 cfs fs create second --at /cluster/second
eventually 60 "all copies are in sync" serves_after 0
must_be "the mount" "$(on node2 findmnt -t fuseblk.cfs -no SOURCE /cluster)" cfs

step "what was synced outlives a loss of power, in all filesystems"
write_all /cluster/a /cluster/second/a
# The descriptor is opened first, for that needs a server.
coproc SYNCER { lab exec node2 -- python3 -uc 'import ctypes, os, sys
fd = os.open("/cluster", os.O_RDONLY)
for _ in sys.stdin:
    print(ctypes.CDLL(None).syncfs(fd))'; }
syncs() { local line; echo >&"${SYNCER[1]}"; read -r -t 300 line <&"${SYNCER[0]}" && [[ $line == 0 ]] || fail "$1"; }
syncs "syncfs fails"
lose_power syncs "syncfs waits for a server, though there is nothing to sync"
has_all /cluster/a /cluster/second/a || fail "syncfs has left something out"
on node2 sync /cluster/a/1 /cluster/second/a/1 || fail "fsync tells of a loss, though all was synced"
on node3 sync -f /cluster || fail "syncfs tells a mount of a loss that has only read"
# The mount cannot know that the servers have kept what was synced.
must_fail "Input/output error" on node2 sync -f /cluster
end_if_short

step "so do stores into a mapping, and changes while other calls are under way and the daemon dies"
on node2 mkdir /cluster/overlapping
on node2 python3 "$CFS_SRCDIR/tests/lib/syncs.py" write /cluster/overlapping /run/synced --kills 5
lose_power true
on node2 python3 "$CFS_SRCDIR/tests/lib/syncs.py" check /cluster/overlapping /run/synced
on node2 ls /cluster/second >/dev/null
on node2 sync -f /cluster || true # It tells of the loss of power.

step "no call returns while the servers stand still, however many came before it"
syncer=$SYNCER_PID input=${SYNCER[1]}
exec {input}>&-
wait "$syncer"
coproc CALLS { lab exec node2 -- python3 -uc 'import ctypes, os, sys, threading
fd = os.open("/cluster", os.O_RDONLY)
os.close(os.open("/cluster/unsynced", os.O_CREAT))
print("ready")
for _ in sys.stdin:
    threading.Thread(target=lambda: os.write(1, b"%d\n" % ctypes.CDLL(None).syncfs(fd))).start()'; }
read -r -t 60 line <&"${CALLS[0]}"
for n in "${nodes[@]}"; do on "$n" pkill -STOP -x cfsd; done
for call in 1 2 3 4; do
	((call != 3)) || on node2 pkill -KILL -x mount.fuse.cfs
	echo >&"${CALLS[1]}"
	! read -r -t 0.3 line <&"${CALLS[0]}" || fail "call $call has returned $line"
done
for n in "${nodes[@]}"; do on "$n" pkill -CONT -x cfsd; done
for call in 1 2 3 4; do
	read -r -t 300 line <&"${CALLS[0]}" || fail "a call does not return"
	must_be "a call's result" "$line" 0
done
eventually 60 "all copies are in sync" serves_after 0

step "what an earlier daemon has changed is synced too"
write_all /cluster/b
old=$(daemon_of node2)
on node2 kill -KILL "$old"
eventually 20 "there is another daemon" has_other_daemon node2 "$old"
on node2 sync -f /cluster

step "what was not synced is lost, and syncfs says so once"
# On a busy machine, the periodic sync can come before the loss of power.
for try in 1 2 3 4 5; do
	write_all "/cluster/c$try"
	lose_power true
	has_all /cluster/b || fail "syncfs has left out the changes of the earlier daemon"
	has_all "/cluster/c$try" 2>/dev/null || break
	((try < 5)) || fail "the loss of power has cost nothing, so it shows nothing"
done
on node2 ls /cluster/second >/dev/null
# Without the helper, which would sync. The mount(8) of Debian 13 cannot do that for FUSE.
remount_writable() { on node2 python3 -c 'import ctypes; exit(ctypes.CDLL(None).mount(None, b"/cluster", None, 32, None))'; }
# A remount syncs as sync(2) does: nobody hears the result.
on node2 python3 -c 'import ctypes; ctypes.CDLL(None).mount(None, b"/cluster", None, 32 | 1, None)'
remount_writable
must_fail "Input/output error" on node2 setpriv --reuid 65534 sync -f /cluster
on node2 setpriv --reuid 65534 sync -f /cluster
must_fail "Input/output error" on node2 sync -f /cluster
on node2 sync -f /cluster
must_fail "Input/output error" on node2 sync /cluster	# The directory itself is told, too.

step "every descriptor that was open at a loss is told once, also after a read-only remount"
on node2 mkdir /cluster/told
exec {report}< <(on node2 python3 -uc 'import ctypes, os, time
from concurrent.futures import ThreadPoolExecutor
libc = ctypes.CDLL(None)
syncfs, fds = libc.syncfs, [os.open("/cluster", os.O_RDONLY) for _ in range(8)]
print("ready")
while not os.path.exists("/run/go"):
    time.sleep(0.1)
print(*ThreadPoolExecutor(6).map(syncfs, fds[:6]), syncfs(fds[6]), end=" ")
assert libc.mount(None, b"/cluster", None, 32 | 1, None) == 0
print(syncfs(fds[7]), *map(syncfs, fds))')
read -r -t 60 line <&"$report"
lose_power true
on node2 sh -c 'ls /cluster/told /cluster/second >/dev/null; touch /run/go'
read -r -t 300 line <&"$report"
must_be "the results" "$line" "-1 -1 -1 -1 -1 -1 -1 -1 0 0 0 0 0 0 0 0"
remount_writable

step "such a mount is the cluster's like any other"
must_fail "already mounted" on node2 mount -t fuse.cfs cfs /cluster
on node2 cfs fs destroy second --force
on node2 test ! -e /cluster/second
on node2 bash -c 'exec </cluster/a/1 &>/cluster/said; echo node3 >/cluster/proc/$$/goto; hostname; cat'
must_be "what a process says that has moved" "$(on node1 cat /cluster/said)" $'node3\n1'
must_fail "cannot be changed" on node2 mount -o remount,nosyncfs /cluster

step "without a device the mount is refused, unless it has nosyncfs"
on node2 mkdir /run/m
type_after() { on node2 unshare --mount sh -ec "$1"'; ls /run/m >/dev/null; findmnt -no FSTYPE /run/m; umount /run/m'; }	# COMMANDS
no_loops='mount --bind /dev/null /dev/loop-control'
must_be "with nosyncfs" "$(type_after "$no_loops; mount -t fuse.cfs -o nosyncfs cfs /run/m")" fuse.cfs
on node2 mount -t fuse.cfs -o nosyncfs cfs /run/m
[[ $(on node1 cfs doctor || true) == *"sync makes nothing durable in /run/m on node2"* ]] || fail "cfs doctor does not name the mount"
on node2 umount /run/m
must_fail "run modprobe loop, or add the mount option nosyncfs" type_after "$no_loops; mount -t fuse.cfs cfs /run/m"
must_fail "run modprobe loop" type_after "$no_loops; mount.fuse.cfs -f cfs /run/m; exit 0"
on node2 sh -ec 'mount.fuse.cfs -f cfs /run/m; ! mountpoint -q /run/m' || fail "mount -f fails, or mounts"
must_fail "/dev/fuse: Permission denied: run modprobe fuse" type_after 'mount --bind -o nodev /dev/fuse /dev/fuse; mount -t fuse.cfs cfs /run/m'
must_fail "allow that type, or add the mount option nosyncfs" type_after 'CFS_FAULT=blkdev_mount:fail=13 mount -t fuse.cfs cfs /run/m'

step "a source that is no plain word gets a device too"
for source in /some/where node1:/; do
	must_be "the type with $source" \
		"$(type_after "echo '$source /run/m fuse.cfs defaults' >/run/fstab; mount -aT /run/fstab; mount -aT /run/fstab")" fuseblk.cfs
done
on node1 cfs fs create other --at /cluster/other-fs >/dev/null
eventually 10 "node2 knows the new filesystem" on node2 mount -t fuse.cfs -o fs=other /some/where /run/m
for options in rw fs=other,inode32 fs=other,snapshot=one; do
	must_fail "already mounted there" on node2 mount -t fuse.cfs -o $options /some/where /run/m
done
on node2 mount -t fuse.cfs -o fs=other /some/where /run/m
on node2 umount /run/m

step "an unmounting leaves the kernel no failed write to log"
on node2 sh -ec 'mount -t fuse.cfs cfs /run/m; echo new >/run/m/before-umount'
device=$(device_at node2 /run/m)
sequence=$(disk_sequence "$device")
logged() { dmesg | grep -c "I/O error.*loop${device#*:}\b" || true; }
before=$(logged)
on node2 umount /run/m
eventually 10 "the loop device is free" is_detached "$device" "$sequence"
must_be "the kernel's errors" "$(logged)" "$before"

step "syncfs fails when the connection is aborted"
on node2 sh -ec 'mount -t fuse.cfs cfs /run/m; echo new >/run/m/before-abort'
on node2 python3 -c 'import ctypes, os
libc, fd = ctypes.CDLL(None), os.open("/run/m", os.O_RDONLY)
libc.umount2(b"/run/m", 1)
assert libc.syncfs(fd) < 0' || fail "it succeeds"
on node2 umount /run/m

step "umount -l does not wait for a daemon that is stopped"
on node2 sh -ec 'mount -t fuse.cfs cfs /run/m; ls /run/m >/dev/null'
device=$(device_at node2 /run/m)
sequence=$(disk_sequence "$device")
on node2 bash -c 'd=$(pgrep -nx mount.fuse.cfs); kill -STOP $d; (sleep 120; kill -CONT $d) &>/dev/null &
	umount -l /run/m && grep -q stopped /proc/$d/status && kill -CONT $d && kill $!' || fail "it waits"
eventually 10 "the loop device is free" is_detached "$device" "$sequence"

step "its device goes with it"
on node2 sh -ec 'echo "cfs /run/m fuse.cfs defaults" >/run/fstab; mount -aT /run/fstab; mount -aT /run/fstab'
device=$(device_at node2 /run/m)
sequence=$(disk_sequence "$device")
on node2 umount -c /run/m
eventually 10 "the loop device is free" is_detached "$device" "$sequence"

step "also when two signals come at once"
for _ in 1 2 3 4 5 6 7 8; do
	on node2 sh -ec 'mount -t fuseblk.cfs cfs /run/m; ls /run/m >/dev/null'
	device=$(device_at node2 /run/m)
	sequence=$(disk_sequence "$device")
	on node2 bash -c 'd=$(pgrep -nx mount.fuse.cfs); kill -STOP $d; kill -TERM $d; kill -INT $d; kill -CONT $d'
	eventually 10 "the loop device is free" is_detached "$device" "$sequence"
done

step "and with its mount namespace, when all in that are killed"
device=$(on node2 unshare --mount sh -ec 'mount -t fuse.cfs -o syncfs cfs /run/m; ls /run/m >/dev/null; findmnt -rno MAJ:MIN /run/m')
sequence=$(disk_sequence "$device")
on node2 sh -c 'kill -KILL $(pgrep -nx cfs-holder) $(pgrep -nx mount.fuse.cfs)'
eventually 10 "the loop device is free" is_detached "$device" "$sequence"
