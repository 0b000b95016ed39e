#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A job on node1 changes two filesystems at random, and node2 rolls them back to a mark: while the
# job still runs, after a cut, and after a crash. Then conflicts and refusals.
#
#   tests/system/undo.sh [SEED]
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/undo.sh
. "$CFS_SRCDIR/tests/lib/undo.sh"
requires_lab
trap lab_cleanup EXIT
seed=${1:-1}
program=$CFS_SRCDIR/tests/lib/undo_job.py
dirs=(/cluster/work /cluster/second/work)
nobody=(setpriv --reuid 65534 --regid 65534 --clear-groups)

tree() { on "$1" "$program" list "${dirs[@]}"; }
change() { in_job "$program" change "$seed.$log.$1" "$2" "${dirs[@]}"; } # ROUND COUNT
is_running() { on node1 test -e "/cluster/work/running$log"; }
all_in_sync() { [[ $(says node2 'min(len(f["in_sync"]) for f in s["filesystems"])') == 3 ]]; }
restart_mount() { on node1 kill -KILL "$(on node1 pgrep -xo mount.fuse.cfs)"; }

must_be_at_mark() # NODE...
{
	local node
	for node; do
		diff <(echo "$at_mark") <(tree "$node") || fail "$node does not see the tree of the mark"
	done
}

# Leaves the job at work, one mark past mark 3.
work()
{
	new_job
	change before 200
	begin_log
	change first 200
	undo node1 mark 3
	at_mark=$(tree node3)
	change second 200
	undo node1 forget 3
	undo node1 mark 4
	# This also fills the caches of the node that rolls back.
	[[ $(tree node2) != "$at_mark" ]] || fail "the job has changed nothing"
	{ in_job touch "/cluster/work/running$log" && change third 100000; } &
	worker=$!
	eventually 5 "the job works" is_running
	sleep 1
}

take_over()
{
	undo node2 roll-back 3
	undo node2 roll-back 3
	must_be_at_mark node2 node3
	undo node2 end
	undo node3 end
}

job_must_be_refused()
{
	local status=0
	wait "$worker" || status=$?
	must_be "the job's exit status" "$status" 3
	# The job's error can be that of a lock that it lost. The mount learns of the fence by a change.
	must_fail "Input/output error" in_job mkdir /cluster/work/refused
	must_fail "taken the job over" undo node1 mark 5
	undo node1 stop
	must_fail "Input/output error" in_job mkdir /cluster/work/late
	on node1 kill -KILL "$job"
	must_be_at_mark node1 node2
}

lab up 3
on node1 cfs fs create second --at /cluster/second --server node1
on node1 mkdir "${dirs[@]}"
eventually 20 "all replicas are in sync" all_in_sync

step "the job's mount lives on"
work
restart_mount
in_job unshare --pid --fork mkdir /cluster/work/nested
must_fail "past that epoch" undo node2 roll-back 1
take_over
job_must_be_refused

step "the job's node, which is the primary, is cut off, and returns after the log has ended"
work
lab cut node1
take_over
# This needs no server. It is for another log, because the job still lives.
log=99 undo node1 stop
lab heal node1
job_must_be_refused
eventually 20 "the cluster is healthy" on node1 cfs status --check >/dev/null

step "the job's node crashes"
on node1 cfs fs move second node1
work
lab crash node1
wait "$worker" || true
take_over
lab start node1
must_be_at_mark node1

step "a mapping of a file that was open before, a long truncation, and a later mount"
on node1 sh -c 'cd /cluster/work; echo old >mapped; head -c 20M /dev/urandom >large; chmod 666 large'
at_mark=$(tree node2)
new_job
in_job "$program" store /cluster/work/mapped /run/opened &
eventually 5 "the job opens the file" on node1 test -e /run/opened
begin_log
on node1 rm /run/opened
wait $!
must_be "the mapped file" "$(on node2 cat /cluster/work/mapped)" new
must_fail "" in_job "${nobody[@]}" fallocate --punch-hole --length 10M /cluster/work/large
[[ $(on node1 "${nobody[@]}" cfs errors) == *"at most 4 MiB"* ]] || fail "cfs errors has no reason"
in_job truncate --size 5 /cluster/work/large
must_be "the size" "$(on node2 stat -c %s /cluster/work/large)" 5
on node1 sh -c 'mkdir /run/later && mount -t fuse.cfs cfs /run/later'
in_job rm /run/later/work/large
undo node1 mark 2
on node1 sh -c 'echo kept >/cluster/outsider'
undo node2 roll-back 1
must_be_at_mark node1 node2
must_be "another program's file" "$(on node2 cat /cluster/outsider)" kept
undo node2 end

step "another program has changed the same file"
new_job
begin_log
in_job sh -c 'echo job >>/cluster/work/mapped'
on node1 sh -c 'echo other >>/cluster/work/mapped'
must_fail "has changed /cluster/work/mapped" undo node2 roll-back 1
must_be "the file" "$(on node2 cat /cluster/work/mapped)" $'old\njob\nother'
undo node2 end

step "a truncation that is too large is refused whole"
on node1 fallocate --length 300M /cluster/huge
new_job
begin_log
must_fail "No space left" in_job truncate --size 0 /cluster/huge
[[ $(on node1 cfs errors) == *"256 MiB"* ]] || fail "cfs errors has no reason"
must_be "the size" "$(on node2 stat -c %s /cluster/huge)" $((300 << 20))
in_job rm /cluster/huge
undo node1 end

step "only root commands a log, and a job outlives its log"
new_job
begin_log
must_fail "not permitted" on node2 "${nobody[@]}" "$CFS_BUILDDIR/tests/lib/undo_driver" roll-back "$log" 1
change last 1500 &
sleep 0.5
undo node1 stop
in_job mkdir /cluster/work/unpaired
undo node1 end
wait $!
must_fail "has ended" undo node1 mark 2
must_fail "has ended" undo node2 roll-back 1

step "an external filesystem is refused"
for node in node1 node2 node3; do on "$node" mkdir /run/external; done
on node1 cfs fs create external --type shared --source bind:/run/external --at /cluster/external
eventually 10 "it is mounted" on node1 mountpoint -q /cluster/external
new_job
must_fail "external is an external filesystem" undo node1 begin "$job"
