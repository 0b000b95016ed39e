#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs job: declaring, restarts, checks, order and placement, schedules, logs, unit files and users.
# shellcheck disable=SC2016 # for the jobs' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/declared.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

as_ann() { on node2 setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/w "$@"; }
as_bob() { on node2 setpriv --reuid 1235 --regid 1235 --clear-groups env -C /cluster/w "$@"; }
put() { on node1 tee "/cluster/w/$1" >/dev/null; }
nodes_of() { job show --json "$1" | python3 -c 'import json, sys; print(*sorted(str(c["node"]) for c in json.load(sys.stdin)["copies"]))'; }
has_nodes() { [[ $(nodes_of "$1") == "$2" ]]; }
has_lines() { (($(on node1 sh -c "cat /cluster/w/$1 2>/dev/null | wc -l") >= $2)); }

lab up 3
on node1 install -d -m 777 /cluster/w
on node1 cfs ip add 10.99.0.200-10.99.0.203 >/dev/null

step "a job runs with its settings, and its output goes to its log"
job add hello --wait --env 'WORD=two words' --property LimitNOFILE=333 -- \
	sh -c 'echo "$WORD $1 $PWD $(ulimit -n) $CFS_JOB_NAME"; echo error >&2; exec sleep 1000' sh '${HOME}%'
eventually 5 "the output is there" log_has hello '^two words ${HOME}% /cluster/w 333 hello$'
eventually 5 "so are the errors" log_has hello '^error$'
must_fail "there is a job hello already" job add hello -- true

step "it restarts after a failure, and the list says why it does not run"
signal_job hello KILL
await hello restarts 1
await hello state running
job add broken -- sh -c 'exit 3'
# The pause doubles, and a busy machine can miss the short ones.
await broken reason '*exited with status 3*restart follows after @(2|4|8|16) s'
must_fail "exited with status 3" job restart --wait broken
job add typo -- no-such-command
await typo reason '*did not start: no-such-command: No such file*'
job remove broken typo

step "stop ends it, and start begins it again"
job stop hello
must_be "its state" "$(field hello state)" stopped
for node in node1 node2 node3; do on $node sh -c '! pgrep -fx "sleep 1000"' || fail "it runs on $node"; done
job start --wait hello

step "it outlives its node"
node=$(field hello node)
asked=$(other_than "$node")
lab crash "$node"
await hello node "[!N]*[!${node#node}]" 6
await hello state running
eventually 10 "the log names the loss" log_has hello "the run before was lost with $node, and its last output may be missing"
must_be "such notes" "$(job logs hello | grep -c 'was lost')" 1
lab start "$node"
asked=node1
end_if_short

step "a server that hangs is restarted at the same address, and a job after it waits"
job add web --ip auto --check 'test -e up && python3 -c "import urllib.request as u; u.urlopen(\"http://$CFS_JOB_IP/\")"' \
	--check-interval 1s --check-timeout 2s -- python3 -m http.server 80
job add app --after web -- sleep 1001
await web reason 'its check has not passed yet'
must_be "why app waits" "$(field app reason)" "it starts after web, which is not ready"
must_fail "app starts after web" job remove web
must_fail "would wait for itself" job set web --after app
on node1 touch /cluster/w/up
await app state running
address=$(field web addresses)
signal_job web STOP
await web last_end 'its check did not end within 2 s' 20
await web state running
must_be "its address" "$(field web addresses)" "$address"
job stop web
must_fail "belongs to a declared job" on node1 cfs run --ip "$address" true
job remove web app

step "the list shows a check that fails, before the restart"
job add sick --count 2 --check 'test ! -e sick-$CFS_JOB_COPY' --check-interval 1s --property CheckFailures=100 --wait -- sleep 1013
on node1 touch /cluster/w/sick-2
await sick reason 'its check is failing on node*'
job list | grep '^sick  *running .* its check is failing' >/dev/null || fail "the list says: $(job list)"
on node1 rm /cluster/w/sick-2
await sick reason None
must_be "its restarts" "$(field sick restarts)" 0
job remove sick

