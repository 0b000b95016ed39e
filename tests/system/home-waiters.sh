#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The children of a moved job have no stubs. A move is refused or warns if a process that stays may
# look for them, and a drain moves such processes first.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program cc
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
has_results() { [[ $(on node2 sort /cluster/w/results | xargs) == "$1" ]]; }

lab up 3
on node1 cfs balance off
on node1 sh -c 'install -d -m 777 /cluster/w; install -m 666 /dev/null /cluster/w/results
	until [ "$(sh -c "echo \$\$")" -gt 300 ]; do :; done'
script job 'sh simulate; :'
script simulate 'until [ -e end ]; do sleep 0.2; done'
script by-name 'while pgrep -fx "sh simulate" >/dev/null; do sleep 0.2; done; echo name $(ls end)'
script by-pid 'while kill -0 $1 2>/dev/null; do sleep 0.2; done; echo pid $(ls end)'
script by-file 'sleep 1000; kill $(cat child.pid)'
start_job
WARNING="*its children will seem to have ended to processes that stay and look for others"

step "a process that waits for the job's first process, or for its own child, is no obstacle"
other=$(start 1500 sh by-pid "$job")
own=$(start 1500 sh -c 'sleep 1000 & p=$!; wait; kill $p')
says "$HAS_CHILDREN" --dry-run "$job" node2
stop "$other"
stop "$own"

step "one with a child's pid in its arguments prevents the move, unless it is another user's"
other=$(start 1500 tail --pid="$child" -f /dev/null)
for flag in --dry-run --; do
	must_fail "process $other stays and has the job's child $child" on node1 cfs migrate "$flag" "$job" node2
done
stop "$other"
other=$(start 1501 tail --pid="$child" -f /dev/null)
says "$WARNING ($other)*" --dry-run "$job" node2
stop "$other"

step "a move names those that may look for a child"
script literal "sleep 1000; kill $child"
for name in literal by-name by-file; do
	other=$(start 1500 sh "$name")
	says "$WARNING (*$other*)*" --dry-run "$job" node2
	[[ $name == by-file ]] || stop "$other"
done
says "$WARNING ($other)*" "$job" node2
stop "$other"
on node1 kill "$job"
on node2 sh -c 'touch /cluster/w/end; while pgrep -x cfs-job >/dev/null; do sleep 0.1; done; rm /cluster/w/end'

step "a waiter may start later, so a move says what it would miss and how to find that"
start_job
for flag in --dry-run --; do says "$HAS_CHILDREN" "$flag" "$job" node2; done
on node1 globalview pgrep -fx "sh simulate" >/dev/null || fail "globalview does not find the child"
says "" "$job" node3
on node3 sh -c 'touch /cluster/w/end; while pgrep -x cfs-job >/dev/null; do sleep 0.1; done; rm /cluster/w/end'

step "so does that of a process whose first child comes after the move"
script late 'until [ -e go ]; do :; done; sh simulate; :'
job=$(start 1500 sh late)
must_be "its children" "$(on node1 pgrep -cP "$job")" 0
says "$HAS_CHILDREN" --dry-run "$job" node2
stop "$job"
compile() { on node1 sh -c 'cd /cluster/w; echo "$0" | cc -include stdlib.h -include unistd.h -x c - "$@"' "$@"; } # TEXT OPTION...
compile 'void run(void) { system("sh simulate"); }' -shared -fPIC -o librun.so
compile 'void run(void); int main(void) { while (access("go", F_OK)) usleep(50000); run(); }' \
	-o by-library -L. -lrun -Wl,-rpath,/cluster/w
job=$(start 1500 ./by-library)
for flag in --dry-run --; do says "$HAS_CHILDREN" "$flag" "$job" node2; done
on node2 touch /cluster/w/go
eventually 10 "globalview finds the child" on node1 globalview pgrep -fx "sh simulate" >/dev/null

step "and again when it leaves home a second time"
says "" "$job" home
says "$HAS_CHILDREN" "$job" node2
on node2 sh -c 'touch /cluster/w/end; while pgrep -x cfs-job >/dev/null; do sleep 0.1; done; rm /cluster/w/end'

step "any way to start a program counts, and a program that has none moves without a word"
for call in 'fork()' 'execlp("make", "make", NULL)' 'syscall(0)' 'getpid()'; do
	compile "int main(void) { pause(); return $call; }" -o program
	job=$(start 1500 ./program)
	[[ $call == 'getpid()' ]] && expected= || expected=$HAS_CHILDREN
	says "$expected" --dry-run "$job" node2
	stop "$job"
done

step "a drain moves the waiters first, and says what pgrep will miss"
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
[[ $said == *"none after a reboot"*"use globalview pgrep"* ]] || fail "the drain said: $said"
must_be "the jobs that have moved" "$(grep -c ' has moved to ' <<<"$said")" 5
on node2 grep -q '^pids node1 ' "/cluster/proc/$((1 << 22 | by_name))/depends" || fail "it does not depend on home's pids"
sleep 2
has_results "" || fail "a waiter has gone on: $(on node2 cat /cluster/w/results)"
on node2 touch /cluster/w/end
eventually 10 "all go on when the children have ended" has_results "literal end name end pid end"
