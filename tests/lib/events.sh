# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2016  # The nodes' shells expand these.
#
# For the tests of events and hooks; after functions.sh.
hooks=/etc/cfs/hooks.d
events=/cluster/proc/cluster/events

as_user() { on "$1" setpriv --reuid="$2" --regid="$2" --clear-groups "${@:3}"; }	# NODE UID COMMAND...
has_line() { on "$1" grep -sqE -- "$3" "$2"; }	# NODE FILE PATTERN
await_line() { eventually 15 "$2 on $1 has: $3" has_line "$@"; }
await_event() { await_line "$1" "$events" "$2"; }	# NODE PATTERN

add_hook() # NODE SCRIPT EVENT/NAME...
{
	on "$1" sh -ec 'dir=$1 script=$2; shift 2
		for name; do
			printf "#!/bin/sh\n%s\n" "$script" | install -D /dev/stdin "$dir/$name"
		done' sh "$hooks" "${@:2}"
}

# Prints the cluster pid.
start_sleeper() # NODE UID
{
	as_user "$1" "$2" sh -c 'cd /cluster; setsid sleep 1000 >/dev/null 2>&1 </dev/null &
		until grep -qx sleep /proc/$!/comm; do sleep 0.1; done
		echo $(($(cat proc/cluster/nodenum) << 22 | $!))'
}