step "copies and jobs that are apart get different nodes"
job add many --count 4 -- sh -c 'echo copy $CFS_JOB_COPY; exec sleep 1002'
await many reason 'each node that could take it has a copy already'
eventually 10 "three run" has_nodes many "None node1 node2 node3"
job set many --count 2 --nodes node1,node2 --wait
eventually 20 "two run" has_nodes many "node1 node2"
job add lone --apart many --wait -- sleep 1003
must_be "its node" "$(field lone node)" node3
must_fail "must stay apart from many" on node1 cfs migrate "$(field lone pid)" node1
job set lone --nodes node1
await lone reason 'it must stay apart from many*'
job remove many
await lone node node1
job remove lone

step "a job with a schedule runs once for each time"
job add ticks --every 2s -- sh -c 'echo $(date +%s) >>ticks'
job add never --calendar '2100-01-01 03:00' -- sh -c 'echo now >>never'
eventually 12 "it has run four times" has_lines ticks 4
job stop ticks
on node1 awk 'NR > 2 && $1 - before[NR - 2] < 2 { exit 1 } { before[NR] = $1 }' /cluster/w/ticks || fail "it has run too often"
must_be "the state of the other" "$(field never state)" scheduled
job restart --wait never
must_be "its runs" "$(on node1 cat /cluster/w/never)" now
job remove ticks never

step "exit status 0 finishes a job, unless it has left a daemon"
job add once --wait -- true
job add daemon --wait -- sh -c 'setsid sleep 1004 &'
await once state finished
sleep 3
must_be "the daemon's state" "$(field daemon state) $(field daemon restarts)" "running 0"
on "$(field daemon node)" pkill -fx 'sleep 1004'
await daemon restarts 1
job remove once daemon

step "--wait notices a command that fails after its start, and a job after a oneshot waits for its end"
must_fail "exited with status 4" job add late --wait -- sh -c 'sleep 0.5; exit 4'
must_fail "write --wait=5s" job add slip --wait 5s -- true
printf '[Unit]\nAfter=network.target\n[Service]\nType=oneshot\nExecStart=sh -c "sleep 3; touch /cluster/w/prepared"\n' | put prepare.service
printf '[Unit]\nAfter=prepare\n[Service]\nExecStart=ls /cluster/w/prepared\n' | put use.service
job apply --wait prepare.service use.service >/dev/null
job remove late use prepare

step "a job that is killed for its memory says so"
job add hog --property MemoryMax=32M -- python3 -c 'b"x" * (200 << 20)'
await hog last_end 'it *' 20
if [[ $(field hog last_end) == *"cannot be applied"* ]]; then
	skip_scene "the memory limit" "needs the memory controller"
elif (($(wc -l </proc/swaps) > 1)); then
	skip_scene "the memory limit" "needs a machine without swap"
else
	# With cgroup v1, another node of the lab may remove the group of a run too early.
	await hog last_end 'it was killed by signal 9 (Killed) after it exceeded its memory limit' 20
fi
job remove hog

step "a job cannot start one that would outlive it"
must_fail "exited with status 125" job add nested --wait -- cfs run sleep 1008
job remove nested

step "a scheduled run that cannot start on one node starts on another"
on node3 mkdir /run/only-here
job add nightly --calendar '2100-01-01 03:00' --dir /run/only-here -- touch /cluster/w/nightly 2>/dev/null
job restart nightly
eventually 20 "it has run" on node1 test -e /cluster/w/nightly
job remove nightly

step "a port follows --nodes"
job add port --nodes node1 --wait -- python3 -m http.server 8099
job set port --nodes node3 --wait
eventually 10 "node3 answers" on node2 bash -c ': </dev/tcp/10.99.0.3/8099'
job remove port

step "the log is rotated, and a reader follows it"
job add loud --wait -- sh -c 'until [ -e go ]; do sleep 0.1; done; seq 2600000; exec sleep 1005'
on node2 sh -c 'timeout 100 cfs job logs -f loud | grep -m1 -x 2600000' >/dev/null &
on node1 touch /cluster/w/go
wait $! || fail "the reader has missed the end"
on node1 sh -c '[ "$(cat /cluster/.jobs/0/loud.log* | wc -c)" -lt 17000000 ]' || fail "the log is too long"
job logs loud | awk '/^[0-9]+$/ { if (n++ > 1 && $1 != last + 1) exit 1; last = $1 } END { exit last != 2600000 }' || fail "the log has a gap"
job remove loud

