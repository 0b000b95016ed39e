#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Declared jobs take the units that people have, and keep their promise where those meet drains,
# renamed nodes and quota.
# shellcheck disable=SC2016 # for the jobs' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/declared.sh"
requires_lab
requires_program python3
requires_program socat
trap lab_cleanup EXIT

put() { on node1 tee "/cluster/w/$1" >/dev/null; }
as_ann() { on node1 setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/w "$@"; }
has() { [[ $(on node1 cat "/cluster/w/$1" 2>/dev/null | xargs) == "$2" ]]; } # FILE WORDS
must_have() { has "$@" || fail "$1 has: $(on node1 cat "/cluster/w/$1" | xargs); expected: $2"; }

lab up 3
on node1 install -d -m 777 /cluster/w /cluster/w/units

step "the steps of a unit run in order, and the job after it waits for them"
printf '# comment\nWORD="two words"\nexport NOT=this\nOPTIONS = a b \n' | put variables
put units/steps.service <<-'END'
	[Unit]
	After=network.target syslog.target
	Wants=network-online.target
	[Service]
	WorkingDirectory=/cluster/w
	EnvironmentFile=/cluster/w/variables
	EnvironmentFile=-/cluster/w/none
	ExecStartPre=-/bin/false
	ExecStartPre=/bin/sh -c 'sleep 1; echo pre $$# >>order' sh $OPTIONS
	ExecStart=/bin/sh -c 'trap "echo signal >>order; exit" INT; echo $$$$ >pid; echo ${WORD} $$NOT >>order; while :; do sleep 0.1; done'
	ExecStop=/bin/sh -c '[ $$0 = $$(cat pid) ] && echo stop >>order' $MAINPID
	ExecStopPost=/bin/sh -c 'echo post $$SERVICE_RESULT >>order'
	KillSignal=SIGINT
	RestartSec=2500ms
	[Cluster]
	Check=test "$WORD" = "two words"
	Nodes=node2,node3
END
printf '[Unit]\nAfter=steps.service\n[Service]\nType=oneshot\nExecStart=grep -q pre /cluster/w/order\nRestart=no\n' | put units/later.service
printf '[Service]\nType=oneshot\nExecStart=touch /cluster/w/ran\n' | put units/nightly.service
printf '[Timer]\nOnCalendar=0 3 29 2 * Asia/Tokyo\nRandomizedDelaySec=1h\n[Install]\nWantedBy=timers.target\n' | put units/nightly.timer
job apply --wait units >/dev/null
must_be "the states" "$(field later state) $(field nightly state)" "finished scheduled"
must_be "the same files" "$(job apply units | cut -d ' ' -f 2 | xargs)" "unchanged unchanged unchanged"
on node1 cfs migrate "$(field steps pid)" node3 2>/dev/null
job stop steps
must_have order "pre 2 two words stop signal post success"
job remove later nightly

step "RestartSec counts, and a failed step fails the run"
on node1 rm /cluster/w/order
job set steps --property ExecStartPre=/bin/false >/dev/null
job start steps
await steps reason '*exited with status 1*restart follows after 3 s'
log_has steps 'ExecStartPre=/bin/false has failed' || fail "the log does not name the step"
job remove steps
must_be "what has run" "$(on node1 sort -u /cluster/w/order)" "post exit-code"

