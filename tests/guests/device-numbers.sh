#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Nodes with kernels of their own give a file the same device and inode number, with and without a loop device. So programs that
# remember these numbers are right after a move: SQLite, tar --one-file-system and find -xdev.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
requires_program /usr/bin/python3
trap guests_cleanup EXIT
nodes=(node1 node2)

numbers()
{
	in_guest "$1" sh -c 'cd /cluster; stat -Lc "%n %d %i" . proc proc/cluster tree tree/d1/f1 second second/file /run/alone /run/alone/file'
}
mount_again() # OPTIONS
{
	local node
	for node in "${nodes[@]}"; do
		in_guest "$node" sh -ec 'mkdir -p /run/alone; ! mountpoint -q /run/alone || umount /run/alone
			umount /cluster; while pgrep -r R,S,D -x cfs-holder >/dev/null; do sleep 0.1; done
			mount -t fuse.cfs -o "$1,log=/run/mount.log" cfs /cluster & all=$!
			mount -t fuse.cfs -o "$1,log=/run/mount.log,fs=second" cfs /run/alone; wait $all' sh "$1"
	done
}
check_numbers() # TYPE
{
	local first
	first=$(numbers node1)
	echo "$first"
	must_be "the numbers on node2" "$(numbers node2)" "$first"
	must_be "the type" "$(in_guest node2 findmnt -no FSTYPE -M /cluster)" "$1"
}

# The programs wait in `hold` at a point where they have seen some numbers. They move together, since a move is slow here.
write_job()
{
	guests exec node1 -- sh -c 'cat >/cluster/pool.py' <<-'END'
	import sqlite3, subprocess
	def connect(): return sqlite3.connect("db", isolation_level=None, timeout=0)
	old = connect()
	old.execute("create table t(who)")
	subprocess.run(["../hold", "sqlite"])
	new = connect()
	old.execute("begin immediate")
	old.execute("insert into t values('old')")
	try:
	    new.execute("insert into t values('new')")
	except sqlite3.OperationalError as e:
	    print(e)
	old.execute("commit")
	print(*connect().execute("select who from t").fetchall())
	END
	guests exec node1 -- sh -c 'cat >/cluster/hold; chmod +x /cluster/hold' <<-'END'
	#!/bin/sh
	[ ! -e go ] || exit 0
	: >"waits.$1"
	until [ -e go ]; do sleep 1; done
	END
	guests exec node1 -- sh -c 'cat >/cluster/job' <<-'END'
	echo $$ >pid
	/usr/bin/python3 ../pool.py >sqlite.out &
	tar --one-file-system -b 1 --checkpoint=10 --checkpoint-action="exec=$PWD/../hold tar" -cf a.tar -C /cluster tree &
	find /cluster/tree -xdev -type f -exec ../hold find \; -print >find.out &
	wait
	hostname >done
	END
}
check_move() # NAME
{
	local dir=/cluster/$1
	in_guest node1 install -d -o 1000 "$dir"
	in_guest node1 setpriv --reuid 1000 --regid 1000 --clear-groups sh -c "cd $dir; setsid -f sh ../job </dev/null >errors 2>&1"
	eventually 120 "the programs wait" in_guest node1 sh -c "cd $dir; test -e waits.sqlite -a -e waits.tar -a -e waits.find"
	in_guest node1 sh -c "cfs migrate \$(cat $dir/pid) node2" || fail "the move"
	in_guest node2 touch "$dir/go"
	eventually 120 "the programs end" in_guest node2 test -s "$dir/done"
	must_be "where they ended, and their errors" "$(in_guest node2 cat "$dir/done" "$dir/errors")" node2
	must_be "what SQLite says" "$(in_guest node2 cat "$dir/sqlite.out")" $'database is locked\n(\'old\',)'
	must_be "the files of tar" "$(in_guest node2 tar tf "$dir/a.tar" | grep -c '/f[12]$')" 40
	must_be "the files of find" "$(in_guest node2 grep -c '/f[12]$' "$dir/find.out")" 40
}

slow_guests_up 2
# Left to themselves, two kernels with the same history would choose the same numbers.
in_guest node2 sh -ec 'mkdir /run/x; mount -t tmpfs tmpfs /run/x; truncate -s 1M /run/x/disk; losetup -f /run/x/disk'
guests cluster
in_guest node1 cfs fs create second --at /cluster/second
in_guest node1 sh -ec 'cd /cluster; mkdir tree $(seq -f tree/d%g 20); for d in tree/*; do echo 1 >$d/f1; echo 2 >$d/f2; done; : >second/file'
write_job

step "on a loop device"
mount_again rw
check_numbers fuseblk.cfs
check_move loop

step "with inode32"
mount_again inode32
check_numbers fuseblk.cfs

step "without a loop device"
mount_again nosyncfs
check_numbers fuse.cfs
check_move plain

for node in "${nodes[@]}"; do
	must_be "the warnings on $node" "$(in_guest "$node" grep lacks /run/mount.log || true)" ""
	must_be "the loop devices left on $node" "$(in_guest "$node" ls /sys/block | grep -E 'loop[0-9]{5}' || true)" ""
done
