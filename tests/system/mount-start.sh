#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A mount that cannot serve fails with the cause and leaves nothing behind. SIGHUP does not hand a mount to a program that cannot
# serve it. A mount of version 0.4.0 on a kernel before 6.9 ends with its daemon, but loses no acknowledged change.
# tests/lib/fuse_preload.c plays that kernel, and libfuse.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
preload=$(realpath "${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/lib/fuse_preload.so")
log=/var/log/preloaded.log

mount_as() # MODE OPTIONS
{
	on node1 env LD_PRELOAD="$preload" CFS_PRELOAD="$1" ASAN_OPTIONS="${ASAN_OPTIONS:-}:verify_asan_link_order=0" \
		mount.fuse.cfs cfs /cluster -o "$2"
}
has_no_daemon() { on node1 sh -c '! pgrep -x cfs-holder && ! pgrep -x mount.fuse.cfs' >/dev/null; }
nothing_is_left()
{
	must_be "the number of mounts" "$(on node1 grep -c ' fuse[blk]*\.cfs' /proc/mounts || true)" 0
	must_be "/run/cfs/proc" "$(on node1 ls /run/cfs/proc)" ""
	eventually 20 "the holder and the daemon end" has_no_daemon
}

lab up 1 --no-mount

step "a daemon that cannot serve"
for options in rw nosyncfs foreground; do
	for fault in "refuse:libfuse refuses" "refuse-2:libfuse refuses" "crash:the daemon died at its start: Killed"; do
		status=0
		said=$(mount_as "${fault%%:*}" $options 2>&1) || status=$?
		must_be "the status with $fault, $options" $status 32
		[[ $said == *"cannot mount on /cluster: ${fault#*:}"* ]] || fail "with $fault, $options it said: $said"
		nothing_is_left
	done
done

step "no cfs-holder"
on node1 sh -c 'cp "$(command -v mount.fuse.cfs)" /tmp/'
must_fail "cannot run cfs-holder" on node1 /tmp/mount.fuse.cfs cfs /cluster
nothing_is_left

step "SIGHUP is ignored while the installed program cannot take over"
on node1 sh -ec 'mkdir /run/programs; cp "$(command -v mount.fuse.cfs)" "$(command -v cfs-holder)" /run/programs/'
on node1 /run/programs/mount.fuse.cfs cfs /cluster -o log=$log
daemon=$(on node1 pgrep -x mount.fuse.cfs)
on node1 sh -ec 'rm /run/programs/mount.fuse.cfs; cp /bin/false /run/programs/mount.fuse.cfs'
on node1 kill -HUP "$daemon"
eventually 20 "the log says why" on node1 grep -q 'SIGHUP is ignored, because .* cannot take /cluster over' $log
on node1 sh -c 'echo served >/cluster/after-sighup && ls /cluster/proc/ >/dev/null'
must_be "the daemon" "$(on node1 pgrep -x mount.fuse.cfs)" "$daemon"
on node1 umount /cluster
eventually 20 "the holder and the daemon end" has_no_daemon

step "and when its holder was killed"
on node1 mount.fuse.cfs cfs /cluster -o log=$log
on node1 pkill -KILL -x cfs-holder
eventually 20 "the holder is gone" on node1 sh -c '! pgrep -r R,S,D -x cfs-holder'
on node1 pkill -HUP -x mount.fuse.cfs
eventually 20 "the log says why" on node1 grep -q 'SIGHUP is ignored, because cfs-holder was killed' $log
on node1 cat /cluster/after-sighup >/dev/null

step "a second SIGTERM takes the processes' mount away too"
on node1 bash -c 'cd /cluster; daemon=$(pgrep -x mount.fuse.cfs)
	while kill $daemon 2>/dev/null; do sleep 0.2; done'
nothing_is_left

step "an interrupted command leaves no mount without a daemon"
for ms in 1 2 3 5 8 12 17 25 40 60; do
	on node1 timeout --foreground -s INT "$(printf 0.%03d $ms)" mount.fuse.cfs cfs /cluster || true
	on node1 ls /cluster >/dev/null || fail "a signal after $ms ms has left a dead mount"
	on node1 sh -c '! mountpoint -q /cluster || umount /cluster'
	eventually 20 "the holder and the daemon end" has_no_daemon
done

mount_as old-holder nosyncfs,log=$log

# The last changes leave a mount some milliseconds after they were acknowledged, so the writer itself kills the daemon.
write_and_kill='
import os, signal, sys
os.mkdir(sys.argv[1])
for i in range(200):
    with open(f"{sys.argv[1]}/{i}", "w") as f:
        f.write(f"{i}\n")
os.kill(int(sys.argv[2]), signal.SIGKILL)
for server in sys.argv[3:]:
    os.kill(int(server), signal.SIGSTOP)'
nr_deaths_is() { [[ $(on node1 grep -c 'the daemon of /cluster has died' $log) == "$1" ]]; }

for round in 1 2 3; do
	step "the daemon of a mount of 0.4.0 dies before Linux 6.9: round $round"
	server=()
	((round < 3)) || mapfile -t server < <(on node1 pgrep -x cfsd)
	on node1 python3 -c "$write_and_kill" /cluster/$round "$(on node1 pgrep -x mount.fuse.cfs)" "${server[@]}"
	eventually 20 "the next daemon starts" nr_deaths_is $round
	((round < 3)) || on node1 kill -CONT "${server[@]}"
	eventually 30 "the holder and the daemon end" has_no_daemon
	must_fail "not connected" on node1 ls /cluster
	on node1 umount -l /cluster
	nothing_is_left
	mount_as old-holder nosyncfs,log=$log
	must_be "the files' sum" "$(on node1 sh -c "cd /cluster/$round && cat * | sort -n" | cksum)" "$(seq 0 199 | cksum)"
done
