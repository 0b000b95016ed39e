#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Of the locks that the node's kernel keeps, only those on regular files in data directories follow
# a process (local-locks.sh). For the others, the move of the holder or of a process that waits is
# refused, and the lock stays held.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 2
on node1 tee /cluster/hold.py >/dev/null <<'END'
"""hold.py KIND PATH: takes a lock, says its pid, and waits."""
import ctypes, fcntl, os, signal, sqlite3, struct, sys
kind, path = sys.argv[1:]
fd = os.open(path, os.O_RDWR if kind in ("posix", "ofd") else os.O_RDONLY)
if kind == "posix":
    fcntl.lockf(fd, fcntl.LOCK_EX)
elif kind == "ofd":
    fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))
elif kind == "mapped-ofd":
    fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_RDLCK, 0, 0, 0, 0))
elif kind == "lease":
    signal.signal(signal.SIGIO, signal.SIG_IGN)
    fcntl.fcntl(fd, fcntl.F_SETLEASE, fcntl.F_RDLCK)
elif kind in ("wal", "exclusive"):
    os.close(fd)
    db = sqlite3.connect(path, isolation_level=None)
    if kind == "exclusive":
        db.execute("pragma locking_mode=exclusive")
    db.executescript("pragma journal_mode=wal; create table if not exists t(a)")
    db.execute("insert into t values(1)")
elif kind not in ("waits", "open", "mapped-unlocked"):
    fcntl.flock(fd, fcntl.LOCK_EX)
if kind.startswith("mapped"):
    ctypes.CDLL(None).mmap(None, 4096, 1, 1, fd, 0)  # Python's own mmap keeps a descriptor
if kind in ("mapped", "mapped-ofd", "mapped-unlocked"):
    os.close(fd)
if kind == "nameless":
    os.unlink(path)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
print(os.getpid(), flush=True)
if kind == "waits":
    fcntl.flock(fd, fcntl.LOCK_EX)
if kind == "wal":
    signal.sigwait([signal.SIGUSR1])
    db.execute("insert into t values(2)")
    db.close()
    sys.exit()
signal.pause()
END

n=0
has_said() { on node1 grep -qs "$1" "/cluster/out$n"; }
has_ended() { ! on node1 kill -0 "$pid" 2>/dev/null; }
hold() # KIND PATH: sets pid
{
	n=$((n + 1))
	on node1 sh -c "cd /cluster; test -e $2 || echo text >$2
		setsid -f python3 hold.py $1 $2 </dev/null >out$n 2>&1"
	eventually 30 "the holder of $2 runs" has_said '^[0-9]'
	pid=$(on node1 head -n 1 "/cluster/out$n")
}
is_refused() # TEXT
{
	must_fail "$1" on node1 cfs migrate "$pid" node2
	[[ $(on node1 cat "/cluster/proc/$pid/cantmove") == *"$1"* ]] || fail "cantmove lacks: $1"
}

step "every kind of lock, on private files and on others of the node"
for node in node1 node2; do on $node sh -c 'echo text >/run/job; mkdir /tmp/dir'; done
on node1 mkdir /cluster/dir
for what in "flock /dev/shm/flock" "posix /dev/shm/posix" "ofd /dev/shm/ofd" "lease /tmp/lease" \
	"flock /run/job" "flock /tmp/dir" "flock /cluster/dir"; do
	hold "${what% *}" "${what#* }"
	is_refused "local-lock fd 3 of $pid ${what#* }: "
done
hold mapped /tmp/mapped
is_refused "local-lock map of $pid /tmp/mapped: "
for path in /dev/shm/flock /run/job /tmp/dir /cluster/dir /tmp/mapped; do
	! on node1 flock -n $path true || fail "a second process got the lock of $path"
done

step "a lock in a system directory that only a mapping keeps"
for kind in mapped mapped-ofd; do
	on node2 sh -c "echo text >/run/$kind"
	hold $kind /run/$kind
	is_refused "local-lock map of $pid /run/$kind: "
	hold mapped-unlocked /run/$kind
	on node1 cfs migrate "$pid" node2
