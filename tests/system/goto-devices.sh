#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The nodes of a lab share a kernel, so a move changes the device number of every file. A program
# that would notice gives the same result, or its move is refused.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

lab up 3
sh_on() { on "$1" sh -c "cd /cluster; $2"; }
start() # COMMAND: sets pid
{
	sh_on node1 "rm -f pid in go done; setsid -f sh -c '$1 & echo \$! >pid; wait \$!; echo \$? >done' \
		</dev/null >log 2>&1"
	eventually 30 "the program runs" on node1 test -s /cluster/pid -a -e /cluster/in
	pid=$(on node1 cat /cluster/pid)
}
finish()
{
	sh_on node1 ': >go'
	eventually 60 "the program ends" on node1 test -s /cluster/done
	must_be "the exit status" "$(on node1 cat /cluster/done)" 0
}
is_refused() # TEXT
{
	must_fail "$1" on node1 cfs migrate --dry-run "$pid" node2
	must_fail "$1" on node1 cfs migrate "$pid" node2
}

on node1 tee /cluster/hold >/dev/null <<'END'
#!/bin/sh
: >/cluster/in
until [ -e /cluster/go ]; do sleep .1; done
END
sh_on node1 'chmod +x hold; for top in /cluster /tmp; do for d in 1 2 3 4 5 6 7 8; do
	mkdir -p $top/tree/$d; echo 1 >$top/tree/$d/f1; echo 2 >$top/tree/$d/f2; done; done'
tar="tar -b 1 --checkpoint=6 --checkpoint-action=exec=/cluster/hold -cf /cluster/a.tar"

for top in /cluster /tmp; do
	step "a program that stays on one filesystem is refused in $top"
	start "$tar --one-file-system -C $top tree"
	is_refused "device-number of $pid $top"
	finish
	start "find $top/tree -xdev -type f -exec ./hold \\;"
	is_refused "so find would take its remaining files for another filesystem"
	finish
done

step "so is a tar whose option is abbreviated, or in its environment"
for command in "$tar --one-file" "TAR_OPTIONS=\"-p --one-file-system\" $tar"; do
	start "$command -C /tmp tree"
	is_refused "device-number of $pid /tmp"
	finish
done

step "a plain tar moves without a word"
start "$tar -C /cluster tree"
must_be "the output of the move" "$(on node1 cfs migrate "$pid" node2 2>&1)" ""
finish
must_be "files in the archive" "$(on node1 tar tf /cluster/a.tar | grep -c '/f[12]$')" 16

step "tail -F is refused, and tail -f moves without a word"
sh_on node1 'echo line >followed'
start "touch in; tail -F followed"
eventually 30 "tail has read its file" on node1 grep -q line /cluster/log
is_refused "so tail would take its file for a new one"
on node1 kill "$pid"
eventually 30 "tail ends" on node1 test -s /cluster/done
start "touch in; tail -f followed"
eventually 30 "tail has read its file" on node1 grep -q line /cluster/log
must_be "the output of the move" "$(on node1 cfs migrate "$pid" node2 2>&1)" ""
on node1 kill "$pid"
eventually 30 "tail ends" on node1 test -s /cluster/done

on node1 tee /cluster/pool.py >/dev/null <<'END'
"""At each request, opens a second connection and checks that the two exclude each other."""
import os, sqlite3, sys, time

def connect():
    return sqlite3.connect(sys.argv[1] + ".db", isolation_level=None, timeout=0)

def is_shut_out(writer, other):
    writer.execute("begin immediate")
    writer.execute("insert into t values(zeroblob(100))")
    try:
        other.execute("insert into t values('other')")
        return False
    except sqlite3.OperationalError:
        return True
    finally:
        writer.execute("commit")

def await_file(name):
    while not os.path.exists(name) and not os.path.exists("go"):
        time.sleep(0.05)

old = connect()
old.executescript(f"pragma journal_mode={sys.argv[1]}; create table t(a)")
open("in", "w").close()
while True:
    await_file("ask")
    if os.path.exists("go"):
        break
    new = connect()
    assert is_shut_out(old, new) and is_shut_out(new, old)
    # The connection that read first ends first. Neither may keep a lock afterwards.
    for c in old, new:
        c.execute("begin")
        c.execute("select count(*) from t").fetchall()
    for c in old, new:
        c.execute("commit")
    new.execute("insert into t values('last')")
    os.rename("ask", "answered")
    await_file("close")
    new.close()
    os.remove("close")
END
ask()
{
	sh_on node1 'rm -f answered; : >ask'
	eventually 60 "the program answers" on node1 test -e /cluster/answered -o -s /cluster/done
	on node1 test -e /cluster/answered || fail "the program says: $(on node1 cat /cluster/log)"
}
close()
{
	sh_on node1 ': >close'
	eventually 60 "the connection is closed" on node1 test ! -e /cluster/close
}

for mode in delete wal; do
	step "SQLite's connections exclude each other after each move, with the journal mode $mode"
	start "python3 pool.py $mode"
	for node in node2 node3 home; do
		on node1 cfs migrate "$pid" $node
		ask
		[[ $node != node3 ]] || is_refused "was opened both before and after the last move"
		close
	done
	finish
	must_be "the database" "$(on node2 python3 -c "import sqlite3
db = sqlite3.connect('/cluster/$mode.db')
print(*db.execute('select count(*) from t').fetchone(), *db.execute('pragma integrity_check').fetchone())")" "9 ok"
done
