#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Ordinary programs, started by hand on a node and not by cfs run, move as they are: with threads, round three nodes.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
bin=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/migrate

cpid() { echo $((${1#node} * 4194304 + $2)); } # NODE PID
# Starts a command in /cluster/w on node1, in a session of its own; its output is in /cluster/w/out.
begin() { on node1 sh -c 'cd /cluster/w && exec setsid -f "$@" </dev/null >out 2>&1' sh "$@"; }
newest() { on node1 pgrep -xn "$1"; }
has_ended() { [[ -z $(on "$1" pgrep -x "$2") ]]; }
has_threads() { [[ $(on node1 ps -o nlwp= -C "$1") -ge $2 ]]; } # NAME COUNT
is_ready() { on node1 grep -qx ready /cluster/w/out; }

lab up 3
on node1 mkdir /cluster/w

step "a python program with 8 threads: 2 of 2 go round"
on node1 tee /cluster/w/threads.py >/dev/null <<-'END'
	import os, threading, time
	counts = [0] * 8
	def count(i):
	    while True:
	        time.sleep(0.01)
	        counts[i] += 1
	for i in range(8):
	    threading.Thread(target=count, args=(i,), daemon=True).start()
	longest, stop = 0, False
	while not stop:
	    stop, last, waits = os.path.exists("stop"), list(counts), 0
	    while any(a == b for a, b in zip(last, counts)):
	        time.sleep(0.05)
	        waits += 1
	        if waits == 1200:
	            print("a thread stands still", counts, flush=True)
	            os._exit(1)
	    longest = max(longest, 50 * waits)
	with open("longest", "w") as f:
	    print(longest, file=f)
	print("PASS", flush=True)
END
for i in 1 2; do
	on node1 rm -f /cluster/w/stop
	begin python3 threads.py
	eventually 5 "its threads run" has_threads python3 9
	pid=$(newest python3)
	for node in node2 node3 node1; do
		on node1 cfs migrate "$(cpid node1 "$pid")" "$node" || fail "run $i: the move to $node"
	done
	on node1 touch /cluster/w/stop
	eventually 5 "it ends" has_ended node1 python3
	must_be "what it said" "$(on node2 cat /cluster/w/out)" PASS
	time_bound "ms until each thread has counted" "$(on node2 cat /cluster/w/longest)" 200
done

step "a C program whose threads take turns: there and back"
begin "$bin/move_threads" 600
eventually 5 "its threads run" has_threads move_threads 33
pid=$(newest move_threads)
on node1 cfs migrate "$pid" node2 || fail "the move to node2"
on node1 cfs migrate "$pid" home || fail "the move home, by the number it had here"
on node1 touch /cluster/w/moved
eventually 10 "it ends" has_ended node1 move_threads
must_be "what it said" "$(on node2 cat /cluster/w/out)" PASS

step "a job that one node did not take goes to another one"
on node1 cfs run sleep 1000 >/dev/null 2>&1 &
job=$!
runs_sleep() { on node1 pgrep -fx 'sleep 1000' >/dev/null; }
eventually 5 "it runs" runs_sleep
pid=$(on node1 pgrep -fx 'sleep 1000')
lab cut node3
must_fail "node3 cannot be reached" on node1 cfs migrate "$pid" node3
lab heal node3
on node1 cfs migrate "$pid" node2 || fail "the move to node2"
on node2 pkill -x sleep
wait "$job" || true

step "more reasons than a message holds: one line a cause"
begin python3 -c 'import time; f = [open("/run/%s%d" % ("x" * 100, i), "w") for i in range(82)]; print("ready", flush=True); time.sleep(1000)'
eventually 5 "it is ready" is_ready
pid=$(newest python3)
said=$(on node1 cfs migrate "$pid" node2 2>&1) && fail "it moved with files of its node"
must_be "the number of lines" "$(wc -l <<<"$said")" 3
[[ $said == *"(and 79 more): put it on /cluster" ]] || fail "it said: $said"
on node1 sh -c 'rm /run/xxxxx*'
on node1 pkill -x python3
eventually 5 "it ends" has_ended node1 python3

step "who has given up rights for good does not get them back by a move"
confined() # ARGUMENT...: begins it, sets PID
{
	on node1 rm -f /cluster/w/moved
	begin "$@"
	eventually 5 "it has confined itself" is_ready
	pid=$(newest confined)
}
it_passes() # NODE
{
	on node1 touch /cluster/w/moved
	eventually 10 "it ends" has_ended "$1" confined
	must_be "what it said" "$(on node2 cat /cluster/w/out)" $'ready\nPASS'
}
for how in files scope thread "no-new-privs files" "without-caps thread kills-kcmp no-new-privs"; do
	# shellcheck disable=SC2086
	confined "$bin/confined" 600 $how
	must_fail "confined by rules of Landlock" on node1 cfs migrate "$pid" node2
	it_passes node1
done

step "who has only given up to gain rights moves"
for how in no-new-privs "no-new-privs kills-kcmp" without-caps; do
	# shellcheck disable=SC2086
	confined "$bin/confined" 600 $how
	on node1 cfs migrate "$pid" node2 || fail "the move of one that is $how"
	it_passes node2
done

step "who has denied himself memory both written and executed does not get it back"
begin python3 -c 'import ctypes, time; ctypes.CDLL(None).prctl(65, 1, 0, 0, 0); print("ready", flush=True); time.sleep(1000)'	# PR_SET_MDWE
eventually 5 "it is ready" is_ready
must_fail "has PR_SET_MDWE" on node1 cfs migrate "$(newest python3)" node2
on node1 pkill -x python3
eventually 5 "it ends" has_ended node1 python3

step "a script that moves itself goes on at the target"
on node1 tee /cluster/w/self.sh >/dev/null <<-'END'
	echo node2 >/cluster/proc/$$/goto && cat /cluster/proc/$$/where
END
begin sh self.sh
is_said() { [[ $(on node2 cat /cluster/w/out) == "$1" ]]; }
eventually 10 "it says node2" is_said node2

step "a file that grows while its reader moves"
on node1 sh -c 'cd /cluster/w && : >log && : >out'
begin tail -f log
# shellcheck disable=SC2016 # for the node's shell
{ on node3 sh -c 'for i in $(seq 200); do echo "line $i" >>/cluster/w/log; sleep 0.01; done'; } &
eventually 5 "tail has read a line" on node1 test -s /cluster/w/out
on node1 cfs migrate "$(newest tail)" node2 || fail "the move to node2"
wait $!
has_read_all() { on node2 cmp /cluster/w/log /cluster/w/out 2>/dev/null; }
eventually 5 "it has read all lines" has_read_all
on node2 pkill -x tail

step "sleeping threads: a move, one that fails, a move, and no wait is interrupted"
criu=$(sed -n 's/^#define CFS_CRIU_PATH "\(.*\)"/\1/p' "$bin/../../config.h")
on node1 rm /cluster/w/moved
begin "$bin/move_sleeps" 10
eventually 5 "its threads run" has_threads move_sleeps 7
pid=$(newest move_sleeps)
on node1 cfs migrate "$pid" node2 || fail "the move to node2"
on node3 mount --bind /bin/false "$criu"
must_fail "node3: criu" on node1 cfs migrate "$(cpid node1 "$pid")" node3
on node1 cfs migrate "$(cpid node1 "$pid")" node1 || fail "the move home"
on node1 touch /cluster/w/moved
is_said_all() { [[ -n $(on node1 cat /cluster/w/out) ]]; }
eventually 20 "it says something" is_said_all
must_be "what it said" "$(on node1 cat /cluster/w/out)" PASS

step "a user with very many open files keeps nobody else waiting"
on node1 tee /cluster/many.py >/dev/null <<'END'
import os, time
for _ in range(15000):
    os.open("/dev/null", os.O_RDONLY)
for _ in range(9):
    if os.fork() == 0:
        break
time.sleep(1000)
END
answered=$(on node1 bash -c 'exec 2>/dev/null </dev/null; cd /cluster/proc
	python3 /cluster/many.py >/dev/null & many=$!
	sleep 1000 >/dev/null & one=$!
	until [ "$(pgrep -cx python3)" = 10 ]; do sleep 0.1; done
	(cat $many/cantmove >/dev/null; echo many) & sleep 0.1; cat $one/cantmove; echo one; wait %3; kill $one; pkill -x python3')
must_be "who was answered first, and second" "$answered" $'one\nmany'
