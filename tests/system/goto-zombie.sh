#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The zombie that reserves the pid of a moved process goes when its job has ended, also when nobody
# announces the end.  That of a job that still runs stays.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

is_reserved() { [[ $(on node1 cat "/proc/$1/comm" 2>/dev/null) == cfs-moved ]]; }
is_free() { ! on node1 test -e "/proc/$1"; }
move_script() # NAME: sets child, which has moved along and ended
{
	on node1 sh -c "cd /cluster; exec setsid -f sh -c 'sleep 1000 & echo \$\$ \$! >$1; wait; exec sleep 1000' \\
		</dev/null >/dev/null 2>&1"
	eventually 30 "$1 runs" on node1 test -s "/cluster/$1"
	read -r script child < <(on node1 cat "/cluster/$1")
	eventually 30 "$1 sleeps" on node1 grep -qx sleep "/proc/$child/comm"
	on node1 cfs migrate "$script" node2
	on node1 kill "$child"
	eventually 30 "pid $child is reserved" is_reserved "$child"
}

lab up 2
move_script ends
ended=$child
job=$(on node2 pgrep -x cfs-job)
move_script stays

step "a job dies while no cfs-migrated watches it"
daemon=$(on node2 pgrep -x cfs-migrated)
on node2 kill -STOP "$daemon"
on node2 kill -KILL "$job"
eventually 30 "the job is dead" on node2 grep -q '^State:.Z' "/proc/$job/status"
on node2 kill -KILL "$daemon"
eventually 60 "pid $ended is free" is_free "$ended"
is_reserved "$child" || fail "pid $child of the job that runs is not reserved"

step "a saved process that is a zombie does not prevent its restart"
on node1 sh -c 'cd /cluster; exec setsid -f sh -c "setsid sleep 1001 & exec sleep 1002" \
	</dev/null >/dev/null 2>&1'
eventually 30 "its parent sleeps" on node1 pgrep -fx 'sleep 1002' >/dev/null
eventually 30 "it sleeps" on node1 pgrep -fx 'sleep 1001' >/dev/null
pid=$(on node1 pgrep -fx 'sleep 1001')
on node1 cfs checkpoint "$pid" /cluster/saved
on node1 kill "$pid"
eventually 30 "it is a zombie" on node1 grep -q '^State:.Z' "/proc/$pid/status"
on node1 sh -c 'exec setsid -f cfs restart /cluster/saved </dev/null >/cluster/said 2>&1'
is_restarted()
{
	! on node1 grep "still runs" /cluster/said || fail "the restart was refused"
	on node1 pgrep -fx 'sleep 1001' >/dev/null
}
eventually 30 "it runs again" is_restarted
