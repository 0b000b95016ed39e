#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Inode numbers in .snapshots, and the mount of one snapshot that gives backups stable ones.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

run() { on node1 env -C /cluster/home bash -eo pipefail -c "$1" </dev/null; }
mount_snapshot() { run "mount -t fuse.cfs -o $1 cfs /tmp/view"; }
numbers() { run "find $1 -printf '%P %i %C@\n' | sort"; }

lab up 1
on node1 cfs fs create home --at /cluster/home >/dev/null
run 'mkdir /tmp/view dir; for i in {1..20}; do echo $i >dir/$i; done; setfattr -n user.note -v top .
	cfs snapshot create home mon; cfs snapshot create home tue; cfs snapshot create root all'

step "the numbers in .snapshots fit a double, and no two files share one"
all=$(run 'find /cluster /cluster/.snapshots .snapshots dir/.snapshots/. -path "dir/.snapshots/./*" -prune -o -printf "%i\n" | sort -n')
must_be "the repeated numbers" "$(uniq -d <<<"$all")" ""
largest=$(tail -n 1 <<<"$all")
((${#largest} <= 16 && largest < 1 << 53)) || fail "$largest needs more than 53 bits"

step "a mounted snapshot has the numbers of the live files, and cannot change them"
monday=$(numbers .)
run 'echo changed >dir/1; setfattr -n user.note -v later .'
mount_snapshot fs=home,snapshot=mon
must_be "the files" "$(numbers /tmp/view)" "$monday"
must_be "the old contents" "$(run 'cd /tmp/view; cat dir/1; getfattr --only-values -n user.note .' | xargs)" "1 top"
device=$(run 'df /tmp/view >&2; sync -f /tmp/view; stat -c %d /tmp/view')
must_fail "Read-only" run 'touch /tmp/view/new'
run 'mount -o remount,rw /tmp/view'
for change in 'touch new' 'mkdir new' 'chmod 700 .' 'mv dir other' 'setfattr -n user.a -v b .' 'rm dir/1'; do
	must_fail "Read-only" run "cd /tmp/view; $change"
done

step "a process that uses the mount cannot move"
for use in 'cd /tmp/view/dir' 'exec 3</tmp/view/dir/2'; do
	reasons=$(run "$use; cat /cluster/proc/\$\$/cantmove; true")
	[[ $reasons == *"/tmp/view is a mounted snapshot"* ]] || fail "after $use: $reasons"
done

step "the undo log of a paired job passes over that mount"
parent=$(on node1 sh -c 'setsid unshare --pid --fork sleep 1000 >/dev/null 2>&1 & echo $!')
eventually 30 "the job starts" on node1 pgrep -P "$parent"
undo() { on node1 "$CFS_BUILDDIR/tests/lib/undo_driver" "$1" 1 "${@:2}"; }
undo begin "$(on node1 pgrep -P "$parent")"
undo mark 1
undo end

step "the next snapshot has the same device, and outlives the mount's daemon"
run 'umount /tmp/view; cfs snapshot create home wed'
mount_snapshot fs=home,snapshot=wed
must_be "the device" "$(run 'stat -c %d /tmp/view')" "$device"
run 'kill -KILL "$(pgrep -nx mount.fuse.cfs)"'
must_be "the files" "$(numbers /tmp/view)" "$(numbers .)"

step "a removed snapshot is not replaced by a new one of its name"
run 'cfs snapshot remove home wed; cfs snapshot create home wed'
must_fail "Stale file handle" run 'cat /tmp/view/dir/2'
run 'umount /tmp/view'

step "the root filesystem, and wrong names"
must_fail "filesystem root has no snapshot mon" mount_snapshot snapshot=mon
must_fail "not the name of a snapshot" mount_snapshot snapshot=a/b
mount_snapshot snapshot=all
must_be "what it has" "$(run 'find /tmp/view/home; umount /tmp/view')" /tmp/view/home
