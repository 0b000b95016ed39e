#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Declared jobs outlive faults, and two runs of one job never overlap. The lab's nodes share a
# kernel, so a lock on a file outside of them tells.
# shellcheck disable=SC2016 # for the jobs' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/declared.sh"
requires_lab
requires_program python3
requires_program gdb
trap lab_cleanup EXIT

is_up() { on "$asked" grep -q "$1.*UP" /cluster/proc/cluster/members; }
is_drained() { [[ $(field counter node) == node* && $(field counter node) != "$1" ]]; }
moves_from() { asked=$(other_than "$1"); await only node "node[!${1#node}]" 6; await only state running; }
runs() { on "$1" pgrep -fx 'sleep 2000' >/dev/null; }
stops() { ! runs "$1"; }
# Makes a full pipe the standard error of a process.
block_stderr() # NODE PID
{
	on "$1" sh -c 'mkfifo /run/full; exec 3<>/run/full
		gdb -q -batch -p "$0" -ex "call (int)dup2((int)open(\"/run/full\", 2), 2)" >/dev/null 2>&1
		dd if=/dev/zero of=/run/full bs=1 oflag=nonblock 2>/dev/null
		[ -p "/proc/$0/fd/2" ]' $(($2))
}
overlaps() { job logs only | grep -c overlap || true; }

lab up 3 --disk ext4:512M
on node1 install -d -m 777 /cluster/w
on node1 cfs balance off

# The open device keeps it from moving.
job add only --wait -- sh -c 'exec 8</dev/fuse 9<"$0"; flock -n 9 || echo overlap; exec sleep 2000' "$(realpath "$0")"

step "the test's lock works across nodes"
node=$(field only node)
on "$(other_than "$node")" sh -c '! flock -n "$0" true' "$(realpath "$0")" || fail "it does not"

step "a restart of cfsd or cfs-migrated leaves the job alone"
pid=$(field only pid)
for program in cfs-migrated cfsd; do
	lab kill "$node" $program
	lab start "$node"
	sleep 4
	must_be "its pid after the end of $program" "$(field only pid) $(field only state)" "$pid running"
done

step "a node that is cut off ends the job before another starts it"
lab cut "$node"
moves_from "$node"
stops "$node" || fail "it still runs on $node"
on "$node" cfs job list 2>&1 >/dev/null | grep -q "no contact with the quorum" || fail "its list does not warn"
lab heal "$node"
eventually 20 "$node is back" is_up "$node"

step "the same if its daemons are stopped, cfs-lease too"
node=$(field only node)
on "$node" pkill -STOP -x 'cfsd|cfs-migrated|cfs-lease'
moves_from "$node"
stops "$node" || fail "it still runs on $node"
on "$node" pkill -CONT -x 'cfsd|cfs-migrated'
eventually 20 "$node is back" is_up "$node"

step "the same if cfs-job is stopped too; the job gets its address and its lock elsewhere"
on "$asked" cfs ip add 10.99.0.200 >/dev/null
node=$(field only node)
on "$node" sh -c 'flock /cluster/w/lock sleep 1' &
on "$asked" flock /cluster/w/lock sleep 1
wait
job add owner --wait --ip auto --nodes "$node" -- flock -n lock sleep 2002
job set owner --nodes '' >/dev/null
on "$asked" sh -c '! flock -n /cluster/w/lock true' || fail "the job lacks its lock"
on "$node" pkill -STOP -x 'cfsd|cfs-migrated|cfs-lease|cfs-job|mount.fuse.cfs'
moves_from "$node"
stops "$node" || fail "it still runs on $node"
await owner node "node[!${node#node}]" 20
eventually 20 "it has its lock" on "$(field owner node)" pgrep -fx 'sleep 2002' >/dev/null
must_be "its restarts" "$(field owner restarts)" 1
on "$node" pkill -CONT -x 'cfsd|cfs-migrated|mount.fuse.cfs'
eventually 20 "$node is back" is_up "$node"
job remove owner

