#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A restart that is killed at any step of putting a file back loses nothing, and can be repeated.
# vm-restart.sh does the same for a disk. A restart also leaves alone what it need not put back.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/addresses.sh"
exec </dev/null

user() { on "${2:-node1}" setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/w bash -ec "$1"; } # SCRIPT [NODE]
await_daemon() { eventually 30 "${1:-node1} runs jobs" user 'cfs run true' "${1:-node1}"; } # [NODE]
# Saves a shell between its two scripts, after another program has run OTHER.
save() # BEFORE AFTER OTHER OPTIONS
{
	user "rm -rf saved ready; mkfifo ready
		sh -ec '$1; echo >ready; until [ -e saved/signature -a ! -e ready ]; do sleep 1; done; $2' >/dev/null 2>&1 &
		read <ready; $3; cfs checkpoint $4 \$! saved; kill \$!; wait; rm ready"
}

lab up 2
on node1 install -d -o 1234 /cluster/w

step "a restart is killed at four steps for a file of --files, and at four for an open file"
save 'mkdir d; echo saved >d/closed; exec 3>open; echo saved >&3' 'cat d/closed >&3' : '--files d'
states=('newer, newer,' 'newer, newer, newer' ', newer, newer' 'saved, newer, newer' 'saved, newer, newer'
	'saved, newer, newer' 'saved, , newer' 'saved, saved, newer')
for nr in {1..8}; do
	user 'rm -rf d/.newer* saved.newer*; echo newer | tee open >d/closed'
	arm node1 "restart_file:kill:$nr"
	await_daemon
	! user 'cfs restart --force saved' || fail "step $nr has not killed the restart"
	must_be "the closed file, the open file and the copy after step $nr" \
		"$(user 'echo $(<d/closed), $(<open), $(cat d/.newer*/closed)')" "${states[nr - 1]}"
	await_daemon
	user 'cfs restart --force saved'
	must_be "the result and the first copy" "$(user 'cat open d/.newer*/closed | sed -n 1,3p | xargs')" "saved saved newer"
	must_be "the copies of the open file" "$(user 'sort -u saved.newer*/cluster/w/open')" newer
done

step "a file with the saved contents only gets its attributes back"
attributes=$(user 'rm -r d/.newer*; stat -c "%a %y" d/closed')
for change in : 'chmod 0 d/closed' 'cp d/closed new; mv new d/closed'; do
	must_be "the messages and files after '$change'" "$(user "$change; cfs restart saved 2>&1; ls -A d")" closed
	must_be "the attributes" "$(user 'stat -c "%a %y" d/closed')" "$attributes"
done

step "cfs run --resume is killed at each step of cutting the job's line off an open and a closed file"
job="cfs run --resume=run sh -c 'exec 3>>log; echo runs; until [ -e more ]; do sleep 0.2; done; echo own >&3; echo own >>shut
	until [ -e go ]; do sleep 0.2; done; echo last >&3' >out"
for victim in command:1 command:2 daemon:1 daemon:2; do
	fault=restart_file:kill:${victim#*:}
	user "rm -rf run more go out; echo other | tee log >shut; $job & until [ -s out ]; do sleep 0.1; done; kill \$!; wait
		touch more; $job & until grep -q own shut; do sleep 0.1; done; sleep 1; kill -KILL \$!; wait; touch go"
	if [[ $victim == daemon:* ]]; then
		arm node1 "$fault"
		await_daemon
		fault=
	fi
	! user "CFS_FAULT=$fault $job" || fail "$victim has not killed the restart"
	await_daemon
	user "$job"
	must_be "the files after $victim" "$(user 'cat log shut | xargs')" "other own last other own"
done

step "a restart brings back no removed file of another program, and loses none of its own"
save 'mkdir /tmp/parts; for f in parts/1 changed input result; do echo 1 >/tmp/$f; done; exec 3>/tmp/held' \
	'sort /tmp/input >/tmp/parts/2; echo 2 >>/tmp/changed' 'mkdir /tmp/lock; echo other >/tmp/other' ''
user 'cd /tmp; rm -r parts changed input result held lock other'
for node in node1 node2; do
	said=$(user 'cfs restart saved 2>&1' $node)
	must_be "/tmp of $node" "$(user 'cd /tmp; echo * parts/*' $node)" "changed held input parts parts/1 parts/2"
	[[ $said == *"brought back /tmp/lock and other files, which the process has not used"* && $said =~ /var/tmp/cfs-kept-[[:alnum:]]+ ]] || fail "it said: $said"
	kept=${BASH_REMATCH[0]}
	must_be "the kept files" "$(user "cd $kept/tmp; echo * \$(<result); rm -r $kept" $node)" "lock other result 1"
done

step "a restart that fails leaves no such file either"
user 'cd /tmp; rm -r parts changed input held' node2
arm node2 move_target_restored:fail=5
await_daemon node2
! said=$(user 'cfs restart saved 2>&1' node2) || fail "the restart has not failed"
[[ $said == *"brought back /tmp/"* && $said =~ /var/tmp/cfs-kept-[[:alnum:]]+ ]] || fail "it said: $said"
user "rm -r /tmp/held ${BASH_REMATCH[0]}" node2
user '[ ! -e /tmp/lock -a ! -e /tmp/other ]' node2 || fail "the failed restart has left them"

step "a checkpoint that fails leaves no directory in the way of the next one"
arm node1 move_source_frozen:fail=5
await_daemon
user 'sleep 1000 >/dev/null 2>&1 & trap "kill $!" EXIT; sleep 0.5
	for try in fails works; do
		echo $PWD/again >/cluster/proc/$!/checkpoint && result=works || result=fails
		[ $result = $try ]
	done'

step "a later checkpoint remembers which files the process has read"
save 'echo 1 | tee /tmp/read >/tmp/unread' 'cat /tmp/read; : >has-read; until [ -e end ]; do sleep 1; done' : ''
user 'rm /tmp/read /tmp/unread; cfs restart saved >/dev/null 2>&1 &
	until [ -e has-read ]; do sleep 0.1; done
	cfs checkpoint $(pgrep -u 1234 -of "^sh -ec") later; touch end; wait'
user 'cfs restart later' node2
for node in node1 node2; do must_be "/tmp of $node" "$(user 'echo /tmp/*read' $node)" /tmp/read; done
