#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The hooks and events of jobs, and what ordinary users see of them.
# shellcheck disable=SC2016  # The nodes' shells expand these.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/events.sh"
requires_lab
trap lab_cleanup EXIT

log=/run/hooks.log
lab up 2
eventually 30 "node2 is up" is_state node2 UP
for node in node1 node2; do
	add_hook $node 'echo $CFS_EVENT $CFS_PID $CFS_UID "$CFS_COMMAND" $CFS_FROM $CFS_TO $CFS_STATUS \
		$CFS_SIGNAL $CFS_DRY_RUN $FROM_USER nice=$(nice) >>'$log \
		{job-start,job-exit,pre-move,post-move,move-failed}/10-log
done

step "a job's start and exit; its name is data, and its environment stays out"
name=$'$(id) a=\e[m'
on node1 cp /bin/false "/cluster/$name"
must_fail "" as_user node1 1000 env -C /cluster FROM_USER=x cfs run --node node2 "/cluster/$name"
await_line node2 $log ^job-exit
must_be "the log" "$(on node2 cut -d' ' -f1,3- $log)" "job-start 1000 $name nice=0
job-exit 1000 $name 1 nice=0"
await_event node1 'job-exit node=node2 .* command=\$\(id\)\\040a=\\033\[m .* status=1$'
[[ $(as_user node1 1000 cfs events) == *job-exit*status=1* ]] || fail "the owner sees no status"
out=$(as_user node1 1001 cfs events)
[[ $out == *job-exit* && $out != *status=* ]] || fail "another user sees: $out"

step "a hook refuses a move"
pid=$(start_sleeper node1 1000)
add_hook node1 'echo "no licence for $(cat /proc/$CFS_LOCAL_PID/comm) on $CFS_TO" >&2; exit 1' pre-move/20-veto
add_hook node1 'touch /run/later' pre-move/30-later
said="the hook 20-veto on node1 refused the move: no licence for sleep on node2"
must_fail "$said" as_user node2 1000 cfs migrate "$pid" node2
must_fail "$said" as_user node1 1000 cfs migrate --dry-run "$pid" node2
must_fail "$said" as_user node1 1000 sh -c "cd /cluster/proc/$pid; echo node2 >goto || ! cat error"
on node1 test ! -e /run/later
await_event node2 "move-failed node=node1 pid=$pid .* by=1000 reason=$said"
await_line node1 $log "^move-failed $pid"
has_line node1 $log "^pre-move $pid 1000 sleep node1 node2 1 "
end_if_short

step "the daemon answers while a hook runs, and the move can be cancelled"
on node1 sh -c "echo 10min >$hooks/timeout"
add_hook node1 'echo $$ >/run/slow; exec sleep 600' pre-move/20-veto
must_fail cancel on node1 cfs migrate "$pid" node2 &
await_line node1 /run/slow .
on node1 cfs migrate --cancel "$pid"
wait $!
on node1 sh -c 'kill $(cat /run/slow)'

step "the time limit"
on node1 sh -c "echo 1s >$hooks/timeout"
must_fail "killed at its time limit of 1 s" on node1 cfs migrate "$pid" node2
on node1 rm $hooks/timeout

step "a user's file is ignored and reported; a failure after the move is only reported"
on node1 chown 1000 $hooks/pre-move/20-veto
on node1 mkdir $hooks/premove
must_fail "20-veto root does not own it" on node1 cfs-hooks
must_fail "no event has this name" on node1 cfs-hooks --json
add_hook node2 'echo broken; exit 2' post-move/05-broken
as_user node1 1000 cfs migrate "$pid" node2
await_event node2 "hook-ignored node=node1 hook=$hooks/pre-move/20-veto reason=root does not own"
await_event node1 "hook-failed node=node2 .*05-broken reason=broken \(exit status 2\)"
for node in node1 node2; do await_line $node $log "^post-move $pid 1000 sleep node1 node2 "; done
on node1 sh -c "echo TERM >/cluster/proc/$pid/signal"
await_line node2 $log "^job-exit $pid 1000 sleep 15 "
await_event node1 "job-exit node=node2 pid=$pid"
must_be "the job's events" "$(on node1 cfs events --json |
	python3 -c "import json, sys; print(*sorted(e['event'] for e in json.load(sys.stdin) if e.get('pid') == $pid))")" \
	"job-exit$(printf ' %s' move-failed{,,,} post-move pre-move{,,,,})"
[[ $(as_user node1 1001 cfs events) != *hook* ]] || fail "another user sees what hooks have said"

step "declared jobs: hooks run on every node, and only the owner sees why a copy has failed"
for node in node1 node2; do
	add_hook $node 'echo $CFS_EVENT $CFS_NAME $CFS_UID $CFS_COPY $CFS_NODE $CFS_WISH >>/run/declared.log' \
		{job-{added,changed,removed},copy-{ready,failed,stopped,finished}}/10-log
done
job() { as_user node1 1000 env -C / cfs job "$@"; }
job add web --nodes node2 --restart no -- sh -c 'until test -e /run/end; do sleep 0.1; done; exit 3'
await_line node1 /run/declared.log "^copy-ready web 1000 1 node2$"
on node2 touch /run/end
await_event node1 "copy-failed name=web uid=1000 copy=1 run=1 node=node2 reason=.*3"
as_user node1 1000 cfs events | grep 'copy-failed.*reason='
as_user node1 1001 cfs events | grep 'copy-failed.*node=node2$'
job set web -- true
await_event node1 "copy-finished name=web .* run=2"
job set web --wait -- sleep 600
job remove web
for node in node1 node2; do
	for line in "job-added web 1000" "job-changed web 1000 run" "job-removed web 1000" copy-{failed,finished,stopped}" web 1000 1 node2"; do
		await_line $node /run/declared.log "^$line$"
	done
	await_event $node "job-removed name=web"
	must_be "the number of failures" "$(on $node grep -c copy-failed $events)" 1
done

step "a snapshot's hooks run on its server, once, even if cfs-migrated was away"
on node1 cfs fs create kept --at /cluster/kept --on node1
add_hook node1 'echo $CFS_EVENT $CFS_FS $CFS_SNAPSHOT >>/run/snapshots.log' snapshot-{created,removed}/10-log
migrated=$(on node1 pgrep -ox cfs-migrated)
on node1 kill -STOP "$migrated"
on node2 cfs snapshot create kept first
on node1 kill -KILL "$migrated"
on node2 cfs snapshot remove kept first
await_line node1 /run/snapshots.log ^snapshot-removed
must_be "the log" "$(on node1 cat /run/snapshots.log)" "snapshot-created kept first
snapshot-removed kept first"
