#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A restart resets a file only as far as the job itself has changed it. What a second program has written stays, or the job stops.
# shellcheck disable=SC2016  # the scripts run in the nodes
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

user() # NODE SCRIPT
{
	on "$1" setpriv --reuid 1500 --regid 1500 --clear-groups bash -c \
		"mkdir -p /cluster/w/$scene && cd /cluster/w/$scene || exit; await() { timeout 60 sh -c \"until \$1; do sleep .1; done\"; }; $2"
}
lines() { user node1 "cat $1" | xargs; }

lab up 3
on node1 install -d -o 1500 /cluster/w
# It does what its arguments say, and at `wait` waits for the next file go.N.
on node1 tee /cluster/w/job.py >/dev/null <<'END'
import fcntl, mmap, os, sqlite3, sys, time
waits = 0
for word in sys.argv[1:]:
    verb, _, what = word.partition(":")
    if verb == "open":
        out = open(what, "a", buffering=1)
    elif verb == "say":
        print(what, file=out)
    elif verb == "rename":
        os.rename(out.name, what)
    elif verb == "exists":
        print(os.path.exists(what), file=out)
    elif verb == "relink":
        os.link(out.name, what)
        os.unlink(out.name)
    elif verb == "lock":
        fcntl.flock(out, fcntl.LOCK_EX)
    elif verb == "map":
        memory = mmap.mmap(os.open(what, os.O_RDWR), 0)
    elif verb == "count":
        memory[0] += 1
        memory.flush()
    elif verb == "db":
        db = sqlite3.connect(what, isolation_level=None)
        db.execute("create table if not exists t (who)")
    elif verb == "row":
        db.execute("insert into t values (?)", (what,))
    else:
        waits += 1
        open(f"at.{waits}", "w").close()
        while not os.path.exists(f"go.{waits}"):
            time.sleep(0.1)
END
# Starts the job, and saves it at its first wait. $! is its pid for MORE.
saved() { user node1 "python3 ../job.py $1 >/dev/null 2>&1 & await '[ -e at.1 ]'; cfs checkpoint \$! \$PWD/saved || exit; ${2:-:}; kill \$!; wait; : >go.1; : >go.2"; } # WORDS [MORE]
go_on=': >go.1; await "[ -e at.2 ]"'
restart() { user node1 "cfs restart $* \$PWD/saved"; }

step "the job's own later changes are undone and kept, also after it has moved, and again by a second restart"
scene=own
user node1 'printf 0 >counter'
saved "open:log map:counter say:a wait say:b count wait say:c" "cfs migrate \$! node2; $go_on"
must_be "what the restart says" "$(restart --node node3 2>&1)" ""
must_be "the files" "$(lines 'log counter')" "a b c 1"
must_be "what is kept" "$(lines 'saved/newer-*/cluster/w/own/log')" b
restart
must_be "the files after a second restart" "$(lines 'log counter')" "a b c 1"

