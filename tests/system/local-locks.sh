#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Exclusive locks on files in data directories move there, on and home, and stay after a move that
# fails. Processes at home try all the while to take them, and never can.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
export PATH=/usr/bin:$PATH # the modules are those of the system's Python
python3 -c 'import h5py, lmdb' 2>/dev/null || skip "needs python3-h5py and python3-lmdb"
trap lab_cleanup EXIT

lab up 3 --no-start
CFS_FAULT=move_source_voted:fail=5,move_target_restored:fail=5 lab start node1
lab start node2
CFS_FAULT=move_target_restored:fail=5 lab start node3
eventually 60 "three replicas are in sync" copies_in_sync node1 3

ann=(setpriv --reuid 1234 --regid 1234 --clear-groups env -C /home/ann)
bob=(setpriv --reuid 1235 --regid 1235 --clear-groups env -C /home/ann)
spawn() { on node1 sh -c 'setsid -f "$@" </dev/null >/dev/null 2>&1' sh "$@"; }
exists() { on node1 test -e "/home/ann/$1"; }
on node1 sh -c 'mount -t tmpfs home /home; install -d -o 1234 -m 777 /home/ann'
on node1 tee /cluster/rival.py >/dev/null <<'END'
"""rival.py FILE polls|reopens|waits|idles: creates got.FILE.HOW when it has a shared lock."""
import fcntl, signal, sys, time
path, how = sys.argv[1:]
lock = fcntl.flock if path == "flock" else fcntl.lockf
f = open(path)
open(f"ready.{path}.{how}", "w").close()
if how == "idles":
    signal.pause()
while True:
    try:
        lock(f, fcntl.LOCK_SH | (0 if how == "waits" else fcntl.LOCK_NB))
        break
    except BlockingIOError:
        if how == "reopens":
            f.close()
        time.sleep(0.005)
        if how == "reopens":
            f = open(path)
open(f"got.{path}.{how}", "w").close()
END
start_rival() # FILE HOW COMMAND...
{
	spawn "${@:3}" python3 /cluster/rival.py "$1" "$2"
	eventually 30 "the rival runs" exists "ready.$1.$2"
}
winners() { on node1 sh -c 'ls /home/ann | grep -c ^got' || true; }
have_won() { [[ $(winners) == "$1" ]]; }

step "flock, POSIX and OFD locks against rivals that poll and wait"
start_driven holder "${ann[@]}"
does 'import struct
a, b, c = (open(name, "w+") for name in ("flock", "posix", "ofd"))
fcntl.flock(a, fcntl.LOCK_EX)
fcntl.lockf(b, fcntl.LOCK_EX, 10, 5)
fcntl.fcntl(c, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))'
for file in flock posix ofd; do
	start_rival $file polls "${ann[@]}"
	start_rival $file reopens "${bob[@]}"
	start_rival $file waits "${bob[@]}"
done
for node in node2 node3 home; do
	step "   to $node"
	on node1 cfs migrate --dry-run "$pid" $node >/dev/null
	if said=$(move_to $node 2>&1); then fail "the first move to $node has succeeded"; fi
	[[ $said == *"fault point"* || $said == *"cannot record"* ]] || fail "it said: $said"
	does 'open("ofd").close()' # which would drop a POSIX lock
	move_to $node
	does 'open("ofd").close()'
	must_be "the rivals that have got a lock" "$(winners)" 0
done

step "another user's process that has the file open cannot be paused"
start_rival posix idles "${bob[@]}"
must_fail "could take its lock during the move" on node1 cfs migrate --dry-run "$pid" node2
must_fail "could take its lock during the move" on node1 cfs migrate "$pid" node2
on node1 pkill -f 'posix idles$'
move_to node2
start_rival flock idles "${bob[@]}"
must_fail "could take its lock during the move" on node1 cfs migrate "$pid" home
on node1 pkill -f 'flock idles$'
must_be "the rivals that have got a lock" "$(winners)" 0

step "each lock ends as its kind does"
does 'fcntl.flock(a, fcntl.LOCK_UN)'
eventually 30 "the flock is free" have_won 3
does 'open("posix").close()'
eventually 30 "the POSIX lock is free" have_won 6
move_to home
does 'c.close()'
eventually 30 "the OFD lock is free" have_won 9

step "record locks that guard a mapping stay"
does 'b.truncate(4096); m = mmap.mmap(b.fileno(), 4096); fcntl.lockf(b, fcntl.LOCK_SH, 1, 4)'
must_fail "its record locks guard a mapping" on node1 cfs migrate "$pid" node2

step "so does a lock that only a mapping keeps"
does 'm.close()'
move_to node2
does 'fcntl.flock(b, fcntl.LOCK_EX); ctypes.CDLL(None).mmap(None, 4096, 1, 1, b.fileno(), 0); b.close()'
must_fail "only a mapping keeps its lock" on node1 cfs migrate "$pid" home
stop_driven

