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
	last = list(counts)
	while not os.path.exists("stop"):
	    time.sleep(0.2)
	    if min(b - a for a, b in zip(last, counts)) == 0:
	        print("a thread stands still", counts, flush=True)
	    last = list(counts)
	print("PASS", flush=True)
END
for i in 1 2; do
	on node1 rm -f /cluster/w/stop
	begin python3 threads.py
	sleep 0.3
	pid=$(newest python3)
	for node in node2 node3 node1; do
		on node1 cfs migrate "$(cpid node1 "$pid")" "$node" || fail "run $i: the move to $node"
	done
	sleep 0.3
	on node1 touch /cluster/w/stop
	eventually 5 "it ends" has_ended node1 python3
	must_be "what it said" "$(on node2 cat /cluster/w/out)" PASS
done

step "a C program whose threads take turns: there and back"
begin "$bin/move_threads" 60
sleep 0.2
pid=$(newest move_threads)
on node1 cfs migrate "$pid" node2 || fail "the move to node2"
on node1 cfs migrate "$pid" home || fail "the move home, by the number it had here"
on node1 touch /cluster/w/moved
eventually 10 "it ends" has_ended node1 move_threads
must_be "what it said" "$(on node2 cat /cluster/w/out)" PASS

step "a job that one node did not take goes to another one"
on node1 cfs run sleep 100 >/dev/null 2>&1 &
job=$!
runs_sleep() { on node1 pgrep -fx 'sleep 100' >/dev/null; }
eventually 5 "it runs" runs_sleep
pid=$(on node1 pgrep -fx 'sleep 100')
lab cut node3
must_fail "node3 cannot be reached" on node1 cfs migrate "$pid" node3
lab heal node3
on node1 cfs migrate "$pid" node2 || fail "the move to node2"
on node2 pkill -x sleep
wait "$job" || true

step "more reasons than a message holds: one line a cause"
begin python3 -c 'import time; f = [open("/var/tmp/%s%d" % ("x" * 100, i), "w") for i in range(82)]; time.sleep(100)'
sleep 0.5
pid=$(newest python3)
said=$(on node1 cfs migrate "$pid" node2 2>&1) && fail "it moved with files of its node"
must_be "the number of lines" "$(wc -l <<<"$said")" 3
[[ $said == *"(and 79 more): put it on /cluster" ]] || fail "it said: $said"
on node1 sh -c 'rm /var/tmp/xxxxx*'
on node1 pkill -x python3

step "who has given up rights for good does not get them back by a move"
confined() # ARGUMENT...: begins it, sets PID
{
	on node1 rm -f /cluster/w/moved
	begin "$@"
	sleep 0.3
	pid=$(newest confined)
}
it_passes() # NODE
{
	on node1 touch /cluster/w/moved
	eventually 10 "it ends" has_ended "$1" confined
	must_be "what it said" "$(on node2 cat /cluster/w/out)" PASS
}
for how in files scope thread "no-new-privs files" "without-caps thread kills-kcmp no-new-privs"; do
	# shellcheck disable=SC2086
	confined "$bin/confined" 60 $how
	must_fail "confined by rules of Landlock" on node1 cfs migrate "$pid" node2
	it_passes node1
done

step "who has only given up to gain rights moves"
for how in no-new-privs "no-new-privs kills-kcmp" without-caps; do
	# shellcheck disable=SC2086
	confined "$bin/confined" 60 $how
	on node1 cfs migrate "$pid" node2 || fail "the move of one that is $how"
	it_passes node2
done

step "who has denied himself memory both written and executed does not get it back"
begin python3 -c 'import ctypes, time; ctypes.CDLL(None).prctl(65, 1, 0, 0, 0); time.sleep(100)'	# PR_SET_MDWE
sleep 0.5
must_fail "has PR_SET_MDWE" on node1 cfs migrate "$(newest python3)" node2
on node1 pkill -x python3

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
sleep 0.3
on node1 cfs migrate "$(newest tail)" node2 || fail "the move to node2"
wait $!
has_read_all() { on node2 cmp /cluster/w/log /cluster/w/out 2>/dev/null; }
eventually 5 "it has read all lines" has_read_all
on node2 pkill -x tail

step "sleeping threads: a move, one that fails, a move, and no wait is interrupted"
criu=$(sed -n 's/^#define CFS_CRIU_PATH "\(.*\)"/\1/p' "$bin/../../config.h")
begin "$bin/move_sleeps" 10
sleep 0.2
pid=$(newest move_sleeps)
on node1 cfs migrate "$pid" node2 || fail "the move to node2"
on node3 mount --bind /bin/false "$criu"
must_fail "node3: criu" on node1 cfs migrate "$(cpid node1 "$pid")" node3
on node1 cfs migrate "$(cpid node1 "$pid")" node1 || fail "the move home"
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
