#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A restarted job works on real local files. The restart resets them only as far as the job itself has changed them.
# shellcheck disable=SC2016  # the scripts run in the nodes
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

ann=(setpriv --reuid 1500 --regid 1500 --clear-groups)
user() { on "${2:-node1}" "${ann[@]}" bash -c "cd /home/ann; await() { timeout 60 sh -c \"until \$1; do sleep .1; done\"; }; $1"; } # SCRIPT [NODE]
lines() { user "cat $1" "${2:-}" | xargs; }
# Saves a script at its first `pause`, runs MORE, and ends the script. No later pause waits.
saved() # NAME SCRIPT [MORE]
{
	name=$1
	user "mkdir $1 /cluster/w/$1; cd $1; w=/cluster/w/$1
		sh -c 'pause() { : >\$0/at.\$1; until [ -e \$0/go.\$1 ]; do sleep .1; done; }; $2' \$w </dev/null >/dev/null 2>&1 &
		await \"[ -e \$w/at.1 ]\"; cfs checkpoint \$! \$w/saved || exit; ${3:-:}; kill \$!; wait; sleep .5; : >\$w/go.1; : >\$w/go.2"
}
go_on=': >$w/go.1; await "[ -e $w/at.2 ]"'
restart() { user "cfs restart $* /cluster/w/$name/saved </dev/null" "${at:-}"; }

lab up 3
for node in node1 node2 node3; do
	on $node sh -c 'mkdir /var/log/home && mount --bind /var/log/home /home && install -d -o 1500 /home/ann /cluster/w'
done

step "the job's own later changes are undone and kept, also by a second restart, and on another node"
saved own 'exec 3>>log 4>state; echo a >&3; echo a >&4; pause 1; /bin/echo b >&3; echo b >&4; pause 2; echo c >&3' "$go_on"
for option in "" "--node node2" ""; do
	must_be "what the restart $option says" "$(restart "$option" 2>&1)" ""
	must_be "the files" "$(lines 'own/log own/state')" "a b c a b"
done
must_be "what is kept" "$(lines '/cluster/w/own/saved/newer-*/home/ann/own/log' | tr ' ' '\n' | sort | xargs)" "b b b c c"
must_be "the files on the node where it ran" "$(user ls node2)" ""
at=node3 restart
must_be "the files on a node that lacked them" "$(lines 'own/log own/state' node3)" "a b c a b"

step "the same for a job that was saved away from home"
saved away 'exec 3>>log; echo a >&3; pause 0; pause 1; echo b >&3; pause 2' "$go_on" &
eventually 30 "it runs" user 'test -e /cluster/w/away/at.0'
user 'cfs migrate $(pgrep -u 1500 -of "^sh -c pause") node2 && : >/cluster/w/away/go.0'
wait $!
name=away
restart
must_be "the log" "$(lines away/log)" "a b"

step "the job goes on after another program's lines"
saved others 'exec 3>>log; echo a >&3; pause 1; echo b >&3'
user 'echo other >>others/log'
restart
must_be "the log" "$(lines others/log)" "a other b"

step "it stops if its lines lie among another's, and --force keeps what it replaces"
for when in while after; do
	saved $when 'exec 3>>log; echo a >&3; pause 1; echo b >&3; pause 2' "$go_on; [ $when = after ] || echo other >>log"
	[[ $when == while ]] || user 'echo other >>after/log'
	must_fail "/home/ann/$when/log: this file has changed" restart
	must_be "the log" "$(lines $when/log)" "a b other"
	restart --force 2>&1 | grep -q "kept in /cluster/w/$when/saved.newer-" || fail "the restart does not name the copy"
	must_be "the log and its copy" "$(lines "$when/log /cluster/w/$when/saved.newer-*/home/ann/$when/log")" "a b a b other"
done