step "the same if cfs-job cannot write to the node's log"
node=$(field only node)
runner=$(on "$node" ps -o ppid= -p "$(on "$node" pgrep -fx 'sleep 2000')")
block_stderr "$node" "$runner"
on "$node" pkill -STOP -x 'cfsd|cfs-migrated'
moves_from "$node"
stops "$node" || fail "it still runs on $node"
on "$node" kill -KILL "$runner"
on "$node" pkill -CONT -x 'cfsd|cfs-migrated'
eventually 20 "$node is back" is_up "$node"

step "a job ends with its cfs-lease, and starts again"
restarts=$(field only restarts)
on "$(field only node)" pkill -KILL -x cfs-lease
await only restarts $((restarts + 1))
await only state running

step "a drain moves a job live, and restarts one that cannot move"
node=$(field only node)
job add counter --wait --nodes "$node" -- sh -c 'i=0; while :; do echo $((i += 1)); sleep 0.1; done'
job set counter --nodes ''
pid=$(field counter pid)
on "$node" cfs node drain --processes "$node" >/dev/null
is_drained "$node" || fail "the drain has not waited for the job"
moves_from "$node"
must_be "the pid of the job that has moved" "$(field counter pid)" "$pid"
[[ $(field only last_end) == *"cannot move"* ]] || fail "the other says: $(field only last_end)"

step "the job that has moved outlives its first node, and its log has no gap"
lab crash "$node"
sleep 5
must_be "its pid" "$(field counter pid) $(field counter state)" "$pid running"
job logs counter | awk '/^[0-9]+$/ && $1 != ++n { exit 1 }' || fail "the log has a gap"
lab start "$node"
on "$asked" cfs node drain --undo "$node" >/dev/null
job remove counter

step "a job that has moved restarts if it is cut off from its local files"
job add local --wait -- sh -c 'while :; do echo >>/var/tmp/lines; sleep 0.1; done'
node=$(field local node) pid=$(field local pid)
on "$node" cfs migrate "$pid" "$(other_than "$node")" 2>/dev/null
lab cut "$node" "$(other_than "$node")"
asked=$(printf 'node%d\n' 1 2 3 | grep -vx -e "$node" -e "$(other_than "$node")")
await local last_end '*does not answer*' 40
lab heal "$node" "$(other_than "$node")"
await local state running 20
await local restarts '[1-9]'
job remove local

step "a pair continues after its node's death, and restarts after a failure"
job add twin --pair --epoch 200 --wait -- sh -c 'i=0; while :; do echo $((i += 1)); sleep 0.1; done'
await twin protected True 20
node=$(field twin node)
pid=$(field twin pid)
asked=$(other_than "$node")
lab crash "$node"
await twin node "node[!${node#node}]"
await twin protected True 20
must_be "its pid and restarts" "$(field twin pid) $(field twin restarts)" "$pid 0"
lab start "$node"
signal_job twin KILL
await twin restarts 1
await twin protected True 20
job remove twin

step "all nodes lose power, and the job's node stays off"
await only state running
job add second --after only --wait -- sh -c 'flock -n "$0" echo too early; exec sleep 2001' "$(realpath "$0")"
on "$asked" cfs sync
node=$(field only node)
eventually 20 "all replicas are in sync" copies_in_sync "$asked" 3
on "$asked" sh -c 'echo synced >/cluster/w/file && sync /cluster/w/file'
lab lose-power node1 node2 node3
for each in node1 node2 node3; do lab crash $each; done
for each in node1 node2 node3; do [[ $each == "$node" ]] || lab start $each & done
wait
asked=$(other_than "$node")
eventually 90 "the filesystem is served" on "$asked" timeout 5 cat /cluster/w/file
moves_from "$node"
await second state running
eventually 10 "the second job has started again" sh -c "[ \$(\"\$@\" | grep -c 'has started') -ge 2 ]" sh \
	"$CFS_SRCDIR/tests/lab" exec "$asked" -- cfs job logs second
! log_has second 'too early' || fail "the second job has started before the first"
must_be "overlaps" "$(overlaps)" 0

step "that node returns"
lab start "$node"
eventually 30 "all replicas are in sync" copies_in_sync "$node" 3
must_be "the synced file" "$(on "$node" cat /cluster/w/file)" synced
must_be "overlaps" "$(overlaps)" 0
