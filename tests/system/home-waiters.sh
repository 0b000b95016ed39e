#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The children of a moved job have no stubs. A move is refused or warns if a process that stays
# refers to one, and a drain moves waiters first.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program pgrep
requires_program pidwait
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

step "a sleep whose length equals a child's pid is no obstacle"
start_job
other=$(start 1500 sleep "$child")
own=$(start 1500 sh -c "sleep $child; :")
eventually 10 "both sleep" on node1 sh -c '[ "$(pgrep -c -r S -fx "sleep $0")" = 2 ]' "$child"
says "" "$job" node2
stop "$other"
stop "$own"
end_job node2

step "one with a child's pid in its arguments prevents the move, whatever its program is"
start_job
script watchdog 'cd /; sleep 1h; kill $1'
script indirect '. ./by-pid'
for waiter in "tail --pid=$child -f /dev/null" "sh by-pid $child" "sh indirect $child" "sh watchdog $child"; do
	# shellcheck disable=SC2086 # a command with its arguments
	other=$(start 1500 $waiter)
	for flag in --dry-run --; do
		must_fail "process $other stays and has the job's child $child" on node1 cfs migrate "$flag" "$job" node2
	done
	stop "$other"
done

# The process $other must get a warning, and end although the child still runs.
stops_too_early()
{
	on node1 kill -0 "$other" || fail "the waiter does not wait"
	says "*process $other stays and can no longer follow its child $child:*" "$job" node2
	eventually 10 "the waiter ends" on node1 test ! -e "/proc/$other/exe"
	on node2 pgrep -fx "sh simulate" >/dev/null || fail "the child has ended"
	end_job node2
}

step "another user's process only brings a warning, and stops waiting too early"
script by-proc 'while grep -qs simulate /proc/$1/cmdline; do sleep 0.2; done'
other=$(start 1501 sh by-proc "$child")
stops_too_early

step "so does one that has found the child by its name or its pid file, and holds a pidfd"
for option in '--full=^sh simulate' --pidfile=child.pid; do
	start_job
	script child.pid "$child"
	other=$(start 1500 pidwait "${option%=*}" "${option#*=}")
	eventually 10 "it waits" on node1 sh -c 'grep -qsx "Pid:.$1" /proc/$0/fdinfo/*' "$other" "$child"
	stops_too_early
done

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
must_fail "has the job's child $child" on node1 cfs node drain --detached --dry-run node1
stop "$other"
said=$(on node1 cfs node drain --detached --dry-run node1) || fail "the dry run said: $said"
[[ $said != *"cannot move"* ]] || fail "the dry run said: $said"
said=$(on node1 cfs node drain --detached node1)
[[ $said != *warning* ]] || fail "the drain said: $said"
must_be "the jobs that have moved" "$(grep -c ' has moved to ' <<<"$said")" 6
on node2 grep -q '^pids node1 ' "/cluster/proc/$((1 << 22 | by_name))/depends" || fail "it does not depend on home's pids"
sleep 2
has_results "" || fail "a waiter has gone on: $(on node2 cat /cluster/w/results)"
on node2 touch /cluster/w/end
eventually 10 "all go on when the children have ended" has_results "literal end name end name end pid end"

step "also a waiter with an older child, if it waits for a process that computes"
on node1 sh -c 'cd /cluster/w; : >results; mkdir -m 777 busy'
script by-file 'until [ -s busy/pid ]; do sleep 0.2; done
	while kill -0 $(cat busy/pid) 2>/dev/null; do sleep 0.2; done; echo file $(ls busy/end)'
script compute 'echo $$ >busy/pid
	while read -r line </proc/$$/stat; set -- $line; [ $((${14} + ${15})) -lt 200 ]; do :; done
	: >busy/warm; until [ -e busy/end ]; do sleep 0.2; done'
other=$(start 1500 sh -c 'sh by-file; :')
eventually 10 "its child runs" on node1 pgrep -P "$other" >/dev/null
start 1500 sh -c 'sh compute; :' >/dev/null
eventually 100 "the job has computed" on node1 test -e /cluster/w/busy/warm
said=$(on node1 cfs node drain --detached node1)
grep -q "$((1 << 22 | other)) .* has moved to .*(1 of 2)" <<<"$said" || fail "the drain said: $said"
on node2 touch /cluster/w/busy/end
eventually 10 "the waiter goes on when the child has ended" has_results "file busy/end"
