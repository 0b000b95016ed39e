#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs run --restart when nodes die, are cut off and shut down. Two runs of a job must never overlap.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/addresses.sh
. "$(dirname "$0")/../lib/addresses.sh"

# The lock is in the host's kernel, so all runs of a job see it, whatever the network does.
cat >"$work/job" <<'END'
#!/bin/sh
exec 9>>"$1/lock"
flock -n 9 || echo overlap >>"$1/runs"
hostname >>"$1/runs"
while [ ! -e "$1/stop" ]; do echo tick; sleep 1 9>&-; done
echo finished
END
chmod 755 "$work/job"

start() # NAME NODE OPTION...
{
	install -d -o 1234 "$work/$1"
	on "$2" install -d -o 1234 "/cluster/$1"
	on "$2" setsid -f setpriv --reuid 1234 --regid 1234 --clear-groups env -C "/cluster/$1" ALLOWED="${ALLOWED:-all}" \
		sh -c 'exec </dev/null >"$0/out" 2>&1; echo "$ALLOWED" >/cluster/proc/$$/mignodes
			cfs run --restart "$@" "$0/../job" "$0"; echo $? >"$0/status"' \
		"$work/$1" "${@:3}"
	eventually 10 "$1 runs" has_ticks "$1"
}
has_ticks() { [[ $(grep -sc tick "$work/$1/out") -ge ${2:-2} ]]; } # NAME [COUNT]
runs() { paste -sd ' ' "$work/$1/runs"; }
has_runs() { [[ $(runs "$1") =~ ^$2$ ]]; } # NAME PATTERN
continued_with() { on "$1" sh -c 'grep -qs "$1" /cluster/$0/cfs-run-2???????T??????Z-*.out' "${@:2}"; } # NODE NAME TEXT
status_of() { eventually 20 "cfs run of $1 ends" test -s "$work/$1/status"; cat "$work/$1/status"; }
is_idle() { [[ $(on "$1" ps -eo comm | grep -cx 'cfs-deputy\|cfs-job') == 0 ]]; }
finish() # NAME PATTERN-OF-RUNS
{
	touch "$work/$1/stop"
	eventually 10 "$1 ends" flock -n "$work/$1/lock" true
	has_runs "$@" || fail "$1 ran on: $(runs "$1"); expected $2"
}

lan_up 3
on node1 cfs ip add 10.99.0.100-10.99.0.101 --user 1234

step "a node dies with a job, with a cfs run, and with both"
start job-dies node2 --node node1 --ip auto
start command-dies node1 --node node3
ALLOWED=node1,node3 start both-die node1
start standby-dies node3
start done-before node1
finish done-before node1
must_be "its status" "$(status_of done-before)" 0
start killed-before node1
on node1 sh -c 'kill -KILL $(pgrep -f "^cfs run .*killed-before")'
eventually 10 "SIGKILL to cfs run ends the job" flock -n "$work/killed-before/lock" true
on node2 sh -c 'cd /cluster; exec setsid -f cfs run --restart --pid --node node1 sleep 1000 </dev/null >/dev/null 2>/tmp/moved'
eventually 10 "the pid is known" on node2 test -s /tmp/moved
moved=$(on node2 cat /tmp/moved)
on node2 cfs migrate "$moved" node3
lab cut node1
lab crash node1
eventually 30 "the job restarts" has_runs job-dies "node1 node[23]"
step "the job of a living cfs run has restarted"
ASK=node2 eventually 10 "it has its address again" is_held_on 10.99.0.100 "$(tail -n 1 "$work/job-dies/runs")"
eventually 20 "the job of the dead cfs run restarts" has_runs both-die "node1 node3"
step "the job of the dead cfs run has restarted"
must_be "where the moved job runs" "$(on node2 cat "/cluster/proc/$moved/where")" node3
on node2 sh -c "echo KILL >/cluster/proc/$moved/signal"
eventually 10 "the moved job restarts" on node2 grep -q "runs again" /tmp/moved
on node2 sh -c 'echo TERM >/cluster/proc/$(sed -n "s/.*with pid //p" /tmp/moved)/signal'
finish job-dies "node1 node[23]"
must_be "its status" "$(status_of job-dies)" 0
finish command-dies node3
finish both-die "node1 node3"
for name in command-dies both-die; do
	eventually 10 "the output of $name is kept" continued_with node2 $name finished
	eventually 10 "the status of $name is kept" continued_with node2 $name "exited with status 0"
done
finish done-before node1
finish killed-before node1
lab heal node1
lab start node1
eventually 30 "node1 is in sync" copies_in_sync node2 3

step "a node is cut off"
on node3 sh -c 'cd /cluster; exec setsid -f cfs run --restart sleep 1001 </dev/null >>appended 2>&1'
start job-cut node1 --node node3
lab cut node3
eventually 30 "the job restarts" has_runs job-cut "node3 node[12]"
eventually 20 "the second standby restarts its job" has_runs standby-dies "node3 node[12]"
grep -q "lost contact with the cluster" "$work/standby-dies/out" || fail "cfs run did not mention the cut"
lab heal node3
must_be "the status of the cfs run that was cut off" "$(status_of standby-dies)" 125
grep -q "has taken the job over, and writes" "$work/standby-dies/out" || fail "cfs run did not mention the takeover"
eventually 20 "a job that appends in /cluster restarts" on node1 grep -q "runs again" /cluster/appended
eventually 20 "its cfs run names no new file" on node1 grep -q 'has taken the job over$' /cluster/appended
on node1 sh -c 'echo TERM >/cluster/proc/$(sed -n "s/.*with pid //p" /cluster/appended)/signal'
finish job-cut "node3 node[12]"
finish standby-dies "node3 node[12]"
eventually 30 "node3 is in sync" copies_in_sync node2 3

step "a node shuts down, and another restarts its daemon"
start job-stops node1 --node node2
start command-stops node2 --node node3
lab kill node3 cfs-migrated
eventually 30 "the job continues" has_ticks command-stops 15
on node2 sh -c ': >/run/cfs/shutting-down; kill $(pgrep -U 1234) || true'
eventually 10 "the job restarts" has_runs job-stops "node2 node[13]"
eventually 20 "the output continues" continued_with node1 command-stops tick
finish job-stops "node2 node[13]"
finish command-stops node3
for node in node1 node2 node3; do eventually 20 "nothing is left on $node" is_idle $node; done