done

step "a process that waits for such a lock"
for path in /dev/shm/flock /run/job; do
	hold waits $path
	eventually 30 "it waits" on node1 grep -q -- "-> FLOCK .* $pid " /proc/locks
	is_refused "local-lock fd 3 of $pid $path is locked by process"
done

step "one that may poll for it"
on node1 touch /run/empty
hold flock /run/empty
hold open /run/empty
is_refused "local-lock fd 3 of $pid /run/empty is locked by process"

step "a reader of a file that another process has locked moves"
on node1 touch /tmp/empty
hold flock /tmp/flock
hold flock /tmp/empty
follows() { on node1 sh -c "grep -qs '^inotify' /proc/$pid/fdinfo/*"; }
for path in /tmp/flock /tmp/empty; do
	on node1 sh -c "cd /cluster; setsid -f tail -f $path </dev/null >followed 2>&1"
	eventually 30 "tail runs" on node1 pgrep -fx "tail -f $path" >/dev/null
	pid=$(running node1 -fx "tail -f $path")
	eventually 30 "tail follows $path" follows
	on node1 cfs migrate "$pid" node2
	on node1 sh -c "echo more of $path >>$path"
	eventually 30 "tail goes on" on node1 grep -q "more of $path" /cluster/followed
done
hold open /tmp/dir
on node1 cfs migrate "$pid" node2

step "the only user of an SQLite database in WAL mode moves"
on node1 touch /tmp/sole.db /tmp/shared.db /tmp/exclusive.db
hold wal /tmp/sole.db
on node1 cfs migrate "$pid" node2
on node1 kill -USR1 "$pid"
eventually 30 "it ends" has_ended
must_be "the sum of the rows at home" "$(on node1 python3 -c 'import sqlite3
print(*sqlite3.connect("/tmp/sole.db").execute("select sum(a) from t").fetchone())')" 3
hold wal /tmp/shared.db
hold wal /tmp/shared.db
is_refused "/tmp/shared.db-shm is shared with process"
hold exclusive /tmp/exclusive.db
is_refused "local-lock fd 3 of $pid /tmp/exclusive.db: "

step "a mapped file whose descriptor has the lock moves"
hold mapped-open /tmp/mapped-open
on node1 cfs migrate "$pid" node2
! on node1 flock -n /tmp/mapped-open true || fail "a second process got the lock"

step "a process that locks its counters as Java does moves"
on node1 mkdir -p /tmp/hsperfdata_root
hold mapped /tmp/hsperfdata_root/4711
on node1 cfs migrate "$pid" node2

step "a lock that no other process can reach moves"
hold nameless /tmp/nameless
on node1 cfs migrate "$pid" node2

# NODE PATH OFFSET: another process holds a lock on that byte.
is_held()
{
	on "$1" python3 -c 'import fcntl, os, struct, sys
wanted = struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, int(sys.argv[2]), 1, 0)
found = fcntl.fcntl(os.open(sys.argv[1], os.O_RDWR), fcntl.F_GETLK, wanted)
sys.exit(struct.unpack("h", found[:2])[0] == fcntl.F_UNLCK)' "$2" "$3"
}

# The restore opens and closes a mapped file, and each close drops the process's POSIX locks.
step "SQLite keeps its lock on the file that it has mapped"
for db in /cluster/mapped.db /tmp/mapped.db; do
	on node1 touch $db
	hold wal $db
	for node in node2 home; do
		on node1 cfs migrate "$pid" $node
		is_held node1 $db-shm 128 || fail "$db-shm is not locked after the move to $node"
	done
done

step "a lock on /cluster that only a mapping keeps"
hold mapped /cluster/mapped
! on node2 flock -n /cluster/mapped true || fail "the mapping does not keep the lock"
is_refused "local-lock map of $pid /cluster/mapped: only a mapping"
! on node2 flock -n /cluster/mapped true || fail "a second process got the lock"
