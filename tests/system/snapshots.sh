#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Snapshots as users and administrators see them: .snapshots, diff, rollback, send and receive.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/spreading.sh"
requires_lab
requires_program setfacl
requires_program python3
trap lab_cleanup EXIT

ann=(setpriv --reuid 1234 --regid 1234 --clear-groups)
in_home() { on "$1" env -C /cluster/home bash -ec "$2"; } # NODE COMMANDS
snapshot() { on node1 cfs snapshot "$@" </dev/null; }
# Everything that a backup keeps.
listing() { on "$1" sh -ec 'tar -C "$0" --sort=name --xattrs --acls --pax-option=delete=atime,delete=ctime,exthdr.name=%f -cf - . | md5sum' "$2"; }
must_contain() { [[ $1 == *"$2"* ]] || fail "expected to see $2 in: $1"; }
must_equal() { must_be "the files in $2" "$(listing node2 "$2")" "$1"; } # LISTING DIRECTORY

lab up 3
eventually 60 "three replicas are in sync" copies_in_sync node1 3
on node1 cfs fs create home --at /cluster/home >/dev/null
on node1 cfs fs create far --at /cluster/far >/dev/null

step "before the first snapshot the name is free"
in_home node2 'mkdir -p own/.snapshots; echo mine >own/.snapshots/f; ! test -e .snapshots'

step "a snapshot has what other nodes have just written"
in_home node2 'install -d -o 1234 -m 700 ann; mkdir -p private/open many; chmod 700 private
	echo secret >private/open/f; echo first >ann/thesis.tex; head -c 3000000 /dev/urandom >large
	truncate -s 100M sparse; echo end >>sparse; ln -s ann/thesis.tex link; ln large twin; mkfifo fifo
	setfacl -d -m u:1234:rx many; setfattr -n user.note -v old large; install -m 4755 /bin/true setuid
	for i in $(seq 400); do : >many/$i; done'
spread_if_asked node1 home
snapshot create home mon
monday=$(listing node3 /cluster/home)
in_home node3 'echo other >ann/thesis.tex; dd if=/dev/zero of=large bs=5000 seek=100 count=3 conv=notrunc status=none
	chmod 755 private; mv many ann/moved; rm twin ann/moved/7; mkdir -p new/dir; setfattr -n user.note -v new large'
snapshot create home tue
tuesday=$(listing node3 /cluster/home)
in_home node2 'rm -r large ann/moved; : >sparse'
must_equal "$monday" /cluster/home/.snapshots/mon
must_equal "$tuesday" /cluster/home/.snapshots/tue

step "users fetch their own files, under the permissions of that time"
must_be "the list" "$(in_home node1 'ls ann/.snapshots; ls new/.snapshots; ls -A ann' | xargs)" "mon tue tue thesis.tex"
must_fail "" in_home node1 'cmp -s ann/thesis.tex ann/.snapshots/mon/thesis.tex'
on node1 "${ann[@]}" cp /cluster/home/ann/.snapshots/mon/thesis.tex /cluster/home/ann/back
must_be "the old text" "$(in_home node3 'cat ann/back own/.snapshots/f' | xargs)" "first mine"
must_fail "Permission denied" on node1 "${ann[@]}" cat /cluster/home/private/open/.snapshots/mon/f
must_be "the opened directory" "$(on node1 "${ann[@]}" cat /cluster/home/private/open/.snapshots/tue/f)" secret
must_fail "Permission denied" in_home node1 .snapshots/mon/setuid
for change in 'echo x >>large' 'rm link' 'mkdir d' 'chmod 600 large' 'touch large' 'mv large other' 'mkdir ../new'; do
	must_fail "Read-only file system" in_home node1 "cd .snapshots/mon; $change"
done
must_be "the blocks of a sparse copy" "$(in_home node1 'cp .snapshots/mon/sparse /tmp; stat -c %b /tmp/sparse')" 8
in_home node1 'cd new; tar -cf /tmp/all.tar .snapshots'

step "diff"
must_be "the changes" "$(snapshot diff home mon tue)" "M .
M ann
R many -> ann/moved
M ann/moved
M ann/thesis.tex
M large
- many/7
+ new
+ new/dir
M private
- twin"
must_contain "$(snapshot diff home tue --json | tr -d ' \n')" '{"change":"added","path":"ann/back"}'
in_home node2 'echo 1 >one; ln one ann/other'
snapshot create home linked
in_home node2 'echo 2 >one; : >"a\012b"'
must_contain "$(snapshot diff home linked 2>&1)" 'a\134012b'
in_home node2 'rm a?012b; ln one third'
must_be "the changes of a file with several names" "$(snapshot diff home linked 2>&1)" "M .
M ann/other
M one
+ third"
snapshot remove home linked
in_home node2 'rm third ann/other'
snapshot create home linked
in_home node2 'mv one renamed; ln renamed ann/second; ln renamed third'
must_be "the changes of a renamed and linked file" "$(snapshot diff home linked | grep -v '^M' | sed 's/^R one ->/+/')" "+ ann/second
+ renamed
+ third"
snapshot remove home linked
in_home node2 'rm renamed ann/second third'
end_if_short