step "a job is ready when it says so, and a daemon stays under its steps"
job add told --property Type=notify -- sh -c 'until [ -e go ]; do sleep 0.1; done
	echo READY=1 | socat -u - ABSTRACT-SENDTO:${NOTIFY_SOCKET#@}; exec sleep 1000'
await told reason 'it has not started yet*'
on node1 touch /cluster/w/go
await told state running
job add daemon --wait --property 'ExecStop=sh -c "ps -o comm= ${MAINPID} >stopped"' -- sh -c 'setsid sleep 1001 &'
job remove told daemon
must_have stopped sleep

step "root can end a stop that a user has made endless"
as_ann cfs job add endless --wait --property 'ExecStop=sleep 1000' --property TimeoutStopSec=infinity -- sleep 1000
! on node1 timeout 1 cfs job remove 1234/endless || fail "it has ended"
must_fail "is being removed" job set 1234/endless --property TimeoutStopSec=1
! on node1 timeout 1 cfs job stop 1234/endless || fail "it has ended"
job set 1234/endless --property TimeoutStopSec=1 >/dev/null
await 1234/endless state stopped 20
job remove 1234/endless
on node1 rm -r /cluster/.jobs/1234

step "a command whose work another daemon does is refused"
must_fail "--image" job add engine -- /usr/bin/docker run --rm app
must_fail "--compose" job add engine -- sudo env A=1 docker compose up
must_fail "cfs job apply" job add engine -- systemctl start nginx
job add engine --calendar 2100-01-01 --allow-external -- docker run app
[[ $(on node1 cfs doctor || true) != *"job engine"* ]] || fail "the doctor names a job that was allowed"
job set engine --property AllowExternal= >/dev/null
[[ $(on node1 cfs doctor || true) == *"job engine calls docker run"* ]] || fail "the doctor does not name the job"
job remove engine
must_fail "no time zone Mars/Olympus" job add zone --calendar '03:00 Mars/Olympus' -- true

step "a check sees its job's files, sockets and pids, also after a move, and leaves no process"
put server.py <<-'END'
	import os, socket
	print(os.getpid(), file=open("/tmp/server.pid", "w"), flush=True)
	server = socket.socket(socket.AF_UNIX)
	server.bind("/tmp/server.sock")
	server.listen()
	while True:
	    server.accept()[0].close()
END
job add server --wait --nodes node2 --check-interval 1s --check-timeout 30s --property CheckFailures=2 --check \
	'setsid sleep 1002 & grep -q server.py /proc/$(cat /tmp/server.pid)/cmdline && socat -u /dev/null UNIX:/tmp/server.sock && echo >>checks' \
	-- python3 server.py
job set server --nodes node2,node3 >/dev/null
[[ $(on node1 cfs node drain node2) == *"server continues on node3"* ]] || fail "it has not moved: $(job logs server)"
on node1 rm /cluster/w/checks
eventually 10 "three checks pass" on node1 sh -c '[ "$(cat /cluster/w/checks 2>/dev/null | wc -l)" -ge 3 ]'
must_be "its restarts" "$(field server restarts)" 0
(($(on node3 pgrep -cfx 'sleep 1002') <= 1)) || fail "the checks have left processes"
job remove server
on node1 cfs node drain --undo node2 >/dev/null

step "a user can read their log, and store nothing beside it"
on node1 sh -c 'install -d /cluster/.jobs; install -d -o 1234 -m 700 /cluster/.jobs/1234; echo secret >/cluster/secret'
as_ann sh -c 'echo earlier >/cluster/.jobs/1234/hello.log'
on node1 ln /cluster/secret /cluster/.jobs/1234/trap.log
as_ann cfs job add hello --wait --restart no -- echo hello
as_ann cfs job add trap --wait --restart no -- echo hello
must_be "her log" "$(as_ann cfs job logs hello | grep -v ^cfs: | xargs)" "earlier hello"
must_be "the linked file" "$(on node1 cat /cluster/secret)" secret
for name in other hello.log; do must_fail "Permission denied" as_ann sh -c "echo >>/cluster/.jobs/1234/$name"; done
must_fail "not permitted" as_ann chmod 777 /cluster/.jobs/1234
on node1 sh -c 'cd /cluster/.jobs/1234; seq 124 | xargs touch -d 2020-01-01'
as_ann cfs job add more --wait --restart no -- echo hello
must_be "her files" "$(on node1 ls /cluster/.jobs/1234 | wc -l)" 128

step "a definition follows a node's new name, and the machine that replaces it"
job add pinned --wait --nodes node3 -- sleep 1003
on node1 cfs node rename node3 third >/dev/null
must_be "its nodes" "$(job show --file pinned | grep ^Nodes)" Nodes=third
job set pinned --description renamed >/dev/null
lab crash node3
on node1 cfs node rename third node3 >/dev/null
sleep 2
eventually 10 "node3 is down" is_state node3 DOWN
on node1 cfs node remove node3 >/dev/null
await pinned reason 'none of its nodes*'
on node3 sh -c 'find /var/lib/cfs -mindepth 1 -delete'
on node3 cfs join 10.99.0.1 "$(on node1 cfs token)" --name node3 --address 10.99.0.3 >/dev/null
lab start node3
await pinned state running 20
