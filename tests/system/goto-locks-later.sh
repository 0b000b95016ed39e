#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A job that has been on a node of 19acdda has an overlay on /tmp. A lock that it takes there is
# repeated on the file of its home node.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
requires_lab
requires_program python3
out=$(mktemp -d -p /var/tmp)	# every node sees it
trap 'remove_after_lab "$out"' EXIT
stage_release 19acdda "$out/old"

lab up 3 --level 7 --no-start
install_programs node3 "$out/old"
for node in node1 node2 node3; do lab start $node; done
leave() { on node1 cfs migrate "$pid" node3 && on node1 cfs migrate "$pid" node2; }
on node1 tee /cluster/job.py >/dev/null <<'END'
"""job.py NAME: executes the files NAME.1, NAME.2 and so on as they appear."""
import fcntl, itertools, os, sys, time
print(os.getpid(), flush=True)
for n in itertools.count(1):
    while not os.path.exists(f"{sys.argv[1]}.{n}"):
        time.sleep(0.02)
    exec(open(f"{sys.argv[1]}.{n}").read())
    print("done", n, flush=True)
END

has_said() { on node1 grep -qs "$1" "/cluster/$job.out"; }
start() # NAME: sets job and pid
{
	job=$1 n=0
	on node1 sh -c "cd /cluster; setsid -f sh -c 'python3 job.py $job >$job.out 2>&1
		flock -n /tmp/$job true; echo successor \$? >>$job.out' </dev/null >/dev/null 2>&1"
	eventually 30 "$job runs" has_said '^[0-9]'
	pid=$(on node1 head -n 1 "/cluster/$job.out")
}
send() # PYTHON
{
	n=$((n + 1))
	on node1 sh -c "cat >/cluster/next; mv /cluster/next /cluster/$job.$n" <<<"$1"
}
run() { send "$1"; eventually 30 "$job: $1" has_said "^done $n\$"; }
# Trying the lock would create the file, and could keep the job from getting it.
is_locked() # PATH [PATTERN]
{
	local ino
	ino=$(on node1 stat -c %i "$1" 2>/dev/null) &&
		on node1 grep -q "${2:-FLOCK.*WRITE}.*:$ino " /proc/locks
}
is_free() { on node1 flock -n "$1" true; }
is_gone() { on node1 test ! -e "$1"; }

step "on a descriptor that was open before the move"
start before
run 'f = open("/tmp/before", "w")'
leave
run 'fcntl.flock(f, fcntl.LOCK_EX)'
eventually 30 "home holds the lock" is_locked /tmp/before
! is_free /tmp/before || fail "a second process got the lock"

step "the job stays while home holds the lock, and moves after it has unlocked"
is_refused() { on node1 grep -q "^local-lock .* /tmp/before" "/cluster/proc/$pid/cantmove"; }
eventually 30 "cantmove names the lock" is_refused
must_fail "local-lock" on node1 cfs migrate "$pid" home
run 'fcntl.flock(f, fcntl.LOCK_UN)'
eventually 30 "home releases the lock" is_free /tmp/before
eventually 30 "the job moves" on node1 cfs migrate "$pid" home

step "back at home; the lock is free when the parent learns of the end"
run 'fcntl.flock(f, fcntl.LOCK_EX)'
eventually 30 "home holds the lock" is_locked /tmp/before
send 'os._exit(0)'
eventually 30 "it ends" has_said successor
has_said 'successor 0' || fail "the successor found the lock taken"

step "a lock in a directory that only the job has moves with it"
start paths
leave
run 'os.mkdir("/tmp/own"); own = open("/tmp/own/lock", "w"); fcntl.flock(own, fcntl.LOCK_EX)'

step "by path, on files that home lacks"
run 'p = open("/tmp/pid", "w"); fcntl.lockf(p, fcntl.LOCK_EX); print(42, file=p, flush=True)
s = open("/tmp/shared", "w"); fcntl.flock(s, fcntl.LOCK_SH)
t = open("/tmp/removed", "w"); fcntl.flock(t, fcntl.LOCK_EX)'
eventually 30 "home holds the record lock" is_locked /tmp/pid 'OFDLCK.*WRITE'
eventually 30 "home holds the shared lock" is_locked /tmp/shared 'FLOCK.*READ'
eventually 30 "home holds the third lock" is_locked /tmp/removed
is_gone /tmp/own || fail "the job's own directory came home early"
run 'os.unlink("/tmp/removed"); t.close()'
eventually 30 "home removes the lock file" is_gone /tmp/removed

step "home takes the locks again after a restart of its daemon"
daemon=$(on node1 pgrep -x cfs-migrated | head -n 1)
on node1 kill -KILL "$daemon"
eventually 30 "the daemon has ended" on node1 test ! -e "/proc/$daemon"
eventually 60 "home holds the lock again" is_locked /tmp/pid 'OFDLCK.*WRITE'

step "a lock that another process holds at home is reported, and taken when it is free"
on node1 sh -c 'setsid -f flock -F /tmp/taken sleep 6000 </dev/null >/dev/null 2>&1'
eventually 30 "the other process has the lock" is_locked /tmp/taken
other=$(on node1 pgrep -fx 'sleep 6000')
run 'k = open("/tmp/taken"); fcntl.flock(k, fcntl.LOCK_EX)'
eventually 30 "the job's user is told" has_said '^cfs: warning: the lock on /tmp/taken does not exclude'
on node1 kill "$other"
eventually 30 "the other process has ended" on node1 test ! -e "/proc/$other"
eventually 30 "home holds the lock" is_locked /tmp/taken

step "the files come home under their own names"
run 'p.close(); s.close(); k.close()'
eventually 30 "the job moves with its own lock" on node1 cfs migrate "$pid" home
run 'assert "FLOCK" in open(f"/proc/self/fdinfo/{own.fileno()}").read()'
send 'os._exit(0)'
eventually 30 "it ends" has_said successor
must_be "the pid file" "$(on node1 cat /tmp/pid)" 42
must_be "files beside others" "$(on node1 find /tmp -name '*.cfs*' -o -name removed)" ""
