#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A move finds out what scripts and compiled programs do with pids and sessions. It keeps their
# results where it can, warns where it cannot, and is silent about the others.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program cc
requires_program python3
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

move_says() # NODE PATTERN
{
	local flag said
	for flag in --dry-run --; do
		said=$(on node1 cfs migrate "$flag" "$cpid" "$1" 2>&1 >/dev/null) || fail "$said"
		# shellcheck disable=SC2053
		[[ $said == $2 ]] || fail "cfs migrate $flag said: $said; expected: $2"
	done
	at=$1
}

first_move_says() # LINE PATTERN
{
	start "$1"
	cpid=$((1 << 22 | job))
	move_says node2 "$2"
}

is_warned() { first_move_says "$@"; on node1 kill "$job"; }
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
compile group 'getpgrp()' 'getpgrp() == before'
compile tester 0 '({ int p; scanf("%d", &p); !kill(p, 0); })'
compile starter 0 'printf("%d\n", fork())'
compile plain 0 'puts("text")'

keeps_session() # LINE
{
	first_move_says "$1" ""
	must_be "the session is the same" "$(answer 1)" 1
	move_says node3 ""
	must_be "the session is the same after the next move" "$(answer 2)" 1
	on node1 kill "$job"
	eventually 10 "the job ends" on node3 sh -c '! pgrep -x cfs-job >/dev/null'
}

step "the session id stays if the leader is the parent, or has ended"
keeps_session './session; :'
keeps_session './session &'
keeps_session 'sh -c "./session; :" &'

step "a move warns where it changes, and of a new process group"
is_warned 'sh -c "./session; :"; :' "*asks for its session id*"
is_warned 'sleep 300 | script -qc "./session; :" /dev/null' "*asks for its session id*"
is_warned 'sh -c "./plain; :"; :' ""
is_warned './group; :' "*asks for its process group*"
is_warned 'exec ./group' ""

step "an interpreter asks only if its script does"
on node1 tee /cluster/w/plain.py >/dev/null <<'END'
import os, time
with open("job", "w") as f:
    print(os.getpid(), file=f)
time.sleep(1000)
END
on node1 sh -c 'cd /cluster/w; { cat plain.py; echo "os.getsid(0)"; } >session.py'
is_warned 'sh -c "sleep 300 | python3 plain.py | cat"; :' "$HAS_CHILDREN"
is_warned 'sh -c "python3 session.py; :"; :' "*asks for its session id*"

step "a compiled program is warned of only with a channel for pids"
is_warned './starter --print-pids | cat' "*may pass on the pids of new children*"
is_warned 'bash -c "exec ./starter 3<>/dev/udp/127.0.0.1/9"' "*may pass on the pids of new children*"
is_warned 'exec ./starter 3>/cluster/w/list' "*may pass on the pids of new children*"
is_warned './starter children.pid' "*may pass on the pids of new children*"
is_warned './starter | cat' "$HAS_CHILDREN"
is_warned './tester | cat' ""
is_warned 'sleep 300 | ./plain | cat' ""
is_warned 'sleep 300 | sh -c "echo \$\$ >job; exec timeout 300 sleep 300" | cat' "$HAS_CHILDREN"

step "so is one whose imports show nothing"
compile static 0 'printf("%d\n", fork())' -static
compile loader 0 '!dlopen("plugin.so", RTLD_NOW)' -include dlfcn.h -ldl
for program in 'env CFS_CLOCK_HOOK=0 ./static' ./loader; do
	is_warned "exec $program 3>/cluster/w/list" "*may pass on the pids of new children*"
	is_warned "sleep 300 | $program" "*may test pids from*"
	is_warned "$program | cat" "$HAS_CHILDREN"
done

step "one that tests pids from a pipe finds a new process at once"
on node1 tee /cluster/w/teller >/dev/null <<'END'
for i in 1 2 3 4 5 6; do
	until [ -e "go$i" ]; do sleep 0.2; done
	sleep 0.5
	sleep 20 >/dev/null &
	echo $!
