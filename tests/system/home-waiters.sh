#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The children of a moved job have no stubs. A move is refused or warns if a process that stays has
# one in its arguments, and a drain moves waiters first.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program pgrep
trap lab_cleanup EXIT

start() # UID COMMAND...: prints its pid
{
	on node1 sh -c 'cd /cluster/w; setsid setpriv --reuid $0 --regid $0 --clear-groups "$@" \
		</dev/null >>results 2>&1 & echo $!' "$@"
	sleep 0.3
}
script() { on node1 sh -c 'echo "$2" >"/cluster/w/$1"' sh "$@"; } # NAME TEXT
stop() { on node1 sh -c 'kill -- -$0; while kill -0 -- -$0 2>/dev/null; do sleep 0.1; done' "$1"; }
says() # PATTERN ARGUMENT...
{
	local said
	said=$(on node1 cfs migrate "${@:2}" 2>&1 >/dev/null) || fail "$said"
	# shellcheck disable=SC2053
	[[ $said == $1 ]] || fail "cfs migrate ${*:2} said: $said; expected: $1"
}
start_job()
{
	job=$(start 1500 sh job)
	eventually 10 "its child runs" on node1 pgrep -P "$job" >/dev/null
	child=$(on node1 pgrep -P "$job")
}
end_job() { on "$1" sh -c 'touch /cluster/w/end; while pgrep -x cfs-job >/dev/null; do sleep 0.1; done; rm /cluster/w/end'; } # NODE
has_results() { [[ $(on node2 sort /cluster/w/results | xargs) == "$1" ]]; }

lab up 3
on node1 cfs balance off
on node1 sh -c 'install -d -m 777 /cluster/w; install -m 666 /dev/null /cluster/w/results
	until [ "$(sh -c "echo \$\$")" -gt 300 ]; do :; done'
script job 'sh simulate; :'
script simulate 'until [ -e end ]; do sleep 0.2; done'
script by-name 'while pgrep -fx "sh simulate" >/dev/null; do sleep 0.2; done; echo name $(ls end)'
script by-pid 'while kill -0 $1 2>/dev/null; do sleep 0.2; done; echo pid $(ls end)'
start_job

step "a process that waits for the job's first process, or for its own child, is no obstacle"
other=$(start 1500 sh by-pid "$job")
own=$(start 1500 sh -c 'sleep 1000 & p=$!; wait; kill $p')
says "" "$job" node2
stop "$other"
stop "$own"
on node1 globalview pgrep -fx "sh simulate" >/dev/null || fail "globalview does not find the child"
end_job node2

step "one with a child's pid in its arguments prevents the move, whatever its program is"
start_job
script indirect '. ./by-pid'
for waiter in "tail --pid=$child -f /dev/null" "sh by-pid $child" "sh indirect $child"; do
	# shellcheck disable=SC2086 # a command with its arguments
	other=$(start 1500 $waiter)
	for flag in --dry-run --; do
		must_fail "process $other stays and has the job's child $child" on node1 cfs migrate "$flag" "$job" node2
	done
	stop "$other"
done

step "another user's process only brings a warning, and stops waiting too early"
other=$(start 1501 sh -c 'while grep -qs simulate /proc/$0/cmdline; do sleep 0.2; done; : >early' "$child")
on node1 test ! -e /cluster/w/early || fail "the waiter does not wait"
says "*another user's process $other can no longer follow its child $child:*" "$job" node2
eventually 10 "the waiter goes on" on node1 test -e /cluster/w/early
on node2 pgrep -fx "sh simulate" >/dev/null || fail "the child has ended"
end_job node2

step "a drain moves the waiters first"
script older 'until pgrep -fx "sh simulate" >/dev/null; do sleep 0.2; done; . ./by-name'
start 1500 sh older >/dev/null
start_job
by_name=$(start 1500 sh by-name)
script literal "while kill -0 $child 2>/dev/null; do sleep 0.2; done; echo literal \$(ls end)"
start 1500 sh literal >/dev/null
start_job # which is refused at first
other=$(start 1500 flock --no-fork /var tail --pid="$child" -f /dev/null) # which cannot move
start 1500 sh by-pid "$child" >/dev/null
must_fail "has the job's child $child" on node1 cfs drain --detached --dry-run node1
stop "$other"
said=$(on node1 cfs drain --detached --dry-run node1) || fail "the dry run said: $said"
[[ $said != *"cannot move"* ]] || fail "the dry run said: $said"
said=$(on node1 cfs drain --detached node1)
[[ $said != *warning* ]] || fail "the drain said: $said"
must_be "the jobs that have moved" "$(grep -c ' has moved to ' <<<"$said")" 6
on node2 grep -q '^pids node1 ' "/cluster/proc/$((1 << 22 | by_name))/depends" || fail "it does not depend on home's pids"
sleep 2
has_results "" || fail "a waiter has gone on: $(on node2 cat /cluster/w/results)"
on node2 touch /cluster/w/end
eventually 10 "all go on when the children have ended" has_results "literal end name end name end pid end"
