#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
#   goto-kernels.sh [13-13|12-12|12-13]...
#
# An ordinary user's program that keeps writing and remapping its memory moves between the kernels of
# two Debian releases, there and back, and gives the result of its twin that nobody has disturbed.
# From Linux 6.12 its memory is copied while it runs, or fetched later. Then come the sockets that
# these kernels treat differently from newer ones.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
requires_program python3
trap guests_cleanup EXIT

program=$CFS_SRCDIR/tests/lib/remapping.py
declare -A LINUX=([12]=6.1 [13]=6.12) debian_of

as_user() { in_guest "$1" setpriv --reuid 1000 --regid 1000 --clear-groups sh -c "$2"; } # NODE COMMAND
output() { in_guest node1 cat /cluster/u/output; }
has_said() { (($(output | grep -c "^$1") >= $2)); } # WORD TIMES
runs_on() { [[ $(in_guest node1 cat "/cluster/proc/$pid/where") == "$1" ]]; }
holds_port() { [[ $(in_guest "$1" ss -Hltnp "sport = $2") == *cfs-forward* ]]; } # NODE PORT
is_greeted_by() { [[ $(in_guest node1 bash -c 'cat </dev/tcp/10.98.0.77/7001' 2>/dev/null) == "$1" ]]; } # NODE

# What an installed Debian sets at boot, and a guest does not.
set_sysctls() # NODE
{
	in_guest "$1" sysctl -q fs.protected_{hardlinks,symlinks,fifos}=1 fs.protected_regular=2 \
		fs.nr_open=1073741816 kernel.pid_max=4194304 vm.unprivileged_userfaultfd=0
}

