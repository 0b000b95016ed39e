#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved job finds the processes of its home node by pid, and can signal them.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

user=(setpriv --reuid 1500 --regid 1500 --clear-groups)

# Starts a command on node1, below a shell that stays and reaps it. Prints its pid.
start()
{
	on node1 sh -c 'cd /cluster/w; rm -f /tmp/pid
		setsid sh -c "\"\$@\" & echo \$! >/tmp/pid; wait" sh "$@" </dev/null >/dev/null 2>&1 &
		until [ -s /tmp/pid ]; do sleep 0.05; done; cat /tmp/pid' sh "$@"
}

# The job evaluates one expression of Python for each question.
start_job()
{
	on node1 sh -c 'rm -f /cluster/w/question /cluster/w/answer'
	parent=$(start "${user[@]}" sh -c 'python3 job.py & trap ": >parent-got" USR1
		while kill -0 $!; do wait; done')
	at=node1
	gives 1 1
	cpid=$(on node1 cat /cluster/w/cpid)
}

ask()
{
	on "$at" sh -c 'cd /cluster/w; rm -f answer; echo "$1" >next; mv next question
		timeout 120 sh -c "until [ -e answer ]; do sleep 0.05; done"; cat answer' sh "$1"
}

gives() { must_be "$1" "$(ask "$1")" "$2"; }
answers() { [[ $(ask "$1") == "$2" ]]; }
comes_to() { eventually 10 "$1 is $2" answers "$1" "$2"; }
move() { on "$at" cfs migrate "$cpid" "$1" >/dev/null; at=$1; }
lives() { on node1 test -d "/proc/$1"; }
has_ended() { ! lives "$1"; }
has_no_keeper() { ! on "$1" pgrep -x cfs-pids >/dev/null; }
# All other placeholders have low pids in the job, like the processes of a new lab.
has_canary() { on node2 sh -c "pgrep -P $keeper | xargs -I@ grep -hs ^NSpid /proc/@/status" | awk '$NF > 10000 { n++ } END { exit !n }'; }
restart_daemon() { lab kill "$1" cfs-migrated; } # cfsd starts it again

lab up 3
on node1 install -d -m 777 /cluster/w
on node1 tee /cluster/w/job.py >/dev/null <<'END_OF_JOB'
import errno, os, select, signal, subprocess, time

def kill(pid, signo=0):
    try:
        os.kill(pid, signo)
    except OSError as e:
        return errno.errorcode[e.errno]
    return "ok"

def is_readable(fd):
    return bool(select.select([fd], [], [], 0)[0])

with open("cpid", "w") as f:
    f.write(os.readlink("/cluster/proc/self"))
while True:
    if not os.path.exists("question"):
        time.sleep(0.05)
        continue
    with open("question") as f:
        question = f.read()
    os.unlink("question")
    with open("reply", "w") as f:
        print(eval(question), file=f)
    os.rename("reply", "answer")
END_OF_JOB

step "the processes of home exist from the first moment, with their permissions"
own=$(start "${user[@]}" sleep 1000)
other=$(start setpriv --reuid 1501 sleep 1000)
start_job
move node2
gives "kill($own), kill($other), kill($other, 15), kill(os.getppid())" "('ok', 'EPERM', 'EPERM', 'ok')"
gives "os.path.isdir('/proc/$other'), subprocess.call(['ps', '-p', '$own'])" "(True, 0)"
gives "is_readable(fd := os.pidfd_open($own))" False
must_be "placeholders in /cluster/proc" "$(on node1 globalview pgrep -cx cfs-pids)" 1

step "signals reach them, and their end shows"
gives "kill($own, signal.SIGSTOP)" ok
eventually 5 "it stops" on node1 grep -q '^State:.T' "/proc/$own/status"
gives "kill($own, signal.SIGCONT), kill($own, signal.SIGTERM)" "('ok', 'ok')"
eventually 5 "it ends" has_ended "$own"
comes_to "kill($own), is_readable(fd)" "('ESRCH', True)"
gives "os.close(fd), kill(os.getppid(), signal.SIGUSR1)" "(None, 'ok')"
eventually 5 "the parent gets its signal" on node1 test -e /cluster/w/parent-got

step "a process that starts later appears, and SIGKILL reaches it"
own=$(start "${user[@]}" sleep 1000)
comes_to "kill($own)" ok
gives "kill($own, signal.SIGKILL)" ok
eventually 5 "it ends" has_ended "$own"

step "signals from outside the job do not go home"
own=$(start "${user[@]}" sleep 1000)
witness=$(start "${user[@]}" sleep 1000)
comes_to "kill($own), kill($witness)" "('ok', 'ok')"
keeper=$(on node2 pgrep -ox cfs-pids)
on node2 sh -c "pkill -TERM -P $keeper; pkill -KILL -P $keeper"
eventually 10 "the canary is back" has_canary
comes_to "kill($own), kill($witness)" "('ok', 'ok')"
gives "kill($witness, signal.SIGKILL)" ok
eventually 5 "a later signal has arrived" has_ended "$witness"
lives "$own" || fail "a signal to a placeholder from outside the job has killed $own"

step "a sibling that moves stays visible, and so does its child"
sibling=$(start "${user[@]}" sh -c 'sleep 1000 & echo $! >child; wait; exec sleep 1000')
eventually 5 "the child runs" on node1 test -s /cluster/w/child
child=$(on node1 cat /cluster/w/child)
comes_to "kill($sibling), kill($child)" "('ok', 'ok')"
on node1 cfs migrate "$sibling" node3 >/dev/null
gives "{(kill($sibling), kill($child), time.sleep(0.02)) for _ in range(75)}" "{('ok', 'ok', None)}"
gives "kill($child, signal.SIGTERM)" ok
comes_to "kill($sibling), kill($child)" "('ok', 'ESRCH')"

step "both daemons restart, and a signal waits for home"
witness=$(start "${user[@]}" sleep 1000)
comes_to "kill($witness)" ok
on node1 pkill -STOP -x cfs-migrated
gives "kill($witness, signal.SIGTERM)" ok
restart_daemon node2
gives "kill($own), kill($witness)" "('ok', 'ok')"
restart_daemon node1
comes_to "kill($own), kill($witness)" "('ok', 'ESRCH')"

step "on, and home again"
for node in node3 node1; do
	witness=$(start "${user[@]}" sleep 1000)
	comes_to "kill($witness)" ok
	move "$node"
	gives "kill($own), kill($other), kill($sibling), kill($witness, 15)" "('ok', 'EPERM', 'ok', 'ok')"
	comes_to "kill($witness)" ESRCH
done
eventually 10 "cfs-pids has left node2" has_no_keeper node2
move node2

step "a job's last signals arrive after its end"
witness=$(start "${user[@]}" sleep 1000)
comes_to "kill($witness)" ok
on node1 sh -c "cd /cluster/w; echo 'kill($own, 9), kill($witness, 15), os._exit(0)' >next; mv next question"
eventually 10 "SIGKILL arrives" has_ended "$own"
eventually 10 "SIGTERM arrives" has_ended "$witness"
eventually 10 "cfs-pids has ended" has_no_keeper node2
eventually 10 "the job's parent has ended" has_ended "$parent"

step "a job that is killed takes nothing along"
own=$(start "${user[@]}" sleep 1000)
start_job
move node2
on node2 pkill -KILL -ox cfs-job
eventually 10 "cfs-pids has ended" has_no_keeper node2
lives "$own" || fail "the end of a job has killed $own"

step "a part of a job does not leave a process that it names"
whole=$(start "${user[@]}" sh -c 'until [ -e go ]; do sleep 0.1; done
	sleep 1000 & tail --pid=$! -f /dev/null & wait')
on node1 cfs migrate "$whole" node2 >/dev/null
on node1 touch /cluster/w/go
eventually 10 "tail runs" on node2 globalview pgrep -x tail >/dev/null
if said=$(on node2 cfs migrate --dry-run "$(on node2 globalview pgrep -x tail)" node3 2>&1); then
	fail "tail may leave the process that it waits for"
fi
[[ $said == *"another process of its job"* ]] || fail "the refusal says: $said"

step "after a reboot of home, only what has moved still exists"
on node1 kill "$own"
own=$(start "${user[@]}" sleep 1000)
start_job
move node2
gives "kill($own), kill($sibling)" "('ok', 'ok')"
# $own stands for a process of the new boot that has got the same pid.
on node1 sh -c 'cat /proc/sys/kernel/random/uuid >/run/boot
	mount --bind /run/boot /proc/sys/kernel/random/boot_id'
restart_daemon node1
comes_to "kill($own), kill($sibling)" "('ESRCH', 'ok')"
own=$(start "${user[@]}" sleep 1000)
comes_to "kill($own)" ok
