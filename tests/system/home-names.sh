#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved job sees what the processes of its home node are, and finds a new one at once.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program pgrep
requires_program pidof
requires_program python3
trap lab_cleanup EXIT

user=(setpriv --reuid 1500 --regid 1500 --clear-groups)
stranger=(setpriv --reuid 1501 --regid 1501 --clear-groups)

# Starts a command on node1, below a shell that stays and reaps it. Prints its pid.
start()
{
	on node1 sh -c 'cd /cluster/w; rm -f /tmp/pid
		setsid sh -c "\"\$@\" & echo \$! >/tmp/pid; wait" sh "$@" </dev/null >/dev/null 2>>errors &
		until [ -s /tmp/pid ]; do sleep 0.05; done; cat /tmp/pid' sh "$@"
}

# The job runs each question as a script.
start_job()
{
	job=$(start "${user[@]}" sh -c '
		while sleep 0.05; do
			if [ -e question ]; then mv question asked; sh asked >reply; mv reply answer; fi
		done')
	at=node1
}

put() { on "$at" sh -c 'cd /cluster/w; rm -f answer; printf "%s\n" "$1" >next; mv next question' sh "$1"; }
answer() { on "$at" timeout 120 sh -c 'cd /cluster/w; until [ -e answer ]; do sleep 0.05; done; cat answer'; }
gives() { put "$1"; must_be "$1" "$(answer)" "$2"; }
answers() { put "$1"; [[ $(answer) == "$2" ]]; }
is_as_at_home() { gives "$1" "$(on node1 "${user[@]}" sh -c "$1")"; }
move() { on node1 cfs migrate "$job" "$1" >/dev/null; at=$1; }
errors() { on node1 cat /cluster/w/errors; }
has_warned() { [[ $(errors) == *"$1"* ]]; }
has_ended() { ! on node1 test -d "/proc/$1"; }
runs() { [[ $(on node1 cat "/proc/$1/comm") == "$2" ]]; }

lab up 3
on node1 sh -c 'install -d -m 777 /cluster/w /tmp/w; install -m 666 /dev/null /cluster/w/errors
	install /bin/sleep /cluster/w/worker'

step "the job sees names, arguments and owners from the first moment, wherever it goes"
own=$(start "${user[@]}" /cluster/w/worker 1000)
other=$(start "${stranger[@]}" /cluster/w/worker 1001)
eventually 5 "both run" runs "$other" worker
start_job
parent=$(on node1 ps -o ppid= -p "$job" | tr -d ' ')
for node in node2 node3 node1 node2; do
	move "$node"
	is_as_at_home "ps -o pid=,ppid=,uid=,comm=,args= -p $own,$other,$parent
		cat /proc/$own/comm; stat -c %u:%g /proc/$other
		readlink /proc/$own/exe /proc/$other/exe; pgrep -u 1501 -x worker; pidof worker"
done
if command -v start-stop-daemon >/dev/null; then
	on node1 sh -c "echo $own >/cluster/w/own.pid"
	gives "$(command -v start-stop-daemon) -T -p own.pid -n worker -u 1500 -x /cluster/w/worker; echo \$?" 0
else
	skip_scene "a check of a pid file" "needs the program start-stop-daemon"
fi

step "the job's node does not see those names, and the job cannot change them"
must_be "workers on node2" "$(on node2 pgrep -cx worker || :)" 0
must_be "mounts on node2" "$(on node2 grep -c cfs-pids /proc/mounts || :)" 0
gives "chmod u+w /proc/$own 2>/dev/null || echo refused" refused

step "a sandbox in the job can still mount /proc"
is_as_at_home 'unshare -Urpf --mount-proc true 2>/dev/null; echo $?'

step "a new name shows, also after a restart of the daemon, and a search by name signals"
lab kill node2 cfs-migrated
later=$(start "${user[@]}" sh -c 'until [ -e rename ]; do sleep 0.1; done; exec /cluster/w/worker 1002')
eventually 15 "the job sees the shell" answers "cat /proc/$later/comm 2>/dev/null" sh
on node1 touch /cluster/w/rename
eventually 15 "the job sees the new name" answers "pkill -xf '/cluster/w/worker 1002' && echo found" found
eventually 5 "it ends" has_ended "$later"

step "a signal to a process group reaches its members"
leader=$(start "${user[@]}" setsid sh -c '/cluster/w/worker 1003 & wait')
eventually 5 "the job sees both" answers "pgrep -cg $leader" 2
gives "kill -TERM -$leader && echo sent" sent
eventually 5 "both end" on node1 sh -c "! pgrep -g $leader >/dev/null"

# Starts 8 processes at home. The job looks at each as soon as its pid file in $1 exists.
hand_over() # DIRECTORY CHECK EXPECTED COMMAND...
{
	put "for i in 1 2 3 4 5 6 7 8; do
		touch $1/ready\$i; until [ -s $1/pid\$i ]; do :; done; read -r p <$1/pid\$i; $2
	done 2>&1 | uniq"
	on node1 "${@:4}" bash -c 'cd "$1"; for i in {1..8}; do
		until [ -e ready$i ]; do sleep 0.2; done; sleep 0.5
		sleep 20 </dev/null &>/dev/null & echo $! >pid$i; done' bash "$1"
	must_be "what the job saw of new processes" "$(answer)" "$3"
}

step "a pid that only the job knows is warned of when it goes into a local file"
gives 'echo $$ $(hostname) >/tmp/w/host.lock; echo $$ >/tmp/w/lock.$(hostname); sleep 1' ""
gives "echo $job >/tmp/w/job.pid; echo $own >/tmp/w/own.pid; echo 31999 >/tmp/w/count" ""
must_be "warnings" "$(errors)" ""
put 'echo $$ >/tmp/w/new.pid; until [ -e checked ]; do sleep 0.1; done'
eventually 5 "the warning comes" has_warned "in /tmp/w/new.pid is valid only in this job"
has_ended "$(on node1 cat /tmp/w/new.pid)" || fail "home finds the process of the pid file"
on node1 touch /cluster/w/checked
answer
on node1 kill "$job"
eventually 10 "the job ends" has_ended "$job"

step "a job finds a new process at once, however it learns the pid"
start_job
move node2
eventually 10 "the job has home's next pids" answers '[ $(pgrep -cx cfs-pids) -gt 60 ] && echo yes' yes
hand_over /cluster/w 'kill -0 $p && echo found' found "${user[@]}"

step "at home again, those placeholders do not use up the pids that they wait for"
move node1
used=$(on node1 sh -c 'sleep 1; a=$(cat /proc/sys/kernel/ns_last_pid); sleep 3
	echo $(($(cat /proc/sys/kernel/ns_last_pid) - a))')
((used < 400)) || fail "node1 has used $used pids in 3 s"
on node1 kill "$job"

step "globalview shows the same helpers, however many processes run at home"
crowd() { on node1 "${@:2}" sh -c 'for i in $(seq $0); do setsid sleep 1h & done </dev/null >/dev/null 2>&1' "$1"; } # COUNT COMMAND...
has_placeholders() { (($(on node2 pgrep -cx cfs-pids) > $1)); }
shows_only_keeper() { [[ $(on "$1" globalview ps -eo comm= | grep -cx cfs-pids) == 1 ]]; }
eventually 10 "the last job has ended" on node1 sh -c '! pgrep -x cfs-pids >/dev/null'
on node1 truncate -s 0 /cluster/w/errors
crowd 230 "${user[@]}"
start_job
must_be "the warnings of the move" "$(on node1 cfs migrate "$job" node2 2>&1 >/dev/null)" ""
at=node2
has_placeholders 224 || fail "the user's processes have no placeholders"
shows_only_keeper node1 || fail "globalview shows placeholders at home"
crowd 420 "${stranger[@]}"
eventually 30 "the table is at both limits" has_placeholders 448
shows_only_keeper node2 || fail "globalview shows placeholders on the job's node"

step "a pid in a local file is found at once, even beyond the limits"
hand_over /tmp/w 'stat -c %u /proc/$p' 1501 "${stranger[@]}"
must_be "warnings" "$(errors)" ""

step "also if the placeholder that waited for this pid is about to end"
keeper=$(on node2 pgrep -ox cfs-pids)
put 'until [ -e /tmp/w/late.pid ]; do sleep 0.05; done; read -r p </tmp/w/late.pid; stat -c %u /proc/$p 2>&1'
on node2 kill -STOP "$keeper"
on node1 "${stranger[@]}" sh -c 'cd /tmp/w; sleep 20 </dev/null >/dev/null 2>&1 & echo $! >late
	sleep 1; mv late late.pid; sleep 1'
on node2 kill -CONT "$keeper"
must_be "the owner of the new process" "$(answer)" 1501

step "a job is warned when its search misses processes"
gives '[ $(pgrep -cu 1501) -lt 420 ] && echo fewer' fewer
eventually 10 "the warning comes" has_warned "does not see all those of its home node"

step "and when it misses the process of a pid file"
on node1 sh -c 'for p in $(pgrep -fx "sleep 1h"); do echo $p >/tmp/w/many.$p; done'
gives 'for f in /tmp/w/many.*; do read -r p <$f; [ -d /proc/$p ] || { echo missed; break; }; done' missed
eventually 10 "the warning comes" has_warned "it has been told of too many processes"
on node1 sh -c "kill $job; pkill -u 1501; pkill -fx 'sleep 1h'"

step "a process that starts during the move exists when the job goes on"
early=$(start "${user[@]}" bash -c 'until [ -e moving ]; do sleep 0.05; done
	while :; do sleep 30 & echo $! >>started; sleep 0.05; done')
job=$(start "${user[@]}" bash -c 'until [ -e moved ]; do
		p=$(tail -n 1 started); [ -z "$p" ] || [ "$(readlink /proc/self/ns/pid)" != "$1" ] || echo $p >known
		[ ! -s known ] || test -d "/proc"/$(cat known) || echo lost >>lost
	done; touch done' bash "$(on node1 readlink /proc/self/ns/pid)")
at=node1
on node1 touch /cluster/w/moving
eventually 5 "the job knows a pid" on node1 test -s /cluster/w/known
move node2
on node1 sh -c "kill $early; touch /cluster/w/moved"
eventually 10 "the job ends" on node1 test -e /cluster/w/done
on node1 test ! -e /cluster/w/lost || fail "the job has missed a process that it knew at home"

step "a placeholder gives way if the job gets its process as a parent during the move"
lab kill node3
CFS_FAULT=move_target_pages:stop lab start node3
eventually 60 "three replicas are in sync" copies_in_sync node1 3
on node1 tee /cluster/w/family.py >/dev/null <<'END_OF_FAMILY'
import ctypes, os, time

PR_SET_CHILD_SUBREAPER = 36
ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
if os.fork() or os.fork():
    time.sleep(1000)
memory = os.urandom(64 << 20)
with open("child", "w") as f:
    print(os.getpid(), os.getppid(), file=f)
while not os.path.exists("arrived"):
    time.sleep(0.05)
with open("parent", "w") as f:
    print(os.getppid(), file=f)
END_OF_FAMILY
reaper=$(start "${user[@]}" python3 family.py)
eventually 10 "the child runs" on node1 test -s /cluster/w/child
read -r job parent < <(on node1 cat /cluster/w/child)
move node3 &
is_stopped() { on node3 pgrep -r T -x cfs-migrated >/dev/null; }
is_stopped_or_done() { is_stopped || ! kill -0 $! 2>/dev/null; }
eventually 20 "the first memory has arrived" is_stopped_or_done
is_stopped || { wait $!; skip_scene "a parent that dies during a move" "needs a kernel that allows pre-copy"; exit 0; }
on node1 kill -KILL "$parent"
eventually 5 "the child has a new parent" on node1 grep -q "^PPid:.$reaper\$" "/proc/$job/status"
on node3 pkill -CONT -x cfs-migrated
wait $!
on node1 touch /cluster/w/arrived
eventually 5 "the job answers" on node1 test -s /cluster/w/parent
must_be "its parent" "$(on node1 cat /cluster/w/parent)" "$reaper"
