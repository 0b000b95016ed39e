#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs node drain --processes: a node with ten jobs is drained and killed, and all ten finish.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

JOBS=10
ALONE_S=60 # ALONE_MS of migrate/run.c

spawn() # NODE SCRIPT
{
	on "$1" setsid -f setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/work sh -c "exec </dev/null >/dev/null 2>&1; $2"
}
pid_of() # NODE COMMAND-LINE
{
	eventually 30 "$2 runs" on "$1" pgrep -fx "$2" >/dev/null
	echo $((${1#node} * 4194304 + $(on "$1" pgrep -fx "$2")))
}
where() { on "$1" cat "/cluster/proc/$2/where"; }
signal() { on "$1" sh -c "echo $3 >/cluster/proc/$2/signal"; }
# An expression of Python over the result r, and its processes p by pid.
result() { python3 -c "import json, sys; r = json.load(sys.stdin); p = {o['pid']: o for o in r['processes']}; print($1)" <<<"$json"; }
has_said() { [[ $said == *"$1"* ]] || fail "cfs node drain said: $said; expected to see: $1"; }

lab up 3
on node1 cfs balance off
on node1 install -d -o 1234 /cluster/work
# A chain of hashes: the file is right only if every step ran once, with the memory of the last.
on node1 tee /cluster/work/chain.py >/dev/null <<'END'
import hashlib, os, sys, time
value = sys.argv[1]
if len(sys.argv) > 2:
    *lines, last = open("out" + value).read().split()
    for line in lines:
        value = hashlib.sha256(value.encode()).hexdigest()
        assert line == value
    assert len(lines) > 10 and last == "finished"
    sys.exit()
while not os.path.exists("stop" + sys.argv[1]):
    value = hashlib.sha256(value.encode()).hexdigest()
    print(value, flush=True)
    time.sleep(1)
print("finished")
END
finish() # NUMBER
{
	on node2 touch "/cluster/work/stop$1"
	eventually 20 "job $1 finishes" on node2 grep -q finished "/cluster/work/out$1"
	on node2 env -C /cluster/work python3 chain.py "$1" verify
}

if is_short; then
	step "a job leaves a drained node, and outlives it"
	spawn node2 "exec cfs run --node node1 python3 chain.py 0 >out0"
	pid=$(pid_of node1 "python3 chain.py 0")
	eventually 60 "three replicas are in sync" copies_in_sync node1 3
	on node2 cfs node drain --processes node1
	[[ $(where node2 "$pid") == node[23] ]] || fail "the job has not left node1"
	lab crash node1
	eventually 20 "the job goes on" on node2 awk 'END { exit NR <= 10 }' /cluster/work/out0
	finish 0
	exit
fi

step "ten jobs on node1, and other processes"
pids=()
for ((i = 0; i < JOBS; i++)); do
	case $i in
	0) spawn node2 "cfs run --node node1 python3 chain.py $i >out$i; echo \$? >status" ;;
	1) spawn node1 "exec cfs run --restart python3 chain.py $i >>out$i" ;;
	3 | 8) spawn node1 "echo 1 >/cluster/proc/\$\$/balance; python3 chain.py $i >>out$i; :" ;;
	*) spawn node1 "exec cfs run python3 chain.py $i >>out$i" ;;
	esac
	pids+=("$(pid_of node1 "python3 chain.py $i")")
done
spawn node1 'exec sleep 1001'
ordinary=$(pid_of node1 'sleep 1001')
spawn node1 'exec cfs run sh -c "exec 9</tmp; flock 9; exec sleep 1002"'
stuck=$(pid_of node1 'sleep 1002')
spawn node1 'exec cfs run --lock sleep 1005'
locked=$(pid_of node1 'sleep 1005')
spawn node1 'sleep 1003 3>/tmp/notes | cat'
earlier=$(pid_of node1 'sleep 1003')
on node1 cfs migrate "$earlier" node2
spawn node1 'exec cfs run --node node3 sleep 1004'
remote=$(pid_of node3 'sleep 1004')
on node1 cp /bin/sleep /cluster/work/cfs-solver
spawn node1 'exec cfs run --lock ./cfs-solver 1006'
named=$(pid_of node1 './cfs-solver 1006')
on node1 tee /cluster/work/headless.py >/dev/null <<'END'
import ctypes, os, threading, time
threading.Thread(target=time.sleep, args=(1007,)).start()
print(os.getpid(), flush=True)
ctypes.CDLL(None).pthread_exit(None)
END
spawn node1 'exec python3 headless.py >headless'
eventually 30 "the main thread exits" on node1 sh -c 'grep -qs ^State:.Z "/proc/$(cat /cluster/work/headless)/status"'
headless=$((4194304 + $(on node1 cat /cluster/work/headless)))

step "wrong use"
must_fail "cannot be combined with --no-wait" on node2 cfs node drain --processes --no-wait node1
must_fail "--undo cannot be combined" on node2 cfs node drain --processes --undo node1