done
END
first_move_says 'sh teller | ./tester' "*may test pids from /cluster, a pipe or a socket*"
for i in 1 2 3 4 5 6; do must_be "what it says of new process $i" "$(answer $i)" 1; done
on node1 kill "$job"

step "a script that tests only its own child is not warned of for that"
on node1 tee /cluster/w/parent >/dev/null <<'END'
echo $$ >job
sleep 300 &
child=$!
while kill -0 $child; do sleep 0.2; done
END
is_warned 'sh parent' "$HAS_CHILDREN"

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
first_move_says 'sh stale' "*an unused one can look alive for a minute*"
on node1 sh -c 'sleep 1; echo $(($(cat /proc/sys/kernel/ns_last_pid) + 30)) >/cluster/w/number'
must_be "how the pid looked at first" "$(answer 1)" alive
eventually 5 "the warning comes" has_warned "seemed to succeed, but the job's home node has no such process"

step "a move warns of tools that need the real process, and not of a pid file that is only read"
line_is_warned() # LINE PATTERN
{
	on node1 sh -c 'printf "echo \$\$ >job; sleep 300\n%s\n" "$1" >/cluster/w/line' sh "$1"
	is_warned 'exec sh line' "$2"
}
line_is_warned 'killall make' "*uses killall*use pkill*"
line_is_warned 'fuser -s data' "*as fuser and lsof do*"
line_is_warned 'renice 5 -p $1' "*the priority, processors or limits of another process*"
line_is_warned 'start-stop-daemon --stop --pidfile c.pid' "$HAS_CHILDREN"

compile tuner 0 'setpriority(PRIO_PROCESS, before, 5)' -include sys/resource.h
is_warned './tuner; :' ""
on node1 sh -c 'echo 2000 >/proc/sys/kernel/ns_last_pid'
is_warned 'sleep 60 & ./tuner $!; :' "*the priority, processors or limits of another process*"

step "a tree that can run other code later is told all that this could notice"
on node1 sh -c 'echo "echo \$\$ >job; sleep 300; sh later" >/cluster/w/starts-later'
is_warned 'sh starts-later; :' "*fuser and renice will miss home's processes; its session id becomes 1; some usage*"
is_warned 'exec sh starts-later' "*fuser and renice will miss home's processes; some usage*"

step "the session id stays for a library that asks"
on node1 sh -c 'cd /cluster/w; echo "int getsid(int); int ask(void) { return getsid(0); }" |
	cc -shared -fPIC -x c -o libask.so -; echo "int ask(void);" >ask.h'
compile by-library 'ask()' 'ask() == before' -include /cluster/w/ask.h -L/cluster/w -lask -Wl,-rpath,/cluster/w
first_move_says './by-library; :' ""
must_be "the session is the same" "$(answer 1)" 1
on node1 kill "$job"

step "a move warns of the shell's time"
on node1 sh -c 'printf "echo \$\$ >job\ntime sleep 300\n" >/cluster/w/timed'
is_warned 'bash timed' "*reads processor times from the shell's time*"
on node1 sh -c 'echo "time ./plain" >/cluster/w/timer'
is_warned 'bash timer' "*reads processor times from the shell's time*"
on node1 tee /cluster/w/typed >/dev/null <<'END'
time python3 -c 'exec("import os, time\nwhile time.process_time() < 1.2: pass\nprint(os.getpid(), file=open(\"job\", \"w\"), flush=True)\ntime.sleep(300)")'
END
is_warned '{ cat typed; sleep 300; } | script -qc "bash --norc -i" /dev/null' "*the shell's time, if you have typed it*"

step "and of a parent that stays and reads its child's times"
on node1 tee /cluster/w/harness.py >/dev/null <<'END'
import os, resource
os.system("exec ./plain")
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_utime)
END
is_warned 'python3 harness.py' "*reads processor times*of its children*"
compile harness '({ if (!fork()) execl("plain", "plain", NULL); wait4(-1, 0, 0, 0); })' 0 -include sys/wait.h
is_warned './harness' "*reads processor times*of its children*"
