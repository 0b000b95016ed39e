#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved job and a process at home contend for the locks that the job's kernel keeps to itself:
# those on directories, in /dev/shm and in system directories. They never both go on as holders.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 3
on node1 cfs balance off

export PATH=/usr/bin:$PATH
ann=(setpriv --reuid 1234 --regid 1234 --clear-groups env -C /tmp)
on node1 "${ann[@]}" sh -c 'mkdir spool; touch /dev/shm/lock'

# hold PATH CALL MODE: a process at home keeps that lock until release.
hold()
{
	on node1 rm -f /tmp/held
	on node1 sh -c 'setsid -f "$@" </dev/null >/dev/null 2>&1' sh "${ann[@]}" python3 -c '
import fcntl, os, sys, time
path, call, mode = sys.argv[1:]
getattr(fcntl, call)(os.open(path, os.O_RDONLY if call == "flock" else os.O_RDWR), getattr(fcntl, mode))
print(os.getpid(), file=open("held", "w"), flush=True)
time.sleep(600)' "$@"
	eventually 30 "a process at home has the lock on $1" on node1 test -s /tmp/held
}
release() { on node1 sh -c 'kill "$(cat /tmp/held)"'; }

start_away() # NAME NODE
{
	start_driven "$1" "${ann[@]}"
	does 'os.dup2(os.open("/tmp/errors", os.O_WRONLY | os.O_CREAT | os.O_APPEND), 2)
def opened(path): return os.open(path, os.O_RDONLY if os.path.isdir(path) else os.O_RDWR | os.O_CREAT)'
	move_to "$2"
}

start_away waiter node2
for lock in "/tmp/spool flock" "/dev/shm/lock flock" "/dev/shm/lock lockf"; do
	read -r path call <<<"$lock"
	step "$call on $path waits for the holder at home"
	hold "$path" "$call" LOCK_EX
	gives "fd = opened('$path')"$'\n'"fcntl.$call(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)" EAGAIN
	tell "fcntl.$call(fd, fcntl.LOCK_EX)"
	sleep 1.5 # longer than a reservation
	on node1 test ! -e "/cluster/driven/$job.$n.said" || fail "the job has got the lock"
	release
	must_be "the job's request" "$(answer)" None
	does 'os.close(fd)'

	step "it shares a shared lock with that holder"
	hold "$path" "$call" LOCK_SH
	gives "fd = opened('$path')"$'\n'"fcntl.$call(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)" EAGAIN
	gives "fcntl.$call(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)" None
	does 'os.close(fd)'
	release
done

step "a file that the job only has open is free at home"
does 'fds = [opened("/tmp/spool"), opened("/dev/shm/lock")]'
for path in /tmp/spool /dev/shm/lock; do eventually 30 "$path is free" on node1 flock -n $path true; done
stop_driven

step "two moved jobs and a process at home count under one lock"
on node1 sh -c 'cat >/cluster/driven/count' <<'END'
until [ -e /cluster/driven/go ]; do sleep 0.05; done
for _ in $(seq 15); do
	flock "$1" sh -c 'n=$(cat /cluster/driven/sum); sleep 0.02; echo $((n + 1)) >/cluster/driven/sum' || exit
	sleep 0.03
done
END
for path in /tmp/spool /dev/shm/lock; do
	at_home "${ann[*]} bash -ec 'rm -f /cluster/driven/go; echo 0 >/cluster/driven/sum; pids=
		for node in node1 node2 node3; do
			sh /cluster/driven/count $path </dev/null >>errors 2>&1 &
			pids+=\" \$!\"
			[ \$node = node1 ] || cfs migrate \$! \$node >/dev/null
		done
		touch /cluster/driven/go
		for pid in \$pids; do wait \$pid; done
		cat /cluster/driven/sum errors'" 45
done

for node in node1 node2; do on $node install -m 666 /dev/null /run/app.lock; done
for lock in "/tmp/spool os.O_DIRECTORY" "/run/app.lock os.O_RDONLY"; do
	read -r path flags <<<"$lock"
	step "a job that gets the lock on $path unnoticed is killed"
	start_away "second-${path##*/}" node2
	hold "$path" flock LOCK_EX
	tell "fcntl.flock(os.open('$path', $flags), fcntl.LOCK_EX)"
	eventually 30 "the job ends" has_ended
	eventually 30 "it is told why" on node1 grep -q "the job is killed, because it has got the lock on $path" /tmp/errors
	release
done
