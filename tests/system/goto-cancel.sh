#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The progress of a move, and its cancellation in each phase. Fault points stop the target's
# cfs-migrated, so that a move stays in one phase until the test continues that daemon.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program tc
trap lab_cleanup EXIT

progress() { on "${2:-node1}" sed -n "s/^$1 //p" "$proc/progress"; }	# KEY [NODE]
is_in_phase() { [[ $(progress phase) == "$1" ]]; }
is_stopped() { on "$1" pgrep -x -r T cfs-migrated >/dev/null; }
continue_daemon() { on "$1" pkill -CONT -x cfs-migrated; }
has_no_job() { ! on "$1" pgrep -x cfs-job >/dev/null; }
has_ticked() { [[ $(on "$1" cat /cluster/gap) -lt $2 ]]; }
has_sent_more() { [[ $(progress sent) -gt $1 ]]; }
as_nobody() { on "$1" setpriv --reuid 65534 --regid 65534 --clear-groups "${@:2}"; }
must_contain() { [[ $1 == *"$2"* ]] || fail "expected to see \"$2\" in: $1"; }

# The process must answer: SIGUSR1 makes it write its longest pause anew.
must_run_on()
{
	eventually 10 "the move is over" is_in_phase none
	must_be "the process's node" "$(on node1 cat "$proc/where")" "$1"
	on "$1" sh -c "echo 999999999999 >/cluster/gap; echo USR1 >$proc/signal"
	eventually 10 "the process runs" has_ticked "$1" 999999999999
}

# Starts a shell on NODE whose pid is in /tmp/caller there, and whose output goes to /tmp/said.
start_caller() # NODE SCRIPT
{
	on "$1" bash -c "echo \$\$ >/tmp/caller; exec >/tmp/said 2>&1; $2" &
	caller=$!
}
signal_caller() { on "$1" sh -c "kill -$2 \$(cat /tmp/caller)"; }	# NODE SIGNAL

wait_for_stop() # NODE PHASE
{
	eventually 30 "cfs-migrated stops on $1" is_stopped "$1"
	eventually 10 "the move is in phase $2" is_in_phase "$2"
}

must_have_stayed() # TARGET
{
	must_run_on node1
	continue_daemon "$1"
	eventually 10 "$1 discards its copy" has_no_job "$1"
}

lab up 3 --no-start
lab start node1
for node in node2 node3; do
	CFS_FAULT=move_target_receiving:stop,move_target_restored:stop,move_target_resumed:stop lab start "$node"
done
eventually 60 "three replicas are in sync" copies_in_sync node1 3
start() { on node1 sh -c 'cd /cluster && { setsid "$@" >/dev/null 2>&1 </dev/null & echo $((4194304 + $!)); }' sh "$@"; }
pid=$(start "$CFS_BUILDDIR/tests/lib/ticker" 60 /cluster/gap)
other=$(start sleep 1000)
proc=/cluster/proc/$pid
eventually 30 "the process has filled its memory" on node1 test -s /cluster/gap

step "a process that does not move"
must_be "its progress" "$(as_nobody node3 cat "$proc/progress")" "phase none"
must_fail "the process is not being moved" on node2 cfs migrate --cancel "$pid"

step "SIGINT cancels a write to goto while the images are sent"
start_caller node3 "exec /bin/echo node2 >$proc/goto"
wait_for_stop node2 copy
for node in node1 node2 node3; do
	must_be "the way, seen from $node" "$(progress from "$node") $(progress to "$node")" "node1 node2"
done
must_fail "only root and the process's owner may cancel" as_nobody node3 cfs migrate --cancel "$pid"
signal_caller node3 INT
wait "$caller" && fail "the interrupted write has succeeded"
must_contain "$(on node3 cat "$proc/error")" "the move was cancelled, and the process continues on node1"
must_have_stayed node2
end_if_short

