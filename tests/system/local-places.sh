#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The places among the system's directories where users keep files are the home node's too. A file
# without a name moves on whatever its mode, and so does a shared lock.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 3
user=(setpriv --reuid 1000 --regid 1000 --clear-groups)

for node in node1 node2 node3; do
	on $node sh -c 'mount -t tmpfs -o mode=755 src /usr/src; mkdir /usr/src/app; hostname >/usr/src/app/who'
done
on node1 sh -c 'mkdir -p /run/user /run/lock; chmod 1777 /run/lock; install -d -o 1000 /run/user/1000 /usr/src/app/data /usr/src/mine'

step "a user's directories in /run and among the software"
start_driven main "${user[@]}"
does 'places = "/run/user/1000", "/run/lock", "/usr/src/app/data", "/usr/src/mine"
nameless = os.open("/tmp/beat", os.O_RDWR | os.O_CREAT); os.unlink("/tmp/beat"); os.write(nameless, b"kept")'
for node in node2 node3 home node2; do
	does 'os.fchmod(nameless, 0)'
	move_to $node
	does 'for d in places: save(d + "/visits", socket.gethostname()[-1], "a")'
	gives 'open("/usr/src/app/who").read().strip() == socket.gethostname()' True
	gives 'os.pread(nameless, 9, 0), os.fstat(nameless).st_mode & 0o777' "(b'kept', 0)"
done
at_home 'cat {/run/user/1000,/run/lock,/usr/src/app/data,/usr/src/mine}/visits' 2312231223122312
must_be "the target's own directories" "$(on node2 sh -c 'find /usr/src | sort | xargs')" "/usr/src /usr/src/app /usr/src/app/who"

step "a shared flock moves with it"
does 'shared = open("/run/lock/visits"); fcntl.flock(shared, fcntl.LOCK_SH)'
for node in node3 home node2; do
	move_to $node
	at_home 'for how in -x -s; do flock -n $how /run/lock/visits true; echo $?; done' $'1\n0'
done
does 'shared.close()'
eventually 30 "the lock is free" on node1 flock -n /run/lock/visits true

step "what it leaves in /dev/shm is at home when it has ended"
does 'save("/dev/shm/result", "42")'
stop_driven
at_home 'cat /dev/shm/result' 42
