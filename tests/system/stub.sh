#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Who moves keeps his place at home: for his parent, his shell, his pipeline and whoever sends him a signal nothing has
# happened.  Programs are started as people start them, not by cfs run.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
out=$(mktemp)

# Runs a script in /cluster/w on node1, as a shell with job control.  `go PID NODE` in it moves.
script() # WHAT-IT-MUST-SAY, the script on stdin
{
	local said
	{
		cat <<-'END'
			exec </dev/null 2>&1
			set -m
			cd /cluster/w
			go() { echo "$2" >"/cluster/proc/$1/goto" || cat "/cluster/proc/$1/cantmove"; }
			# Recursive, because a job that gets SIGTSTP ends every loop of the shell.
			retry() { "${@:2}" || { (($1 > 0)) && sleep 0.1 && retry $(($1 - 1)) "${@:2}"; }; }
			await() { retry 900 "$@" || echo "never: $*"; }
			until_there() { await test -e "$1"; }
			state() { echo "$(jobs | awk '{ print $2 }') $(sed 's/.*) \(.\) .*/\1/' /cluster/proc/$pid/stat)"; }
			is_in_state() { [ "$(state)" = "$1" ]; }
			# The pause gives a wrong state the time to show.
			look() { await is_in_state "$1"; sleep 0.1; echo "$(state)" $2; }
		END
		cat
	} | on node1 tee /cluster/w/script >/dev/null
	said=$(on node1 bash /cluster/w/script </dev/null 2>&1 | cat)
	must_be "what it said" "$said" "$1"
}

lab up 3
on node1 mkdir /cluster/w

step "wait, jobs and kill of a job in the background"
script 'Running
status 7
said: ended by 15' <<'END'
(trap 'echo "ended by 15"; exit 7' TERM; : >there; while :; do sleep 0.1; done) >out &
until_there there
go $! node2
jobs | awk '{ print $2 }' | head -n 1
kill $!
wait $!
echo "status $?"
echo "said: $(cat out)"
END

step "all that a script says is in its log, in order, wherever its parts are"
script '1 2 3 4 5 6 7 8 9' <<'END'
cat >logged <<-'S'
	(echo $BASHPID >part; echo 1; until [ -e at2 ]; do sleep 0.05; done; echo 3; echo 4 >&2; : >said4; until [ -e at3 ]; do sleep 0.05; done; echo 6; : >said6; until [ -e end ]; do sleep 0.05; done) &
	until [ -s log ]; do sleep 0.05; done; echo 2; : >said2
	until [ -e said4 ]; do sleep 0.05; done; echo 5; : >said5
	until [ -e said6 ]; do sleep 0.05; done; echo 7; /bin/echo 8; : >end; wait; echo 9
S
bash logged >log 2>&1 & p=$!
until_there said2; go $(cat part) node2; : >at2
until_there said5; go $(cat part) node3; : >at3
wait $p; echo $(cat log)
END

step "it knows its parent, and hears when he ends"
script 'his
his his
his his
1' <<'END'
cat >child.py <<-'P'
	import os, time
	while True:
	    with open("new", "w") as f:
	        print(os.getppid(), file=f)
	    os.rename("new", "ppid")
	    time.sleep(0.05)
P
bash -c 'python3 child.py >/dev/null & echo $! >child; wait' & parent=$!
until_there ppid; await test -s child
pid=$(cat child)
# The first new file may hold a value from before.
whose() { rm ppid; until_there ppid; rm ppid; until_there ppid; [ $(cat ppid) = $parent ] && echo his || cat ppid; }
# The list of all processes has him as its parent, too, wherever it is.
listed() { [ $(awk '{ print $4 }' /cluster/proc/$pid/stat) = $((4194304 + parent)) ] && echo his || cat /cluster/proc/$pid/stat; }
whose
for n in node2 node3; do go $pid $n; echo $(whose) $(listed); done
kill -KILL $parent; wait $parent 2>/dev/null; await grep -qvx $parent ppid; whose
kill -KILL $pid
END

