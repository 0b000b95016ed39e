# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests of process pairs, after functions.sh. $pid is the job, and $ASK a node that is up.
pid=
ASK=node1

paired() { ON_LIMIT=60 on node1 env -C /cluster cfs run --pair "$@"; }
proc_file() { ON_LIMIT=20 on "$ASK" cat "/cluster/proc/$pid/$1" 2>/dev/null; }
pair_field() { proc_file pair | sed -n "s/^$1 //p"; }
pair_is() { [[ $(pair_field "$1") == "$2" ]]; } # FIELD VALUE
runs_on() { [[ $(proc_file where) == "$1" ]]; }
await_protection() { eventually 15 "the job is protected" pair_is state protected; }

# Prints the reason of a refusal.
# shellcheck disable=SC2016 # for the node's shell
write_pair() { on "$ASK" sh -c 'echo "$1" >"$0/pair" || { cat "$0/error" >&2; exit 1; }' "/cluster/proc/$pid" "$1"; }

# As in a loss of power, no connection is closed.
power_off() { lab cut "$1" && lab crash "$1"; }
power_on()
{
	lab heal "$1"
	lab start "$1"
	eventually 30 "the files have their replicas" copies_in_sync "$1" 3
}

# cfs run --pair on node1, in the background. It leaves /tmp/out, /tmp/err and /tmp/status there.
# shellcheck disable=SC2016 # for the node's shell
start_paired()
{
	on node1 rm -f /tmp/out /tmp/err /tmp/status
	on node1 sh -c 'cd /cluster; (cfs run --pair --pid "$@" >/tmp/out 2>/tmp/err; echo $? >/tmp/status) </dev/null >/dev/null 2>&1 &' - "$@"
	eventually 30 "cfs run answers" on node1 test -s /tmp/err
	pid=$(on node1 head -n 1 /tmp/err)
	[[ $pid =~ ^[0-9]+$ ]] || fail "$pid"
}
has_said() { on node1 grep -q -- "$1" /tmp/err; }
has_printed() { on node1 grep -qx -- "$1" /tmp/out; }
ends_with() # STATUS OUTPUT
{
	eventually 40 "cfs run ends" on node1 test -s /tmp/status
	must_be "the status and output ($(on node1 cat /tmp/err))" "$(on node1 cat /tmp/status /tmp/out | xargs)" "$*"
}
