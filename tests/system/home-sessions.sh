#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved tree keeps its session id and finds home's newest pids, whatever its program is. The words
# in a script and the imports of a program bring no warning.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program cc
requires_program script
trap lab_cleanup EXIT

user=(setpriv --reuid 1500 --regid 1500 --clear-groups)

# Runs a line of shell as a session's leader. The program in it writes its pid to the file `job`.
start()
{
	on node1 sh -c 'cd /cluster/w; rm -f job go* said* number; setsid -f "$@" </dev/null >/dev/null 2>>errors' \
		sh "${user[@]}" sh -c "$1"
	eventually 10 "the program runs" on node1 test -s /cluster/w/job
	job=$(on node1 cat /cluster/w/job)
	at=node1
}

move_silently() # NODE
{
	local said
	said=$(on node1 cfs migrate $((1 << 22 | job)) "$1" 2>&1 >/dev/null) || fail "$said"
	must_be "the warnings of the move" "$said" ""
	at=$1
}

start_and_move() { start "$1"; move_silently node2; }
answer() { on "$at" timeout 120 sh -c 'cd /cluster/w; touch "go$1"; until [ -s "said$1" ]; do sleep 0.1; done; cat "said$1"' sh "$1"; }
has_warned() { on node2 grep -q "$1" /cluster/w/errors; }

lab up 3
on node1 sh -c 'install -d -m 777 /cluster/w; install -m 666 /dev/null /cluster/w/errors'
on node1 tee /cluster/w/program.c >/dev/null <<'END'
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static void put(const char *name, int number)
{
	FILE *f = fopen(name, "w");

	fprintf(f, "%d\n", number);
	fclose(f);
}

int main(void)
{
	const int before = BEFORE;
	char name[16];

	put("job", getpid());
	for (int i = 1;; i++) {
		for (sprintf(name, "go%d", i); access(name, F_OK);)
			usleep(50000);
		sprintf(name, "said%d", i);
		put(name, ANSWER);
	}
}
END
compile() { on node1 cc -o "/cluster/w/$1" "-DBEFORE=$2" "-DANSWER=$3" /cluster/w/program.c "${@:4}"; }
compile session 'getsid(0)' 'getsid(0) == before'
compile tester 0 '({ int p; scanf("%d", &p); !kill(p, 0); })'

keeps_session() # LINE
{
	start_and_move "$1"
	must_be "the session is the same" "$(answer 1)" 1
	move_silently node3
	must_be "the session is the same after the next move" "$(answer 2)" 1
	on node1 kill "$job"
	eventually 10 "the job ends" on node3 sh -c '! pgrep -x cfs-job >/dev/null'
}

step "the session id stays if the leader is the parent, or has ended"
keeps_session './session; :'
keeps_session './session &'
keeps_session 'sh -c "./session; :" &'

step "it stays for code that is loaded after the move"
on node1 tee /cluster/w/loader >/dev/null <<'END'
echo $$ >job
until [ -e go1 ]; do sleep 0.1; done
. ./later
END
start_and_move 'echo $$ >number; sh loader; :'
on node1 sh -c 'echo "echo \$(ps -o sid= -p \$\$) >said1" >/cluster/w/later'
must_be "the session" "$(answer 1)" "$(on node1 cat /cluster/w/number)"

step "it becomes 1 with another leader that stays, or with a terminal"
compile session-id 0 'getsid(0)'
for line in 'sh -c "./session-id; :"; :' 'sleep 200 | script -qc "./session-id; :" /dev/null'; do
	start_and_move "$line"
	must_be "the session" "$(answer 1)" 1
	on node1 kill "$job"
done

step "a stopped job outlives its parent, the session's leader"
compile orphan 'getppid()' '({ while (getppid() == before) usleep(50000); getppid(); })'
start_and_move 'echo $$ >number; ./orphan; :'
parent=$(on node1 cat /cluster/w/number)
on node1 kill -STOP "$job"
eventually 10 "the job stops" on node2 pgrep -r T -x orphan >/dev/null
copy=/proc/$(on node2 pgrep -x orphan)/root/proc/fs/nfsd/$parent
on node2 test -d "$copy"
on node1 kill -KILL "$parent"
eventually 10 "node2 learns of the parent's end" on node2 test ! -d "$copy"
on node1 kill -CONT "$job"
must_be "its new parent" "$(answer 1)" 1
on node1 kill "$job"

step "a program that tests pids from a pipe finds a new process at once"
on node1 tee /cluster/w/teller >/dev/null <<'END'
for i in 1 2 3 4 5 6; do
	until [ -e "go$i" ]; do sleep 0.2; done
	sleep 0.5
	sleep 20 >/dev/null &
	echo $!
done
END
start_and_move 'sh teller | ./tester'
for i in 1 2 3 4 5 6; do must_be "what it says of new process $i" "$(answer $i)" 1; done
on node1 kill "$job"

step "a signal to an unused pid is warned of, and a wait for one ends"
on node1 tee /cluster/w/stale >/dev/null <<'END'
echo $$ >job
until [ -e go1 ]; do sleep 0.1; done
read -r p <number
kill -USR1 $p
kill -0 $p && first=alive
while kill -0 $p 2>/dev/null; do sleep 0.1; done
echo "$first" >said1
END
start_and_move 'sh stale'
on node1 sh -c 'sleep 1; echo $(($(cat /proc/sys/kernel/ns_last_pid) + 30)) >/cluster/w/number'
must_be "how the pid looked at first" "$(answer 1)" alive
eventually 5 "the warning comes" has_warned "seemed to succeed, but the job's home node has no such process"

step "the words in a script bring no warning"
on node1 tee /cluster/w/words >/dev/null <<'END'
echo $$ >job
until [ -e go1 ]; do sleep 0.1; done
echo killall lsof renice pgrep getsid wait4 >said1
END
start_and_move 'sh words'
must_be "its output" "$(answer 1)" "killall lsof renice pgrep getsid wait4"