step "so it does if the other program is away from home"
visitors=0
for change in 'echo other >>log' 'printf "a\nb\nother\n" >log'; do
	scene=visitor$((++visitors))
	saved $scene 'exec 3>>log; echo a >&3; pause 1; echo b >&3; pause 2' \
		"$go_on; job=\$!; sh -c 'until [ -e \$0/away ]; do sleep .1; done; $change' \$w </dev/null >/dev/null 2>&1 &
		cfs migrate \$! node2 && : >\$w/away && wait \$!; kill \$job; sleep 9 & :"
	must_fail "/home/ann/$scene/log: this file has changed" restart
	must_be "the log" "$(lines $scene/log)" "a b other"
done

step "a closed file stops it if the job may have changed it, and else stays as it is"
saved closed 'echo a >>results; pause 1; echo b >>results; pause 2' "$go_on"
must_fail "/home/ann/closed/results: this file has changed" restart
restart --force 2>/dev/null
must_be "the results" "$(lines closed/results)" "a b"
saved later 'echo a >>results; pause 1; echo b >>results'
user 'echo other >>later/results'
restart
must_be "the results" "$(lines later/results)" "a other b"

step "it keeps reading a file that has been replaced, and follows one that has grown"
for option in "" "--node node2"; do
	saved reader${option:+2} 'echo old | tee input >grows; exec 3<input 4<grows; pause 1; cat - input <&3 >seen; cat <&4 >>seen'
	user "cd $name; echo new >next; mv next input; echo more >>grows; chmod 600 grows"
	restart "$option"
	must_be "what it has read" "$(lines "$name/seen")" "old new old more"
	must_be "the names" "$(user "ls -A $name" | xargs)" "grows input seen"
done

step "another user's directory of the same name stops it"
saved taken 'mkdir /tmp/taken; exec 3>/tmp/taken/log; pause 1'
on node1 sh -c 'rm -r /tmp/taken; install -d -o 1501 -m 777 /tmp/taken'
must_fail "/tmp/taken: another user" restart
on node1 sh -c 'rmdir /tmp/taken; ln -s /var/tmp /tmp/taken'
must_fail "/tmp/taken: another user" restart

step "others see its changes at once, and it finds its /dev/shm on another node"
start_driven main "${ann[@]}"
does 'db = sqlite3.connect("/tmp/wal.db", isolation_level=None)
db.execute("pragma journal_mode=wal"); db.execute("create table t(x)"); notes = open("/tmp/notes", "w+")'
user "cfs checkpoint $pid /cluster/w/database && kill $pid; sleep .5; setsid -f cfs restart /cluster/w/database </dev/null >/dev/null 2>&1"
does 'db.execute("insert into t values(1)"); print("new", file=notes, flush=True); os.setxattr("/tmp/notes", "user.tag", b"x")'
must_be "the rows" "$(user "python3 -c \"import sqlite3; print(*sqlite3.connect('/tmp/wal.db').execute('select * from t'))\"")" "(1,)"
at_home 'cat /tmp/notes; getfattr --absolute-names --only-values -n user.tag /tmp/notes' $'new\nx'
tell 'os._exit(0)'
start_driven shared "${ann[@]}"
does 'f = open("/dev/shm/own", "w+b"); f.truncate(1); memory = mmap.mmap(f.fileno(), 1); memory[0] = 49'
user "cfs checkpoint $pid /cluster/w/shared"
does 'memory[0] += 1'
n=1
user "kill $pid; sleep .5; rm /cluster/driven/shared.2*; setsid -f cfs restart --node node2 /cluster/w/shared </dev/null >/dev/null 2>&1"
gives $'memory[0] += 2\nmemory[:]' "b'3'"
tell 'os._exit(0)'
is_home() { [[ $(lines /dev/shm/own) == 3 ]]; }
eventually 30 "the file comes home" is_home

step "what it has synced survives a crash, and the restart after that undoes it"
saved crash 'exec 3>>log; echo a >&3; pause 1; echo b >&3; sync log; pause 3'
restart &
eventually 30 "it has written" user 'test -e /cluster/w/crash/at.3'
lab crash node1
wait $! || true
on node1 sh -c 'mount -t tmpfs -o mode=755 rebooted /run && mkdir /run/cfs /run/lock'
lab start node1
must_be "the log after the crash" "$(lines crash/log)" "a b"
user ': >/cluster/w/crash/go.3'
restart
must_be "the log" "$(lines crash/log)" "a b"
