#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs run --pair --restart: a takeover continues the job; a failure or a lost pair restarts it, paired.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/pairs.sh
. "$CFS_SRCDIR/tests/lib/pairs.sh"
requires_lab
trap lab_cleanup EXIT

runs_again() # RESTARTS
{
	eventually 45 "restart $1" on node1 sh -c '[ "$(grep -c "runs again" /tmp/err)" = "$0" ]' "$1"
	pid=$(on node1 sed -n 's/.*runs again.*pid //p' /tmp/err | tail -n 1)
	await_protection
}

lab up 4
eventually 30 "the files have their replicas" copies_in_sync node1 3
on node1 tee /cluster/job >/dev/null <<'END'
echo start
until [ -e stop ]; do
	[ ! -e fail ] || { rm fail; exit 3; }
	sleep 0.2
done
exit 0
END

step "a job that restarts is paired only from its start"
must_fail "/tmp/own: it is open for writing" paired --restart sh -c 'exec sleep 30 >/tmp/own'
must_fail "start it with --pair as well" on node1 cfs run --restart=1 sh -c 'sleep 1; p=/cluster/proc/$((1 << 22 | $$))
	sh -c "echo on >$p/pair" || { cat $p/error >&2; exit 143; }'

step "a takeover is no restart, also when the node is back at once without the job"
start_paired --restart --epoch 300 --node node2 sh /cluster/job
must_be "the standby" "$(pair_field standby)" node3
eventually 10 "the job prints" has_printed start
lab crash node2
lab start node2
eventually 15 "node3 takes over" runs_on node3
sleep 25 # longer than the lease that it has inherited
! has_said restart || fail "$(on node1 cat /tmp/err)"
runs_on node3 || fail "the job is gone"
await_protection

step "a failure restarts it, with the same epoch"
on node1 touch /cluster/fail
runs_again 1
must_be "the epoch" "$(pair_field epoch_ms)" 300

step "so does the loss of both copies"
runs_on node4 || on node1 cfs migrate "$pid" node4
await_protection
write_pair node3
lab crash node3 &
power_off node4
wait $!
lab start node3
runs_again 2
has_said "the pair is lost" || fail "$(on node1 cat /tmp/err)"
on node1 touch /cluster/stop
ends_with 0 start start start
on node1 rm /cluster/stop
power_on node4

step "the standby takes over while cfs run dies with the job's node"
eventually 30 "the files have their replicas" copies_in_sync node1 3
start_paired --restart sh /cluster/job
ASK=$(pair_field standby)
power_off node1
eventually 10 "$ASK takes over" runs_on "$ASK"
sleep 25
runs_on "$ASK" || fail "the job has not outlived its lease"
on "$ASK" touch /cluster/fail
eventually 20 "the new supervisor restarts it" on "$ASK" sh -c 'grep -q "runs again" /cluster/cfs-run-*.out'
pid=$(on "$ASK" sh -c 'sed -n "s/.*runs again.*pid //p" /cluster/cfs-run-*.out')
await_protection