step "an open directory and an open file outlive a failover and a restart of the mount's daemon"
in_home node2 'cd .snapshots/mon; exec 3<large; setsid -f python3 -c "
import hashlib, os, time
names = os.scandir(\"many\"); next(names); open(\"/tmp/reading\", \"w\")
while not os.path.exists(\"/tmp/go\"): time.sleep(0.05)
print(1 + len(list(names)), hashlib.md5(os.fdopen(3, \"rb\").read()).hexdigest(), os.readlink(\"link\"))" >/tmp/read 2>&1 </dev/null'
eventually 30 "the reader waits" on node2 test -e /tmp/reading
on node1 cfs fs move home node3 >/dev/null
lab kill node3 cfsd
on node2 pkill -KILL -x mount.fuse.cfs
on node2 touch /tmp/go
eventually 60 "the reader ends" on node2 test -s /tmp/read
must_be "what it read" "$(on node2 cat /tmp/read)" "400 $(in_home node1 'md5sum <.snapshots/mon/large' | cut -c-32) ann/thesis.tex"
lab start node3

step "send and receive"
on node1 sh -ec 'cfs snapshot send home mon | cfs snapshot receive far; cfs snapshot send home tue --since mon >/tmp/tue'
must_equal "$monday" /cluster/far
must_fail "Read-only file system" on node2 touch /cluster/far/f
identity() { on node2 find /cluster/far -printf '%p %i %C@\n' | md5sum; }
before=$(identity)
must_fail "is cut short" on node1 sh -c 'head -c -1 /tmp/tue | cfs snapshot receive far'
must_fail "is damaged" on node1 sh -c 'sed s/other/OTHER/ /tmp/tue | cfs snapshot receive far'
must_fail "is not from cfs snapshot send" on node1 sh -c 'cfs snapshot receive far </etc/passwd'
must_fail "the snapshot mon, which is not here" on node1 sh -c 'cfs snapshot receive root </tmp/tue'
must_fail "it is not empty" on node1 sh -c 'cfs snapshot send home tue | cfs snapshot receive root'
must_be "the files after the refusals" "$(identity)" "$before"
on node1 sh -c 'cat /tmp/tue | cfs snapshot receive far'
must_equal "$tuesday" /cluster/far
must_equal "$monday" /cluster/far/.snapshots/mon
must_fail "has received tue already" on node1 sh -c 'cfs snapshot receive far </tmp/tue'
must_fail "cfs snapshot writable far" snapshot remove far tue
must_contain "$(on node2 cfs status)" "snapshots of far: 2, the newest of"
must_contain "$(on node2 cfs metrics)" 'cfs_filesystem_read_only{cluster="cfs",filesystem="far"} 1'
snapshot writable far
on node2 touch /cluster/far/f

step "a whole stream that is cut leaves the filesystem empty and writable"
on node1 cfs fs create spare --at /cluster/spare >/dev/null
on node1 sh -ec 'cd /cluster/spare; chown 1234 .; chmod 2750 .; setfacl -d -m u:1235:rx .; setfattr -n user.own -v kept .'
empty=$(listing node2 /cluster/spare)
in_home node1 'setfattr -n user.sent -v new .; cfs snapshot create home top; setfattr -x user.sent .'
must_fail "is cut short" on node1 sh -c 'cfs snapshot send home top | head -c -1 | cfs snapshot receive spare'
snapshot remove home top
must_equal "$empty" /cluster/spare
must_fail "is cut short" on node1 sh -c 'cfs snapshot send home mon | head -c 3100000 | cfs snapshot receive spare'
must_be "what is left" "$(on node2 sh -c 'touch /cluster/spare/f; ls -A /cluster/spare')" f

step "a cluster with an interrupted receive is not healthy"
on node1 sh -c 'rm /cluster/spare/f; cfs snapshot send home mon >/tmp/mon; mkfifo /tmp/slow
	cfs snapshot receive spare </tmp/slow & exec 3>/tmp/slow; head -c 3100000 /tmp/mon >&3; kill -KILL $!'
is_interrupted() { [[ $(on node2 cfs status --check) == *"spare is read-only after an interrupted"* ]]; }
eventually 30 "the status names it" is_interrupted
on node1 sh -c 'cfs snapshot receive spare </tmp/mon'
! is_interrupted || fail "the status still names the interrupted receive"
must_equal "$monday" /cluster/spare

step "the streams of release 0.3.0"
on node1 cfs fs create old --at /cluster/old >/dev/null
on node1 sh -ec 'cd /tmp; tar -xJ; cfs snapshot receive old <one; cfs snapshot receive old <two-since-one' <"$CFS_SRCDIR/tests/fixtures/streams-0.3.0.tar.xz"
on node2 mount -o remount,noatime /cluster # The list has access times.
diff <(on node1 cat /tmp/list-all) <(on node2 python3 - list-all /cluster/old <"$CFS_SRCDIR/tests/lib/odd_tree.py") | cut -c 1-400 || fail "the received tree differs"

step "a rollback keeps the present files in a snapshot"
now=$(listing node3 /cluster/home)
snapshot rollback home mon
must_equal "$monday" /cluster/home
must_equal "$now" "$(on node2 sh -c 'echo /cluster/home/.snapshots/before-rollback-*')"
snapshot create root all
on node1 cfs fs create later --at /cluster/later >/dev/null
must_fail "another filesystem has been created in it" snapshot rollback root all
on node2 touch /cluster/still-writable

step "holds, schedules and removal"
snapshot hold home mon
must_fail "mon is held" snapshot remove home mon
snapshot schedule home --hourly 24 --daily 30
eventually 30 "the schedule takes one" on node2 sh -c 'ls /cluster/home/.snapshots | grep -q ^auto-'
must_contain "$(snapshot list home)" "home: the schedule keeps 24 hourly, 30 daily"
listed_at=$(in_home node2 'stat -c %y .snapshots')
snapshot remove home tue
[[ $(in_home node2 'stat -c %y .snapshots') != "$listed_at" ]] || fail "NFS clients would keep the old list"
must_fail "No such file" on node2 ls /cluster/home/.snapshots/tue
must_equal "$monday" /cluster/home/.snapshots/mon
must_contain "$(on node1 cfs events)" "snapshot-removed fs=home snapshot=tue"
on node1 cfs scrub home >/dev/null
on node1 cfs quota check --fs home >/dev/null

# The remaining scenes have one disk, so there is nowhere to spread to.
! is_spread_run || exit 0

step "a full disk removes the oldest scheduled snapshot, and then refuses"
lab down
lab up 1 --disk ext4:400m
snapshot create root manual
on node1 sh -c 'head -c 150M /dev/urandom >/cluster/old'
snapshot schedule root --daily 2
eventually 30 "the schedule takes one" on node1 sh -c 'ls /cluster/.snapshots | grep -q ^auto-'
must_fail "No space" on node1 fallocate -l 1T /cluster/huge
must_contain "$(snapshot list root)" "auto-"
on node1 sh -ec 'rm /cluster/old; head -c 200M /dev/urandom >/cluster/new; sync /cluster/new'
must_contain "$(on node1 cfs events)" "reason=the disk is full"
snapshot create root kept
sum=$(on node1 md5sum /cluster/new | cut -c-32)
must_fail "No space" on node1 dd if=/dev/zero of=/cluster/new bs=1M count=200 conv=notrunc,fsync
must_be "the snapshot's file" "$(on node1 md5sum /cluster/.snapshots/kept/new | cut -c-32)" "$sum"
must_be "the snapshots" "$(on node1 ls /cluster/.snapshots | xargs)" "kept manual"

step "a rollback that has no room changes nothing"
sum=$(on node1 md5sum /cluster/new | cut -c-32)
snapshot remove root manual
must_fail "the rollback needs" snapshot rollback root kept
must_be "the file" "$(on node1 md5sum /cluster/new | cut -c-32)" "$sum"
must_be "the snapshots" "$(on node1 ls /cluster/.snapshots)" kept
on node1 rm /cluster/new

step "a full disk removes the scheduled snapshot of another filesystem, if that is the oldest"
lab down
lab up 1 --disk ext4:400m
on node1 cfs fs create home --at /cluster/home >/dev/null
in_home node1 'head -c 150M /dev/zero >old'
for fs in home root; do
	snapshot schedule $fs --monthly 2
	eventually 30 "the schedule takes one" on node1 sh -c "cfs snapshot list $fs | grep -q auto-"
	sleep 1
done
on node1 sh -ec 'rm /cluster/home/old; head -c 200M /dev/zero >/cluster/fill; sync /cluster/fill'
must_be "the filesystems that lost one" "$(on node1 cfs events | sed -n 's/.*removed fs=\([a-z]*\).*the disk is full/\1/p')" home

step "a rollback counts what it truncates, and may use root's reserve"
in_home node1 'head -c 1M /dev/urandom >log; cfs snapshot create home short
	head -c 20M /dev/urandom >>log; cfs snapshot create home long; head -c 1M /dev/urandom >>log'
on node1 bash -c 'head -c $(($(stat -fc "%f * %S" /cluster) - (10 << 20))) /dev/zero >>/cluster/fill; cfs sync'
must_fail "the rollback needs" snapshot rollback home short
snapshot rollback home long
in_home node1 'cmp log .snapshots/long/log; rm log'