step "a dry run"
must_fail "would continue with one replica fewer" on node2 cfs node drain --processes --dry-run node1
json=$(on node2 cfs node drain --processes --dry-run --json node1) && fail "the dry run found no obstacle"
[[ $json == *'"verdict": "A drain would be incomplete, '*'the filesystem'*' root'*'one replica fewer'* ]] || fail "the verdict: $json"
must_be "the number of movable jobs" "$(result "sum(o['state'] == 'movable' for o in p.values())")" $JOBS
must_be "the others" "$(result "*[p[i]['state'] for i in ($ordinary, $stuck, $earlier, $remote)]")" "stays failed away away"
must_be "a job named like a helper, and a process without its main thread" \
	"$(result "*[p.get(i, {}).get('state') for i in ($named, $headless)]")" "failed stays"
signal node2 "$named" TERM
must_be "the obstacle" "$(result "p[$stuck]['reasons'][0].split()[0]")" local-lock
must_be "a dependency" "$(result "('file', '/tmp/notes') in [(o['kind'], o['detail']) for o in p[$earlier]['depends']]")" True
must_be "where a job is" "$(where node2 "${pids[0]}")" node1
copies_in_sync node2 3 || fail "the dry run has moved a replica"

step "a plain drain warns"
said=$(on node2 cfs node drain node1)
has_said "$earlier (sleep, user 1234) on node2"
has_said "pipe (standard output): its next output ENDS it"
has_said "${pids[0]} (python3, user 1234): only --processes moves it"

step "new work on the drained node gets a warning"
said=$(on node2 env -C /cluster cfs run --node node1 true 2>&1 >/dev/null)
has_said "cfs run: warning: node1 is drained"
must_be "the output with 2>&1" "$(on node2 sh -c 'cd /cluster; cfs run --node node1 hostname 2>&1')" node1
spawn node2 'exec sleep 1008'
late=$(pid_of node2 'sleep 1008')
said=$(on node2 cfs migrate "$late" node1 2>&1)
has_said "cfs migrate: warning: node1 is drained"
must_be "the words of a move to another node" "$(on node2 cfs migrate "$late" node3 2>&1)" ""
signal node2 "$late" TERM

step "a deadline"
on node1 sh -c 'kill -STOP $0; (sleep 4; kill -CONT $0) >/dev/null 2>&1 &' "$(on node1 pgrep -x cfs-migrated)"
must_fail "(python3, user 1234): the deadline has passed" on node2 cfs node drain --processes --deadline 1 node1

step "the drain"
said=$(on node1 cfs node drain --processes node1 2>&1) && fail "the drain has succeeded although a job stays"
echo "$said"
has_said "these processes have not moved"
has_said "$stuck (sleep, user 1234): local-lock"
has_said "$ordinary (sleep, user 1234): it is a detached job"
has_said "$locked (sleep, user 1234): lock"
signal node2 "$locked" TERM
signal node2 "$stuck" TERM
must_fail "$earlier (sleep)" on node2 cfs node drain --processes node1
on node2 cfs node drain --processes --force node1 >/dev/null
must_be "the number of jobs elsewhere" "$(for pid in "${pids[@]}"; do where node2 "$pid"; done | grep -cx 'node[23]')" $JOBS

step "node1 begins to shut down, and dies"
on node1 sh -c ': >/run/cfs/shutting-down; kill $(pgrep -fx "cfs run python3 chain.py [45]"); sleep 1'
lab crash node1
died=$SECONDS
lab cut node1

step "a node that is down is not reported as empty"
eventually 30 "node1 is down" on node2 grep -q 'node1.*DOWN' /cluster/proc/cluster/members
must_fail "node1 may still run processes" on node2 cfs node drain --processes node1
json=$(on node2 cfs node drain --json node1)
must_be "the unchecked nodes of a plain drain" "$(result "r['unchecked']")" "['node1']"

step "its jobs can be seen, signalled and moved"
for node in node2 node3; do
	for pid in "${pids[@]}"; do eventually 10 "$node finds $pid" where $node "$pid" >/dev/null; done
done
signal node3 "${pids[2]}" STOP
eventually 10 "the job stops" on node2 grep -q '^State:.T' "/cluster/proc/${pids[2]}/status"
signal node2 "${pids[2]}" CONT
other=node$((5 - $(where node2 "${pids[9]}" | tr -dc 0-9)))
on "$other" cfs migrate "${pids[9]}" "$other"
must_be "where the job is" "$(where node2 "${pids[9]}")" "$other"

step "they outlive the wait for their cfs run"
while ((SECONDS < died + ALONE_S + 5)); do sleep 1; done
must_be "where the job that never ran on node1 is" "$(where node2 "$remote")" node3
for i in 0 1 2 3 4; do finish $i; done
eventually 10 "cfs run on node2 gets the status" on node2 grep -qx 0 /cluster/work/status

step "node1 is back"
on node1 rm /run/cfs/shutting-down
lab heal node1
lab start node1
on node2 cfs node drain --undo node1
must_be "where node1 sees the job" "$(where node1 "${pids[9]}")" "$other"
must_be "the jobs in its list" "$(on node1 globalview pgrep -cf '^python3 chain.py')" 5
on node1 sh -c "echo home >/cluster/proc/${pids[9]}/goto"
must_be "where the job is" "$(where node3 "${pids[9]}")" node1
for i in 5 6 7 8 9; do finish $i; done
