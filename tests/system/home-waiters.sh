#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Each process that moves stays findable and signallable at home until it ends. So those who wait
# for the child of a moved job, in whatever way, go on waiting.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program pgrep
requires_program pidwait
requires_program python3
trap lab_cleanup EXIT
export PATH=/usr/bin:$PATH

start() # UID COMMAND...: prints its pid
{
	on node1 sh -c 'cd /cluster/w; setsid setpriv --reuid $0 --regid $0 --clear-groups "$@" \
		</dev/null >>results 2>&1 & echo $!' "$@"
	sleep 0.3
}
script() { on node1 sh -c 'echo "$2" >"/cluster/w/$1"' sh "$@"; } # NAME TEXT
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

step "waiters by name, by pid, by /proc and by pidfd wait through several moves, until the child ends"
script by-proc 'while grep -qs simulate /proc/$1/cmdline; do sleep 0.2; done; echo proc $(ls end)'
script by-pidfd 'pidwait --pidfile=child.pid; echo pidfd $(ls end)'
script child.pid "$child"
start 1500 sh by-name >/dev/null
start 1500 sh by-pid "$child" >/dev/null
start 1501 sh by-proc "$child" >/dev/null
start 1500 sh by-pidfd >/dev/null
for node in node2 node1 node3; do
	says "" "$job" "$node"
	sleep 1
	has_results "" || fail "a waiter has gone on: $(on node2 cat /cluster/w/results)"
done
must_be "the child's parent" "$(on node1 ps -o ppid= -p "$child" | xargs)" "$job"
must_be "its lines in ps" "$(on node2 globalview ps -eo pid | grep -c "^ *$((1 << 22 | child))$")" 1
on node2 touch /cluster/w/end
eventually 10 "all go on when the child has ended" has_results "name end pid end pidfd end proc end"
end_job node3
on node1 sh -c ': >/cluster/w/results'

step "signals reach a child once, and only that child"
script signals.py 'import ctypes, os, signal, sys, threading, time
def child(name):
    ctypes.CDLL(None).prctl(1, signal.SIGKILL) # PR_SET_PDEATHSIG
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGRTMIN, signal.SIGUSR1])
    if name == "leader": os.setsid()
    print(os.getpid(), file=open(name + ".pid", "w"), flush=True)
    while signal.sigwait([signal.SIGRTMIN]):
        print(name, flush=True)
def parent(name):
    pid = os.fork() or child(name)
    print(f"{name}:{os.waitpid(pid, 0)[1]}", flush=True)
signal.signal(signal.SIGRTMIN, signal.SIG_IGN)
for name in "member", "leader":
    threading.Thread(target=parent, args=[name]).start()
time.sleep(1000)'
job=$(start 1502 python3 signals.py)
eventually 10 "its children run" on node1 test -s /cluster/w/member.pid -a -s /cluster/w/leader.pid
member=$(on node1 cat /cluster/w/member.pid) leader=$(on node1 cat /cluster/w/leader.pid)
brings() # RESULTS COMMAND
{
	on node1 bash -c ": >/cluster/w/results; $2"
	eventually 10 "$2 brings $1" has_results "$1"
	sleep 1
	has_results "$1" || fail "$2 has brought: $(on node2 cat /cluster/w/results)"
}
state_is() { [[ $(on node1 globalview ps -o s= -p $((1 << 22 | member))) == "$1" ]]; }
says "" "$job" node2
brings "member" "kill -RTMIN $member"
brings "member" "kill -RTMIN -- -$job"
brings "leader" "kill -RTMIN -- -$leader"
brings "leader member" "pkill -RTMIN -u 1502"
on node1 kill -STOP "$member"
eventually 10 "it stops" state_is T
on node1 kill -CONT "$member"
eventually 10 "it continues" state_is S
says "" "$job" node3
brings "member:15" "setpriv --reuid 1502 kill $member"
eventually 10 "its stub ends" on node1 test ! -e "/proc/$member/exe"
brings "leader:9" "kill -KILL $leader"
on node1 sh -c "kill $job; : >/cluster/w/results"

step "a child outlives the first process"
job=$(start 1500 sh -c 'sh simulate & wait')
eventually 10 "its child runs" on node1 pgrep -P "$job" >/dev/null
child=$(on node1 pgrep -P "$job")
says "" "$job" node2
on node1 kill -KILL "$job"
sleep 2
on node1 test -e "/proc/$child/exe" || fail "the child seems to have ended"
end_job node2
eventually 10 "its stub ends" on node1 test ! -e "/proc/$child/exe"

step "waiters that a drain moves too go on waiting"
script older 'until pgrep -fx "sh simulate" >/dev/null; do sleep 0.2; done; . ./by-name'
start 1500 sh older >/dev/null
start_job
by_name=$(start 1500 sh by-name)
script literal "while kill -0 $child 2>/dev/null; do sleep 0.2; done; echo literal \$(ls end)"
start 1500 sh literal >/dev/null
start_job
start 1500 sh by-pid "$child" >/dev/null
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