step "a terminal shows a bar, and ^C cancels while the target restores"
start_caller node3 "python3 $CFS_SRCDIR/tests/lib/type_interrupt.py restoring /tmp/type cfs migrate $pid $other node2"
wait_for_stop node2 restore
on node3 touch /tmp/type
wait "$caller"
said=$(on node3 cat /tmp/said)
must_contain "$said" "$pid to node2 (1 of 2) [####################] 100% 0 B left, restoring"
must_contain "$said" "pid $pid: the move was cancelled, and the process continues on node1"
must_contain "$said" "$other and the pids after it were not moved"
must_contain "$said" "ended with -2"
must_be "the second process's node" "$(on node1 cat "/cluster/proc/$other/where")" node1
must_have_stayed node2

step "a move outlives its caller, and --cancel ends it"
start_caller node1 "exec cfs migrate $pid node3"
wait_for_stop node3 copy
signal_caller node1 TERM
wait "$caller" && fail "the killed command has succeeded"
must_be "the output without a terminal" "$(on node1 cat /tmp/said)" ""
continue_daemon node3
eventually 30 "the move continues" is_in_phase restore
wait_for_stop node3 restore
on node2 cfs migrate --cancel "$pid"
must_have_stayed node3

step "after the commit, cfs migrate says that the move went through"
start_caller node1 "exec cfs migrate $pid node3"
eventually 30 "cfs-migrated stops on node3" is_stopped node3
must_fail "it is too late to cancel: the move to node3 is committed" on node1 cfs migrate --cancel "$pid"
signal_caller node1 INT
continue_daemon node3
wait "$caller" || true
must_be "what the command said" "$(on node1 cat /tmp/said)" "cfs migrate: it was too late to cancel: $pid has moved to node3"
must_run_on node3

step "and the write to goto succeeds"
start_caller node1 "trap 'echo interrupted' INT; echo node2 >$proc/goto && echo written"
eventually 30 "cfs-migrated stops on node2" is_stopped node2
signal_caller node1 INT
continue_daemon node2
wait "$caller"
must_be "what the shell said" "$(on node1 sort /tmp/said | xargs)" "interrupted written"
must_run_on node2

step "over a slow link the counters advance, and ^C cancels"
on node2 tc qdisc add dev eth0 root tbf rate 4mbit burst 64k latency 50ms
start_caller node2 "exec cfs migrate $pid home"
eventually 30 "the move has begun" on node2 grep -Eq '^sent [1-9]' "$proc/progress"
eventually 30 "more is sent" has_sent_more "$(progress sent)"
(($(progress left) > 1000000)) || fail "too little is left: $(on node2 cat "$proc/progress")"
signal_caller node2 INT
wait "$caller" && fail "the interrupted command has succeeded"
must_contain "$(on node2 cat /tmp/said)" "the move was cancelled, and the process continues on node2"
on node2 tc qdisc del dev eth0 root
must_run_on node2
eventually 30 "node1 discards its copy" has_no_job node1

step "an ordinary user cancels the move of a process of that user"
pid_of_user=$(start setpriv --reuid 65534 --regid 65534 --clear-groups python3 -c '
import os, time
memory = os.urandom(60 << 20)
open("/tmp/filled", "w").close()
time.sleep(1000)')
eventually 30 "the process has filled its memory" on node1 test -e /tmp/filled
on node1 tc qdisc add dev eth0 root tbf rate 4mbit burst 64k latency 50ms
start_caller node1 "exec cfs migrate --json $pid_of_user node3"
eventually 30 "--json prints the bytes" on node1 grep -Eq '"sent": [1-9][0-9]*, "left": [1-9]' /tmp/said
eventually 30 "the move has begun" as_nobody node1 grep -Eq '^sent [1-9]' "/cluster/proc/$pid_of_user/progress"
as_nobody node1 cfs migrate --cancel "$pid_of_user"
wait "$caller" && fail "the cancelled command has succeeded"
must_contain "$(on node1 cat /tmp/said)" "{\"pid\": $pid_of_user, \"node\": \"node3\", \"phase\": \"failed\"}"
on node1 tc qdisc del dev eth0 root
must_be "the process's node" "$(on node1 cat "/cluster/proc/$pid_of_user/where")" node1

step "several pids; one that fails does not stop the others"
must_fail "pid 4194303: there is no such process" on node1 cfs migrate "$pid" 4194303 "$other" node3
must_run_on node3
must_be "the second process's node" "$(on node1 cat "/cluster/proc/$other/where")" node3
