#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A program that commits to an SQLite database on a local disk moves, with a rollback journal and in
# WAL mode, while a second program uses the database at home. No commit is lost.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 3

on node1 tee /cluster/count.py >/dev/null <<'PYTHON'
"""count.py DATABASE NAME: commits rows until /cluster/NAME.stop exists, and says how many."""
import os, random, sqlite3, sys, time
path, name = sys.argv[1:]
db = sqlite3.connect(path, isolation_level=None, timeout=300)
n = 0
while not os.path.exists(f"/cluster/{name}.stop"):
    db.execute("begin immediate")
    db.execute("insert into t select ?, coalesce(max(turn), 0) + 1, randomblob(300) from t", (name,))
    time.sleep(0.01)
    db.execute("commit")
    n += 1
    print(n, flush=True)
    # SQLite's locks are not fair, and a program at home is much faster.
    time.sleep(random.uniform(0, 0.6) if name in ("stayer", "second") else 0.02)
db.close()
print("end", n)
PYTHON

sql() # DATABASE STATEMENT
{
	on node1 python3 -c 'import sqlite3, sys
for row in sqlite3.connect(sys.argv[1], isolation_level=None, timeout=0.2).execute(sys.argv[2]): print(*row)' "$@"
}
create() # DATABASE MODE
{
	sql "$1" "pragma journal_mode=$2" >/dev/null
	sql "$1" 'create table t(name, turn unique, filler)'
}
start_counter() { on node1 sh -c "cd /; setsid -f python3 /cluster/count.py $1 $2 </dev/null >/cluster/$2.out 2>&1"; }
last_of() { on node1 tail -n 1 "/cluster/$1.out"; }
has_passed() # NAME COUNT
{
	local last
	last=$(last_of "$1")
	[[ $last =~ ^[0-9]*$ ]] || fail "$1 has failed: $(on node1 tail "/cluster/$1.out")"
	((${last:-0} > $2))
}
goes_on() { eventually 30 "$1 commits" has_passed "$1" $(($(last_of "$1") + 3)); }
stop_counter() # DATABASE NAME
{
	on node1 touch "/cluster/$2.stop"
	eventually 30 "$2 ends" on node1 grep -q ^end "/cluster/$2.out"
	must_be "the rows of $2" "end $(sql "$1" "select count(*) from t where name = '$2'")" "$(last_of "$2")"
}
is_sound() { must_be "$1" "$(sql "$1" 'pragma integrity_check') $(sql "$1" 'select count(*) = max(turn) from t')" "ok 1"; }

step "rollback journal: both programs commit all the while"
create /var/log/journal.db delete
start_counter /var/log/journal.db mover
start_counter /var/log/journal.db stayer
goes_on mover
pid=$(running node1 -f 'journal.db mover$')
for node in node2 node3 home node2; do
	move_to $node
	step "   on $node"
	goes_on mover
	goes_on stayer
done
stop_counter /var/log/journal.db stayer
stop_counter /var/log/journal.db mover
is_sound /var/log/journal.db

step "WAL: the database is locked at home while its user is away"
create /var/log/wal.db wal
start_counter /var/log/wal.db walker
goes_on walker
pid=$(running node1 -f 'wal.db walker$')
for node in node2 node3; do
	move_to $node
	goes_on walker
	must_fail "database is locked" sql /var/log/wal.db 'select count(*) from t'
done
start_counter /var/log/wal.db second
move_to home
goes_on walker
goes_on second
must_fail "wal.db-shm is shared with process" on node1 cfs migrate "$pid" node2
stop_counter /var/log/wal.db walker

step "WAL: a job that is away cannot join a user at home, and can follow it"
start_driven late
move_to node2
insert='db.execute("insert into t select 1, max(turn) + 1, 1 from t").rowcount'
does 'db = sqlite3.connect("/var/log/wal.db", isolation_level=None, timeout=0)'
tell "$insert"
[[ $(answer) == OperationalError* ]] || fail "beside a user at home it got: $(answer)"
stop_counter /var/log/wal.db second
gives "$insert" 1
does 'db.close()'
is_sound /var/log/wal.db

stop_driven
for database in journal wal; do
	step "$database: connections from before and after a move exclude each other"
	start_driven "two-$database"
	does "def connect(): return sqlite3.connect('/var/log/$database.db', isolation_level=None, timeout=0)"
	does $'db = connect()\n'"$insert"
	move_to node2
	does 'connect().close(); new = connect(); db.execute("begin immediate"); connect().close()'
	gives 'new.execute("begin immediate")' "OperationalError: database is locked"
	must_fail "database is locked" sql /var/log/$database.db 'delete from t'
	does 'db.execute("commit"); new.execute("begin immediate")'
	gives "$insert" "OperationalError: database is locked"
	does 'new.execute("commit")'
	must_fail "opened both before and after the last move" on node1 cfs migrate "$pid" node3
	does $'new.close()\n'"$insert"
	tell 'db.execute("select count(*) from t").fetchone()[0]'
	rows=$(answer)
	does 'db.close(); db = connect()'
	must_fail "opened away from home" on node1 cfs migrate "$pid" home
	move_to node3
	must_fail "opened away from home" on node1 cfs migrate "$pid" home
	does 'db.close()'
	move_to home
	stop_driven
	must_be "the rows" "$(sql /var/log/$database.db 'select count(*) from t')" "$rows"
	is_sound /var/log/$database.db
done

step "an open transaction is a reason"
start_driven open
move_to node2
does 'db = sqlite3.connect("/var/log/journal.db", isolation_level=None); db.execute("begin immediate")'
gives "$insert" 1
must_fail "SQLite is in a write transaction" on node1 cfs migrate "$pid" node3

step "it survives a restart of the home node's daemon"
restart_daemon()
{
	local old
	old=$(on node1 pgrep -x cfs-migrated | head -n 1)
	on node1 kill -KILL "$old"
	eventually 30 "the daemon has ended" on node1 test ! -e "/proc/$old"
}
restart_daemon
does 'db.execute("commit")'

step "but fails if another program has committed while the locks were gone"
does 'db.execute("begin immediate")'
gives "$insert" 1
on node2 pkill -STOP -x cfs-home
restart_daemon
sql /var/log/journal.db "insert into t select 'between', max(turn) + 1, 1 from t"
on node2 pkill -CONT -x cfs-home
gives 'db.execute("commit")' "OperationalError: disk I/O error"
does 'db.close(); db = sqlite3.connect("/var/log/journal.db", isolation_level=None)'
gives "$insert" 1
must_be "the other program's row" "$(sql /var/log/journal.db "select count(*) from t where name = 'between'")" 1
is_sound /var/log/journal.db
