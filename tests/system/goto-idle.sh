#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The helpers of a moved job do no work that grows with the number of the other jobs, or that a sleeping job does not need.
# A drain of many jobs would get slower with each move.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program strace
requires_program socat
trap lab_cleanup EXIT

start_sleeper() { on node1 sh -c 'cd /tmp; setsid $0 </dev/null >>out 2>&1 & echo $!' "${1:-sleep 1000}"; }

# Prints the system calls CALLS that all processes NAME make while COMMAND runs.
trace() # NODE NAME CALLS COMMAND
{
	on "$1" sh -c 'rm -f /run/trace /run/attached
		strace -f -o /run/trace -e "trace=$2" -p "$(pgrep -d, -x "$1")" 2>/run/attached & tracer=$!
		until grep -qs attached /run/attached; do sleep 0.1; done
		$3 >/dev/null; kill $tracer; wait; cat /run/trace' sh "${@:2}"
}

# True if NAME makes some of the CALLS in three seconds, and none fits PATTERN.
never_does() # NODE NAME CALLS PATTERN
{
	local calls
	calls=$(trace "$1" "$2" "$3" "sleep 3")
	[[ $calls ]] && ! grep -qE "$4" <<<"$calls"
}

lab up 2
on node1 cfs balance off
on node1 cfs migrate "$(start_sleeper)" node2

step "a job that sleeps"
eventually 5 "its descriptors are not read" never_does node2 cfs-home readlinkat,/poll readlinkat
eventually 5 "nor searched for inotify" never_does node2 cfs-home readlink,/poll 'readlink.*/fd/'
eventually 5 "its sockets are not listed" never_does node2 cfs-forward sendto,openat 'sendto|sockstat'

step "the ports that its gateway holds"
eventually 5 "they are not listed" never_does node1 cfs-forward recvfrom 'idiag_sport=htons\(6[0-9]{4}\)'
gateway=$(on node1 pgrep -x cfs-forward)
calls=$(trace node1 cfs-migrated openat "cfs migrate --dry-run $(start_sleeper) node2")
[[ $calls == *'"/proc/1/fd"'* ]] || fail "the plan has not looked at other processes"
[[ $calls != *"\"/proc/$gateway/fd\""* ]] || fail "the plan of another move looks at each of them"

step "gateways that start at once, as after a reboot"
second=$(start_sleeper)
on node1 cfs migrate "$second" node2
on node1 cfs migrate "$(start_sleeper 'socat TCP-LISTEN:7000 /dev/null')" node2
on node1 sh -c 'cat >/run/await-ports' <<-'END'
	until [ "$(ss -Hltn sport ge 49152 | wc -l)" -ge 3072 ]; do sleep 0.5; done
END
on node1 sh -c 'old=$(pgrep -x cfs-forward); kill -KILL $old
	until [ "$(pgrep -x cfs-forward | grep -cvxF "$old")" = 3 ]; do sleep 0.1; done'
must_be "the ports that they tried in vain" "$(trace node1 cfs-forward bind "sh /run/await-ports" | grep -c EADDRINUSE)" 0

step "a server without clients"
# A request for all states, as strace shows that of another namespace.
eventually 15 "its connections are not listed" never_does node2 cfs-forward sendto '\\x02\\x06\\x00\\x00\\xff'

step "a search for one process"
calls=$(trace node2 cfs-migrated openat "cfs migrate --dry-run $((4194304 + second)) node1")
must_be "the jobs that it reads" "$(grep -oE "/proc/($(on node2 pgrep -d'|' -x cfs-job))/task\"" <<<"$calls" | sort -u | wc -l)" 1