step "the job goes on after another program's lines and rows"
scene=others
saved "open:log db:db say:a row:job wait say:b row:job"
user node2 'echo other >>log; python3 ../job.py db:db row:other'
restart --node node3
must_be "the log" "$(lines log)" "a other b"
must_be "the rows" "$(user node1 'python3 -c "import sqlite3; print(*(r for r, in sqlite3.connect(\"db\").execute(\"select who from t\")))"')" "job other job"

step "only its own lines go, if they came after the other's"
scene='tail'
saved "open:log say:a wait say:b wait" "echo other >>log; $go_on"
restart
must_be "the log" "$(lines log)" "a other b"

step "it stops if its lines lie among the other's, and --force keeps what it replaces"
scene=mixed
saved "open:log say:a wait say:b wait" "$go_on; echo other >>log"
must_fail "/cluster/w/mixed/log: another program has changed this file" restart
must_be "the log" "$(lines log)" "a b other"
restart --force 2>&1 | grep -q "kept in /cluster/w/mixed/saved.newer-" || fail "the restart does not name the copy"
must_be "the log and its copy" "$(lines 'log saved.newer-*/cluster/w/mixed/log')" "a b a b other"

step "it stops if its lock would have kept the other out, or if its file has been replaced"
scene=locked
saved "open:log lock say:a wait say:b"
user node2 'flock log sh -c "echo other >>log"'
must_fail "another program has changed this file" restart
scene=replaced
saved "open:log say:a wait say:b"
user node2 'cp log log.1; rm log; echo other >log'
must_fail "another program has changed this file" restart
must_be "the logs" "$(lines 'log.1 log')" "a other"

step "it follows a file that another program has renamed"
scene=rotated
saved "open:log say:a wait say:b"
user node2 'mv log log.1; echo other >log'
restart
must_be "the logs" "$(lines log.1), $(lines log)" "a b, other"
scene=archived
saved "open:log say:a wait say:b"
user node1 'mkdir ../archive; mv log ../archive/old'
restart --node node3
must_be "the log" "$(lines ../archive/old)" "a b"
user node1 '[ ! -e log ]' || fail "the restart has made the old name"

step "it makes the old name again if the job itself has renamed the file, even if that was then moved on"
for how in rename relink; do
	scene=$how
	saved "open:part say:a wait say:b $how:result wait" "$go_on"
	user node2 'mv result first'
	restart
	must_be "the results" "$(lines first), $(lines result)" "a b, a b"
done

step "it leaves a renamed file alone that the job has written since"
scene=aside
saved "open:log say:a wait say:b wait say:c" "$go_on"
user node2 'mv log first'
must_fail "/cluster/w/aside/log: this file was renamed" restart
restart --force
must_be "the logs" "$(lines first), $(lines log)" "a b, a b c"

step "it stops at a local file that was renamed"
scene=local-renamed
saved "open:/tmp/log say:a wait say:b"
user node1 'mv /tmp/log /tmp/log.1'
must_fail "/tmp/log: this file was renamed" restart
user node1 'mv /tmp/log.1 /tmp/log'
restart
must_be "the log" "$(lines /tmp/log)" "a b"

step "it does not bring back a closed local file that was renamed after the job had ended"
scene=local-closed
user node1 'mkdir /tmp/closed'
saved "open:/tmp/closed/old say:a open:/tmp/closed/new wait say:b exists:/tmp/closed/old"
user node1 'sleep 0.5; mv /tmp/closed/old /tmp/closed/taken'
restart
must_be "the files" "$(lines /tmp/closed/taken), $(lines /tmp/closed/new)" "a, b False"

step "it stops if the job would repeat an append to a closed file"
scene=repeats
saved "open:results say:a open:log wait open:results say:b open:log wait" "$go_on"
must_fail "/cluster/w/repeats/results: the process has appended to this file" restart
user node1 'sed -i /b/d results'
restart --force
must_be "the results" "$(lines results)" "a b"

step "it also stops if that file is local, and another program has written it last"
scene=local-repeats
user node1 'mkdir /tmp/repeats'
saved "open:/tmp/repeats/results say:a open:/tmp/repeats/log wait open:/tmp/repeats/results say:b wait" "$go_on"
user node1 'sleep 0.5; echo other >>/tmp/repeats/results'
must_fail "/tmp/repeats/results: this file has changed since the checkpoint" restart
must_be "the results" "$(lines /tmp/repeats/results)" "a b other"

step "it undoes the job's stores into a mapping on tmpfs, and stops at another program's"
scene=tmpfs-own
user node1 'printf 00 | tee /dev/shm/own >/dev/shm/both'
saved "map:/dev/shm/own wait count wait" "$go_on"
restart
must_be "the file" "$(lines /dev/shm/own)" 10
scene=tmpfs-both
saved "map:/dev/shm/both wait count wait" "$go_on"
user node1 'sleep 0.5; python3 ../job.py map:/dev/shm/both count'
must_fail "/dev/shm/both: this file has changed since the checkpoint" restart
must_be "the file" "$(lines /dev/shm/both)" 20

step "a checkpoint that succeeds while another program renames a file can be restarted"
scene=racing
user node1 'python3 ../job.py open:log.0 say:a wait >/dev/null 2>&1 & job=$!; await "[ -e at.1 ]"
	for ((i = 0; i < 12; i++)); do
		{ sleep "0.$(printf %03d $((i * i * 2)))"; mv log.$i log.$((i + 1)); } &
		cfs checkpoint $job $PWD/saved.$i 2>said || { grep "try again" said && [ ! -e saved.$i ]; } || { cat said; exit 1; }
		wait $!
	done
	kill $job; wait; : >go.1
	for saved in saved.*; do cfs restart $PWD/$saved || exit; done'
must_be "the log" "$(lines 'log.*')" a

# Runs SCRIPT under --resume, and kills it after a checkpoint and the steps that follow go.1.
crashed() # SCRIPT [MEANWHILE]
{
	user node1 "cat >job <<'JOB'
wait_for() { : >at.\$1; until [ -e go.\$1 ]; do sleep .2; done; }
$1
JOB
		cfs run --resume=\$PWD/saved --every 1h sh job </dev/null & await '[ -e at.1 ]'; kill \$!; wait
		: >go.1; cfs run --resume=\$PWD/saved --every 1h sh job </dev/null & await '[ -e at.2 ]'; ${2:-:}; sleep 1; kill -KILL \$!; wait; : >go.2" 2>/dev/null
}
resume() { user node2 "cfs run --resume=\$PWD/saved $* sh job </dev/null"; }

step "after a crash, a job repeats no append to a closed file, and misses none that a new file has marked as done"
scene=closed
user node1 'echo old >older'
crashed 'echo a >>results; echo 0 >count; wait_for 1
	[ -e done ] || { echo b >>results; echo b >>older; echo b >>newer; : >done; }
	n=$(cat count); echo $((n + 1)) >count; wait_for 2; echo c >>results'
must_be "what the job says" "$(resume 2>&1)" ""
must_be "the files" "$(lines 'results older newer count')" "a b c old b b 1"

step "it stops if it cannot undo them"
scene=shared
crashed 'echo a >>results; wait_for 1; echo b >>results; wait_for 2'
user node3 'echo other >>results'
must_fail "it would repeat what it has appended to /cluster/w/shared/results" resume
must_be "the results" "$(lines results)" "a b other"
user node3 'sed -i /b/d results'
resume --with-changes
must_be "the results" "$(lines results)" "a other b"

step "it also stops if the crash has come before CFS had listed the file"
scene=unlisted
crashed 'echo a >>results; wait_for 1; echo b >>results; wait_for 2'
user node3 'echo other >>results; truncate --size 0 saved/*/later'
must_fail "it would repeat what it has appended to /cluster/w/unlisted/results" resume

step "after a crash, a job follows a rotated log and repeats no line"
scene=crash-rotated
crashed 'exec 3>>log; echo a >&3; wait_for 1; echo b >&3; wait_for 2; echo c >&3'
user node3 'mv log log.1; : >log'
resume
must_be "the logs" "$(lines log.1), $(lines log)" "a b c, "

step "it repeats its own rename of a local file, and stops at that of another program"
scene=crash-renamed
crashed 'exec 3>>/tmp/part; echo a >&3; wait_for 1; echo b >&3; mv /tmp/part /tmp/whole; wait_for 2'
user node1 'cfs run --resume=$PWD/saved sh job </dev/null'
must_be "the result" "$(lines /tmp/whole)" "a b"
scene=crash-moved
crashed 'exec 3>>/tmp/out; echo a >&3; wait_for 1; wait_for 2; echo b >&3'
must_fail "/tmp/out: it was renamed" user node1 'mv /tmp/out /tmp/out.1; cfs run --resume=$PWD/saved sh job </dev/null'
must_be "the file" "$(lines '/tmp/out*')" a

step "after a crash it keeps a local file that it replaces, because another program may have written it"
scene=local
crashed 'echo a >>/tmp/results; wait_for 1; wait_for 2' 'echo other >>/tmp/results'
said=$(user node1 'cfs run --resume=$PWD/saved sh job </dev/null' 2>&1)
[[ $said == *"has undone later changes to /tmp/results"* ]] || fail "the restart says: $said"
must_be "the copy" "$(lines "${said##* from }/tmp/results")" "a other"

step "it stops if it has seen that other program"
scene=local-shared
crashed 'echo a >>/tmp/shared; wait_for 1; echo b >>/tmp/shared; wait_for 2' 'sleep 1; echo other >>/tmp/shared'
must_fail "the job is stopped, because /tmp/shared has changed" user node1 'cfs run --resume=$PWD/saved sh job </dev/null'
must_be "the file" "$(lines /tmp/shared)" "a b other"