check_doctor()
{
	local node found
	found=$({ in_guest node1 cfs doctor --json || true; } | python3 -c '
import json, sys
for f in json.load(sys.stdin)["findings"]:
    if f["check"] == "kernel":
        print(f["result"], f["node"], f["text"], f["remedy"])')
	for node in node1 node2; do
		if [[ ${debian_of[$node]} == 13 ]]; then
			[[ $found != *" $node "* ]] || fail "cfs doctor says: $found"
		else
			grep -q "^warning $node .*tracks writes.*backports" <<<"$found" || fail "cfs doctor says: $found"
		fi
	done
	[[ $found == ok* || $found == warning* ]] || fail "cfs doctor says: $found"
}

# CRIU's images hold what was copied during the pause.
check_move() # FROM TO
{
	local moved mb
	runs_on "$2" || fail "it is not on $2"
	moved=$(in_guest "$1" grep 'moved pid' /run/cfsd.log | tail -n 1)
	echo "$moved"
	mb=$(sed 's/.* ms, \([0-9]*\) MB.*/\1/' <<<"$moved")
	if [[ ${debian_of[$1]} == 13 ]]; then
		((mb < 16)) || fail "the memory was copied in the pause"
	else
		in_guest "$1" grep -q 'is stopped while memory is copied.*cannot track writes' /run/cfsd.log ||
			fail "the log of $1 does not explain the pause"
	fi
	as_user node1 "kill -USR1 $pid"
	eventually 60 "it goes on" has_said at $((++moves))
}

# Linux 6.1 does not list such a socket. Home must keep its port all the same.
check_bound_port()
{
	local bind='import socket, time; s = socket.socket(); s.bind(("127.0.0.1", 7000))'
	as_user node1 "cd /; setsid -f python3 -c '$bind; print(\"bound\", flush=True); time.sleep(9999)' </dev/null >>/cluster/u/output 2>&1"
	eventually 60 "it has the port" has_said bound 1
	as_user node1 "echo node2 >/cluster/proc/$(in_guest node1 pgrep -nx python3)/goto" || fail "the move to node2"
	eventually 10 "home holds the port" holds_port node1 7000
	must_fail "Address already in use" in_guest node1 python3 -c "$bind"
}

# The job's link has the same name as the node's.
check_own_address()
{
	local greeter='import os, socket
for client, _ in iter(socket.create_server(("", 7001)).accept, None): client.send(os.uname().nodename.encode()); client.close()'
	in_guest node1 cfs ip add 10.98.0.64/28
	in_guest node1 sh -c 'cd /; setsid -f cfs run --ip 10.98.0.77 python3 -c "$0" </dev/null >>/cluster/u/output 2>&1' "$greeter"
	eventually 60 "it answers" is_greeted_by node1
	in_guest node1 cfs migrate "$(in_guest node1 pgrep -nx python3)" node2 || fail "the move to node2"
	eventually 60 "it answers from node2" is_greeted_by node2
}

# The two kernels lay a ring out differently, so between them it stays, unharmed.
check_rings()
{
	local rings=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/migrate/move_rings
	as_user node1 "cd /cluster/u && setsid -f $rings 9999 </dev/null >>output 2>&1"
	eventually 60 "it has both rings" in_guest node1 sh -c '[ $(ls -l /proc/$(pgrep -x move_rings)/fd | grep -c io_uring) = 2 ]'
	pid=$(in_guest node1 pgrep -x move_rings)
	if [[ ${debian_of[node1]} == "${debian_of[node2]}" ]]; then
		as_user node1 "cfs migrate $pid node2 && cfs migrate $pid node1" || fail "the moves"
	else
		must_fail "lays a ring out differently" as_user node1 "cfs migrate $pid node2"
	fi
	as_user node1 'touch /cluster/u/moved'
	eventually 60 "it ends well" has_said PASS 1
}

# cfs-job mounts a file over each /proc/PID/stat, which newer kernels restrict.
check_children()
{
	local says='while sleep 1; do echo start $(cut -d " " -f 22 /proc/$$/stat); done' child count
	in_guest node1 sh -c 'cd /; setsid -f sh -c "sh -c \"\$0\"; :" "$0" </dev/null >>/cluster/u/output 2>&1' "$says"
	eventually 60 "the child runs" has_said start 1
	child=$(in_guest node1 pgrep -of '^sh -c while')
	in_guest node1 cfs migrate "$(in_guest node1 ps -o ppid= -p "$child" | xargs)" node2 || fail "the move to node2"
	count=$(output | grep -c ^start)
	eventually 60 "the child goes on" has_said start $((count + 2))
	must_be "its start times" "$(output | grep ^start | sort -u | wc -l)" 1
	in_guest node1 kill "$child"
	eventually 60 "the child has ended" in_guest node2 sh -c '! pgrep -f "^sh -c while"'
}

move_between() # DEBIAN-OF-NODE1 DEBIAN-OF-NODE2
{
	local node result steps
	debian_of=([node1]=$1 [node2]=$2) moves=0
	step "Linux ${LINUX[$1]} and Linux ${LINUX[$2]}"
	slow_guests_up 2 --debian "node1=$1" --debian "node2=$2"
	for node in node1 node2; do
		must_be "the kernel of $node" "$(in_guest $node uname -r | cut -d . -f 1,2)" "${LINUX[${debian_of[$node]}]}"
		set_sysctls $node
	done
	guests cluster
	check_doctor
	in_guest node1 install -d -o 1000 /cluster/u
	as_user node1 "cd /cluster/u && setsid -f python3 $program </dev/null >>output 2>&1"
	eventually 60 "it is ready" has_said ready 1
	pid=$(in_guest node1 pgrep -x python3)

	step "there and back"
	as_user node1 "echo node2 >/cluster/proc/$pid/goto" || fail "the move to node2"
	check_move node1 node2
	as_user node1 "echo node1 >/cluster/proc/$pid/goto" || fail "the move back"
	check_move node2 node1

	step "the same with --lazy"
	as_user node1 "cfs migrate --lazy $pid node2" || fail "the lazy move to node2"
	check_move node1 node2
	as_user node1 "cfs migrate --lazy $pid node1" || fail "the lazy move back"
	check_move node2 node1

	as_user node1 "kill $pid"
	eventually 60 "it ends" has_said result 1
	result=$(output | tail -n 1)
	read -r _ steps _ <<<"$result"
	must_be "its result" "$result" "$(python3 "$program" "$steps" | tail -n 1)"
	step "$result, as its twin's"

	step "a port that a process has only bound"
	check_bound_port
	step "a job with an address of its own"
	check_own_address
	step "a child keeps its start time, and can be signalled at home"
	check_children
	step "rings of io_uring"
	check_rings
	guests down
}

(($#)) || set -- 13-13 12-12 12-13
for pair; do
	[[ $pair == 1[23]-1[23] ]] || fail "$pair names no two releases: give 13-13, 12-12 or 12-13"
	move_between "${pair%-*}" "${pair#*-}"
done