step "it is stopped and goes on: by us, and by itself"
script 'Stopped T
Running S
Stopped T
Running S
Killed 137' <<'END'
sleep 1000 >/dev/null &
pid=$!
go $pid node2
kill -STOP $pid; look "Stopped T"
kill -CONT $pid; look "Running S"
echo 20 >/cluster/proc/$pid/signal; look "Stopped T"
kill -CONT $pid; look "Running S"
{ kill -KILL $pid; wait $pid; } 2>/dev/null
echo "Killed $?"
END
is_gone() { ! on node2 pgrep -fx 'sleep 1000' >/dev/null; }
eventually 5 "nothing is left of it" is_gone

step "who is stopped moves, and stays stopped"
script 'STOP: Stopped T node2
Running S
TSTP: Stopped T node2
Running S
TTIN: Stopped T node2
Running S
TTOU: Stopped T node2
Running S' <<'END'
stopped_by()
{
	sleep 1000 >/dev/null &
	pid=$!
	await grep -qx sleep /proc/$pid/comm; kill -$1 $pid; await is_in_state "Stopped T"
	go $pid node2
	sleep 0.3; echo -n "$1: "; look "Stopped T" $(cat /cluster/proc/$pid/where)
	kill -CONT $pid; look "Running S"
	{ kill -KILL $pid; wait $pid; } 2>/dev/null || :
}
stopped_by STOP; stopped_by TSTP; stopped_by TTIN; stopped_by TTOU
END

step "each place of a pipeline: data, its end, the exit statuses"
script 'read 300000, status 3 0 0
read 300000, status 0 5 0
y 141 0' <<'END'
cat >first <<-'S'
	(echo $BASHPID >pid; until [ -e go ]; do sleep 0.1; done; seq 300000; exit 3) | cat | wc -l >count
	echo "read $(cat count), status ${PIPESTATUS[*]}"
S
cat >second <<-'S'
	seq 300000 | (echo $BASHPID >pid; until [ -e go ]; do sleep 0.1; done; sort -n | cat; exit 5) | wc -l >count
	echo "read $(cat count), status ${PIPESTATUS[*]}"
S
cat >third <<-'S'
	(echo $BASHPID >pid; until [ -e go ]; do sleep 0.1; done; exec yes) | head -n 1 | tr '\n' ' '
	echo "${PIPESTATUS[*]:0:2}"
S
for which in first second third; do
	rm -f go pid
	bash ./$which &
	await test -s pid
	go "$(cat pid)" node3
	: >go
	wait
done
END

step "threads, children and a session of its own, over four moves; its parent waits"
on node1 tee /cluster/w/tree.py >/dev/null <<'END'
import os, signal, subprocess, threading, time
for i in range(4):
    threading.Thread(target=time.sleep, args=(1000,), daemon=True).start()
children = [subprocess.Popen(["sleep", "1000"]) for i in range(2)]
def end(signo, frame):
    for c in children:
        c.kill()
        c.wait()
    os._exit(42)
signal.signal(signal.SIGTERM, end)
open("ready", "w")
while True:
    time.sleep(0.1)
END
on node1 tee /cluster/w/parent.py >/dev/null <<'END'
import os, subprocess, time
p = subprocess.Popen(["python3", "tree.py"], start_new_session=True)
while not os.path.exists("ready"):
    time.sleep(0.1)
for node in "node2", "node3", "node1", "node2":
    with open("/cluster/proc/%d/goto" % p.pid, "w") as f:
        f.write(node)
    print(open("/cluster/proc/%d/where" % p.pid).read().strip(), p.poll())
p.terminate()
print(p.wait())
END
script 'node2 None
node3 None
node1 None
node2 None
42' <<'END'
python3 parent.py
END

step "cfs-migrated is restarted meanwhile"
script 'status 9' <<'END'
(trap 'exit 9' TERM; : >traps; while :; do sleep 0.1; done) &
until_there traps
go $! node2
pkill -KILL -x cfs-migrated
sleep 1
kill $!
wait $!
echo "status $?"
END

step "signals arrive with their number, sender and value, in order"
on node1 tee /cluster/w/signals.py >/dev/null <<'END'
import ctypes, os, signal, sys
if sys.argv[1] == "send":
    class Value(ctypes.Union):
        _fields_ = [("i", ctypes.c_int), ("p", ctypes.c_void_p)]
    for i in range(20):
        ctypes.CDLL(None).sigqueue(int(sys.argv[2]), signal.SIGRTMIN + 3, Value(i=100 + i))
    print("sent by", os.getpid())
    sys.exit()