step "two scripts under flock(1): the second waits, and both move"
script='echo begin $0 >>turns; until [ -e go ]; do sleep 0.3; done; echo end $0 >>turns'
spawn "${ann[@]}" flock turn sh -c "$script" first
eventually 30 "the first runs" exists turns
spawn "${ann[@]}" flock turn sh -c "$script" second
eventually 30 "the second waits" on node1 grep -q -- '-> FLOCK' /proc/locks
first=$(running node1 -f '^flock.*first$')
second=$(running node1 -f '^flock.*second$')
on node1 cfs migrate "$second" node3
for node in node2 node3 home; do on node1 cfs migrate "$first" $node; done
on node1 touch /home/ann/go
eventually 30 "both end" on node1 grep -q 'end second' /home/ann/turns
at_home 'xargs </home/ann/turns' "begin first end first begin second end second"

step "SQLite without a busy timeout never meets the read lock of its own original"
start_driven sql "${ann[@]}"
does 'db = sqlite3.connect("sql.db", isolation_level=None, timeout=0); db.execute("create table t(a)")
db.executemany("insert into t values(?)", [(1,), (2,)]); db.execute("pragma synchronous=off")
def write_on_arrival():
    reading, here = db.execute("select * from t"), socket.gethostname()
    open("reads." + here, "w")
    while socket.gethostname() == here: time.sleep(0.001)
    return db.execute("insert into t values(3)").rowcount'
for way in node1:node2 node2:node3 node3:home; do
	tell 'write_on_arrival()'
	eventually 30 "it reads" exists "reads.${way%:*}"
	move_to "${way#*:}"
	must_be "the insert after the move $way" "$(answer)" 1
done
stop_driven

step "h5py writes a file that nobody else can open"
start_driven h5 "${ann[@]}" OPENBLAS_NUM_THREADS=1
does 'import h5py; f = h5py.File("data.h5", "w")'
for node in node2 node3 home; do
	does "f['$node'] = range(1000)"
	move_to $node
	must_fail "" on node1 flock -sn /home/ann/data.h5 true
done
does 'f.close()'
gives 'sum(sum(v) for v in h5py.File("data.h5").values())' 1498500
stop_driven

step "a shared lock on a directory"
start_driven sharer "${ann[@]}"
does 'os.mkdir("dir"); d = os.open("dir", os.O_RDONLY); fcntl.flock(d, fcntl.LOCK_SH)'
spawn "${ann[@]}" flock dir touch overtaken
for node in node2 node3 home node2; do
	move_to $node
	does 'assert "READ" in open(f"/proc/self/fdinfo/{d}").read()'
	! exists overtaken || fail "another process got the lock in the move to $node"
done
does 'os.close(d)'
eventually 30 "the other process gets the lock" exists overtaken

step "LMDB moves inside a transaction, and a second writer waits"
put='import lmdb, sys
with lmdb.open("db").begin(write=True) as t: t.put(sys.argv[1].encode(), b"1")
open("put." + sys.argv[1], "w")'
keys='import lmdb; print(*(k.decode() for k, _ in lmdb.open("db").begin().cursor()))'
waits_at_home() { on node1 grep -q -- '-> POSIX' /proc/locks; }
start_driven db "${ann[@]}"
does 'import lmdb; env = lmdb.open("db"); env.begin().abort(); t = env.begin(write=True); t.put(b"a", b"1")'
move_to node2
spawn "${ann[@]}" python3 -c "$put" second
eventually 30 "the second writer waits" waits_at_home
does 't.commit(); t = env.begin(write=True); t.put(b"b", b"1")'
move_to node3
eventually 30 "it still waits" waits_at_home
does 't.commit(); t = env.begin(write=True); t.put(b"c", b"1")'
move_to home
must_fail "is shared with process" on node1 cfs migrate "$pid" node2
! exists put.second || fail "the second writer has got into the transaction"
does 't.commit()'
eventually 30 "the second writer commits" exists put.second
gives 'env.stat()["entries"]' 4

step "it goes on when the job closes the environment"
eventually 30 "the job moves" move_to node2
spawn "${ann[@]}" python3 -c "$put" third
eventually 30 "the third writer waits" waits_at_home
does 't = env.begin(write=True); t.put(b"d", b"1"); t.commit(); env.close()'
eventually 30 "the third writer commits" exists put.third

step "and fails, rather than undo a commit, when the job's node dies"
does 'env = lmdb.open("db"); t = env.begin(write=True); t.put(b"e", b"1"); t.commit()'
spawn "${ann[@]}" sh -c 'python3 -c "$0" fourth 2>said; touch ended' "$put"
eventually 30 "the fourth writer waits" waits_at_home
lab crash node2
eventually 90 "the fourth writer ends" exists ended
on node1 grep -q MDB_INVALID /home/ann/said || fail "it said: $(on node1 cat /home/ann/said)"
must_be "the keys" "$(on node1 "${ann[@]}" python3 -c "$keys")" "a b c d e second third"
