#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
#   mount.sh [12|13]...
#
# On the kernels of Debian, sync(2) and syncfs(2) make changes durable, and programs notice nothing
# when the mount's daemon is killed or replaced. Neither kernel sends FUSE_SYNCFS, and Linux 6.1
# does not repeat requests.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
trap guests_cleanup EXIT

# The only replica is on node1, so that sync(2) on node2 does not write its disk.
dir=/cluster/one
python() { in_guest node2 /usr/bin/python3 "$CFS_SRCDIR/tests/lib/$1" "${@:2}"; }
mount_daemon() { in_guest node2 pgrep -nx mount.fuse.cfs; }
daemon_is_replaced() { local pid; pid=$(mount_daemon) && [[ $pid != "$1" ]]; } # PID
kernel_errors() { in_guest node2 dmesg | grep 'I/O error' || true; }
has_no_device() { ! in_guest node2 ls /sys/block | grep -E 'loop[0-9]{5}'; }

lose_power()
{
	local node pids=()
	for node in node1 node2; do guests kill "$node"; done
	for node in node1 node2; do
		{ guests boot "$node" && guests start "$node"; } &
		pids+=($!)
	done
	for node in "${pids[@]}"; do wait "$node" || fail "a node does not start"; done
}

check_sync() # NAME OPTION...
{
	in_guest node2 mkdir "$dir/$1"
	in_guest node2 sh -ec 'journal=/var/lib/cfs/synced
		/usr/bin/python3 "$1/tests/lib/syncs.py" write "$2" $journal $3; sync $journal /var/lib/cfs' \
		sh "$CFS_SRCDIR" "$dir/$1" "${*:2}"
	lose_power
	python syncs.py check "$dir/$1" /var/lib/cfs/synced
}

device_writes() { in_guest node2 sh -c 'awk "{ print \$5 }" /sys/block/loop?????*/stat'; }
has_written_since() { (($(device_writes) >= $1 + 3)); }

# While the server stands still, only a write that needs no sync can end.
check_flusher()
{
	in_guest node2 sh -ec "echo unsynced >$dir/unsynced; sysctl -q vm.dirty_expire_centisecs=100 vm.dirty_writeback_centisecs=100"
	in_guest node1 pkill -STOP -x cfsd
	eventually 300 "the flusher's writes end" has_written_since "$(device_writes)"
	in_guest node2 sh -c '(sync; : >/run/returned) >/dev/null 2>&1 & sleep 3; ! test -e /run/returned' || fail "sync does not wait"
	in_guest node1 pkill -CONT -x cfsd
	eventually 300 "sync returns" in_guest node2 test -e /run/returned
}

# node1 loses what it has not synced. The first call takes the block's error, so the second depends on the superblock's.
check_loss()
{
	local caller
	in_guest node2 /usr/bin/python3 -c 'import ctypes, os, sys, time
fds = [os.open(sys.argv[1], os.O_RDONLY) for _ in range(2)]
os.mkdir(sys.argv[1] + "/lost")
open("/run/opened", "w").close()
while not os.path.exists("/run/go"):
    time.sleep(0.1)
os.listdir(sys.argv[1])
sys.exit([ctypes.CDLL(None).syncfs(fd) for fd in 2 * fds] != [-1, -1, 0, 0])' $dir &
	caller=$!
	eventually 120 "the descriptors are open" in_guest node2 test -e /run/opened
	guests kill node1
	guests boot node1
	guests start node1
	in_guest node2 touch /run/go
	wait "$caller" || fail "not every descriptor was told once"
}

check_restarts()
{
	local worker signal pid
	in_guest node2 mkdir $dir/work
	python restarts.py $dir/work &
	worker=$!
	eventually 300 "the workers run" in_guest node2 test -e $dir/work/locks/lock
	for signal in KILL KILL KILL KILL KILL KILL KILL KILL KILL KILL HUP HUP; do
		pid=$(mount_daemon)
		in_guest node2 kill -$signal "$pid"
		eventually 300 "another daemon runs" daemon_is_replaced "$pid"
		in_guest node2 stat $dir/work/locks/lock /cluster/proc/cluster >/dev/null
	done
	in_guest node2 touch $dir/work/stop
	wait "$worker" || fail "a worker has noticed the restarts"
}

(($#)) || set -- 12 13
for debian; do
	guests kernel --debian "$debian" || skip "needs the kernel of Debian $debian from the package archive"
	slow_guests_up 2 --debian "$debian"
	guests cluster
	in_guest node1 cfs fs create one --at $dir --on node1 --spread off
	step "Linux $(in_guest node2 uname -r)"
	must_be "the mount's type" "$(in_guest node2 findmnt -no FSTYPE -M /cluster)" fuseblk.cfs

	step "syncfs, while the daemon is killed"
	check_sync syncfs --kills 3
	step "sync"
	check_sync sync --all
	step "the kernel's flusher causes no sync"
	check_flusher
	step "syncfs reports a loss"
	check_loss
	errors=$(kernel_errors)
	step "the daemon is killed ten times, and replaced twice"
	check_restarts

	step "the unmounting leaves no device and no error"
	in_guest node2 umount /cluster
	eventually 120 "the loop device is removed" has_no_device
	must_be "the kernel's errors" "$(kernel_errors)" "$errors"
	guests down
done