class Info(ctypes.Structure):
    _fields_ = [("signo", ctypes.c_int), ("errno", ctypes.c_int), ("code", ctypes.c_int), ("pad", ctypes.c_int),
                ("pid", ctypes.c_int), ("uid", ctypes.c_int), ("value", ctypes.c_long), ("rest", ctypes.c_byte * 96)]
wanted = {signal.SIGRTMIN + 3}
signal.pthread_sigmask(signal.SIG_BLOCK, wanted)
open("ready", "w")
mask, info, got = (ctypes.c_ulong * 16)(1 << (signal.SIGRTMIN + 2)), Info(), []
while len(got) < 20:
    if ctypes.CDLL(None).sigwaitinfo(mask, ctypes.byref(info)) > 0:
        got.append((info.pid % 4194304, info.value & 0xffffffff))
print("sent by", got[0][0] if got == [(got[0][0], 100 + i) for i in range(20)] else got)
END
script 'the same' <<'END'
rm -f ready
python3 signals.py wait >got &
until_there ready
go $! node3
python3 signals.py send $! >sent
wait $!
cmp got sent && echo "the same"
END

scenes="lines resized interrupted background python pipeline pager members"
if on node1 sh -c 'command -v vi' >/dev/null; then scenes+=" editor"; else skip_scene "an editor" "needs the program vi"; fi
step "a process that ends while it moves, or right after"
on node1 bash -c 'cd /cluster; for ((i = 0; i < 20; i++)); do
	sh -c "sleep 0.$((5 + 7 * i / 10)); exit 7" </dev/null >/dev/null 2>&1 & (echo node2 >proc/$!/goto) 2>/dev/null; wait $!; echo $?; done' |
	sort | uniq -c | tr -s ' ' >"$out.ends"
must_be "how often which status came" "$(cat "$out.ends")" " 20 7"

step "a terminal: what it shows is byte for byte the same, whether programs and shell move or not"
for how in stay move; do
	# shellcheck disable=SC2086
	on node1 python3 "$CFS_SRCDIR/tests/lib/session.py" $how $scenes shell </dev/null >"$out.$how" || fail "the session in which they $how"
done
cmp "$out.stay" "$out.move" || fail "$(diff <(cat -v "$out.stay") <(cat -v "$out.move"))"

step "cfs run -t: a terminal there"
on node1 python3 - <<'END' || fail "cfs run -t"
import os, pty, sys, time
pid, master = pty.fork()
if pid == 0:
    os.execlp("cfs", "cfs", "run", "-t", "--node", "node2", "sh", "-c", "hostname; read x; echo got $x; stty size; exit 5")
said = b""
while b"node2" not in said:
    said += os.read(master, 4096)
os.write(master, b"wrong\x17right\n")
try:
    while True:
        said += os.read(master, 4096)
except OSError:
    pass
sys.exit(os.waitpid(pid, 0)[1] != 5 << 8 or b"got right" not in said)
END

step "its node dies: its parent hears that it was killed, and stderr why"
script 'status 137' <<'END' &
sleep 1000 2>said >/dev/null &
go $! node3
: >moved
wait $! 2>/dev/null
echo "status $?"
END
script=$!
eventually 20 "it has moved" on node2 test -e /cluster/w/moved
lab kill node3
wait $script
[[ $(on node1 cat /cluster/w/said) == *"runs on another node: the job is lost"* ]] || fail "it said: $(on node1 cat /cluster/w/said)"

step "its home dies: it goes on"
lab start node3
eventually 20 "node3 is back" is_state node3 UP
on node1 sh -c 'cd /cluster/w && setsid -f sh -c "while :; do sleep 0.1; echo . >>going; done" </dev/null >/dev/null 2>&1'
pid=$(on node1 pgrep -of 'echo . >>going')
on node1 cfs migrate "$pid" node2
lab kill node1
size() { on node2 stat -c %s /cluster/w/going; }
eventually 20 "the files are served again" size >/dev/null
before=$(size)
grows() { (($(size) > before)); }
eventually 5 "it goes on" grows
rm -f "$out" "$out".*
