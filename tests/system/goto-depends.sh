#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What a process needs from other nodes: the file depends, and cfs migrate --dry-run.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program script
trap lab_cleanup EXIT

OWN_KINDS='^\(terminal\|pipe\|parent\|file\) '
depends() { on "$1" cat "/cluster/proc/$2/depends" | { grep "$OWN_KINDS" || true; } | sort; }	# NODE PID
as_nobody() { on "$1" setpriv --reuid 65534 --regid 65534 --clear-groups "${@:2}"; }
cpid_of() # NODE COMMAND-LINE
{
	eventually 30 "$2 runs" on "$1" pgrep -fx "$2" >/dev/null
	echo $((${1#node} * 4194304 + $(on "$1" pgrep -fx "$2")))
}
parent_of() { on node1 sed -n 's/^PPid:\t//p' "/cluster/proc/$1/status"; }
dry_run() { on node1 cfs migrate --dry-run --json "${@:2}" | python3 -c "import json, sys; r = json.load(sys.stdin); print($1)"; }

lab up 3

step "a daemon on /cluster"
on node1 sh -c 'cd /cluster && setsid -f sleep 1000 </dev/null >/dev/null 2>&1'
daemon=$(cpid_of node1 'sleep 1000')
must_be "its dependencies" "$(depends node2 "$daemon")" ""
must_fail "Permission denied" as_nobody node2 cat "/cluster/proc/$daemon/depends"

step "a member of a pipeline with a local file, at home"
on node1 sh -c 'exec </dev/null >/dev/null 2>&1; cd /cluster; echo text >"/tmp/my	notes"; sleep 1001 3<"/tmp/my	notes" | cat' &
pid=$(cpid_of node1 'sleep 1001')
parent=$(parent_of "$pid")
expected="file node1 /tmp/my\\011notes
parent node1 process $parent
pipe node1 standard output"
must_be "its dependencies" "$(depends node3 "$pid")" "$expected"
said=$(on node3 cfs migrate "$pid" node2 --dry-run)
must_be "the first line of a dry run" "${said%%$'\n'*}" "$pid can move to node2"
[[ $said == *"will depend on node1: pipe, standard output"* ]] || fail "the dry run said: $said"
must_be "a dry run as JSON" \
	"$(dry_run '[(o["pid"], o["node"], o["can_move"], o["reasons"]) for o in r], {"kind": "pipe", "node": "node1", "detail": "standard output"} in r[1]["depends"]' "$daemon" "$pid" node2)" \
	"[($daemon, 'node2', True, []), ($pid, 'node2', True, [])] True"
must_be "where it is after the dry runs" "$(on node1 cat "/cluster/proc/$pid/where")" node1

step "the same process, away"
on node1 cfs migrate "$pid" node2
must_be "its dependencies" "$(depends node3 "$pid")" "$expected"
must_be "what a second hop keeps" "$(dry_run '{d["node"] for d in r[0]["depends"]}' "$pid" node3)" "{'node1'}"
must_be "a dry run of its return" "$(on node1 cfs migrate -n "$pid" home | sed '/these differences/,$d')" "$pid can move to home"
on node1 sh -c "echo TERM >/cluster/proc/$pid/signal"

step "a terminal"
on node1 sh -c 'cd /cluster; sleep 2000 | script -qc "sleep 1002; :" /dev/null' >/dev/null 2>&1 &
pid=$(cpid_of node1 'sleep 1002')
expected="parent node1 process $(parent_of "$pid")
terminal node1 controlling terminal"
must_be "its dependencies at home" "$(depends node2 "$pid")" "$expected"
on node1 cfs migrate "$pid" node3
must_be "its dependencies away" "$(depends node2 "$pid")" "$expected"

step "a job of cfs run depends on the node of that command"
on node3 sh -c 'exec </dev/null >/dev/null 2>&1; cd /cluster; cfs run --node node2 sleep 1003 | cat' &
pid=$(cpid_of node2 'sleep 1003')
eventually 10 "the pipe leads to node3" on node1 grep -qx "pipe node3 standard output" "/cluster/proc/$pid/depends"

step "a user sees the details only of a process that is dumpable"
on node1 sh -c 'echo text >/tmp/secret; chmod 644 /tmp/secret'
for dumpable in 0 1; do
	as_nobody node1 sh -c 'cd /; exec setsid -f python3 -c "$0" 3</tmp/secret </dev/null >/dev/null 2>&1' "
import ctypes, time
ctypes.CDLL(None).prctl(4, $dumpable)  # PR_SET_DUMPABLE
ctypes.CDLL(None).prctl(15, b'dumpable$dumpable')  # PR_SET_NAME
time.sleep(1000)"
	eventually 30 "it runs" on node1 pgrep -x "dumpable$dumpable" >/dev/null
	pid=$((4194304 + $(on node1 pgrep -x "dumpable$dumpable")))
	expected="file node1"
	((!dumpable)) || expected+=" /tmp/secret"
	must_be "its file" "$(as_nobody node2 grep '^file' "/cluster/proc/$pid/depends")" "$expected"
	must_be "how often a dry run names the file" \
		"$(as_nobody node2 cfs migrate --dry-run "$pid" node2 | { grep -c /tmp/secret || true; })" "$dumpable"
done

step "a process that cannot move"
must_be "its dry run" "$({ dry_run 'r[0]["can_move"], r[0]["reasons"][0].split()[0], r[0]["depends"]' 1 node2 || true; })" "False init None"
must_fail "init process 1" on node1 cfs migrate --dry-run 1 node2
must_fail "--force cannot be combined" on node1 cfs migrate --json --force "$daemon" node2

step "a copy of the process's directory has both files, and moves nothing"
on node2 sh -c "cp -r /cluster/proc/$daemon /tmp/copy 2>/dev/null; test -e /tmp/copy/depends"
must_be "the copied progress" "$(on node2 cat /tmp/copy/progress)" "phase none"
must_be "the number of moves" "$(on node2 cat "/cluster/proc/$daemon/nmigs")" 0