step "unit files"
job show --file hello | put hello.job
pid=$(field hello pid)
must_be "applying what was shown" "$(job apply hello.job)" "hello: unchanged"
printf '[Service]\nExecStart=/bin/sleep \\\n  1006\n[Unit]\nAfter=hello\n' | put second.service
printf '[Service]\nExecStart=true\n\nRestart=often\nUMask=9\n' | put bad.job
must_fail "bad.job:4: Restart: often is not valid" job apply second.service bad.job
must_fail "bad.job:5: UMask: 9 is not valid" job apply bad.job
printf '[Service]\nExecStart=true\nUser=no-such-user\n[Cluster]\nApart=nothing\n' | put worse.job
must_fail "worse.job:3: User: there is no user" job apply worse.job
must_fail "worse.job:5: Apart: there is no job nothing" job apply worse.job
must_fail "there is no job second" job show second
must_be "a dry run" "$(job apply --dry-run second.service)" "second: would be added"
must_fail "second.service:5: After: there is no job hello" job apply --prune second.service
job apply --wait hello.job second.service >/dev/null
must_be "the pid of the job that has not changed" "$(field hello pid)" "$pid"
job set hello --env WORD=changed --wait
eventually 5 "it runs with the new setting" log_has hello '^changed '
must_be "pruning" "$(job apply --prune hello.job | paste -sd ,)" "second: removed,hello: changed"

step "users have their own jobs"
as_ann cfs job add hello --wait --env SECRET=swordfish -- sh -c 'echo "$(id -u) $SECRET"; exec sleep 1007'
eventually 5 "root reads her log" log_has 1234/hello '^1234 swordfish$'
must_be "what another user sees" "$(as_bob cfs job list --json | tr -d ' \n')" '{"quorum":true,"jobs":[]}'
must_fail "only root can" as_bob cfs job show 1234/hello
must_fail "Permission denied" as_bob cat /cluster/.jobs/1234/hello.log
must_fail "only root's jobs can run as another user" as_ann cfs job add boss --user root -- id
must_fail "a user can have 32 copies" as_ann cfs job add crowd --count 32 -- true
must_fail "no such range" as_ann cfs job add server --ip auto -- true
as_ann prlimit --nofile=200:200 cfs job add greedy --wait --property LimitNOFILE=5000 -- sh -c 'ulimit -Hn'
eventually 5 "her own limit holds" log_has 1234/greedy '^200$'
job set 1234/hello --env SECRET=other --wait
eventually 5 "root's change leaves it hers" log_has 1234/hello '^1234 other$'
job show --file 1234/hello | grep -qx 'User=1234' || fail "the file does not name her"
job show --file 1234/greedy | put greedy.job
must_fail "would run twice" job apply greedy.job

step "a run has only the groups that its user still has"
on node1 setpriv --reuid 65534 --regid 65534 --groups 4321 env -C /cluster/w cfs job add groups --wait -- id -G
eventually 5 "the group is gone" log_has 65534/groups '^65534$'

step "a name service that hangs holds up only the runs that need it"
on node3 sh -c 'mv /etc/group /etc/group.saved && mkfifo /etc/group'
job add patient --user 65534 --nodes node3 -- sh -c 'id -u; exec sleep 1009'
job add hasty --user 65534 --nodes node3 --property TimeoutStartSec=1s -- sleep 1010
await hasty last_end 'it did not start: the name service does not answer*'
job add other --nodes node3 --wait=30s -- sleep 1011
job add unwanted --user 65534 --nodes node3 -- sleep 1012
job stop unwanted
must_be "the states" "$(field patient state) $(field unwanted state)" "starting stopped"
on node3 sh -c 'mv /etc/group /etc/group.fifo && mv /etc/group.saved /etc/group && : <>/etc/group.fifo'
eventually 10 "the first has started" log_has patient '^65534$'
await hasty state running 20
! log_has unwanted 'has started' || fail "the job that was stopped has started"
job remove patient hasty other unwanted
