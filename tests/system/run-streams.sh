#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# An ordinary user's job can open its standard streams by name, and writes a file of the cluster
# itself where that gives the same result.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program script
trap lab_cleanup EXIT

gives() # EXPECTED SCRIPT
{
	must_be "the output of $2" "$(on node1 setpriv --reuid 1234 --regid 1234 --clear-groups \
		env -C /cluster/work SHELL=/bin/sh bash -c "exec </dev/null; $2" </dev/null 2>&1 | tr -d '\r')" "$1"
}

lab up 2
on node1 install -d -o 1234 /cluster/work
on node1 tee /cluster/work/by-name >/dev/null <<'END'
read -r word </dev/stdin; echo "$word" >/dev/stdout; echo err >/dev/stderr
END
on node1 tee /cluster/work/seek.py >/dev/null <<'END'
import os
os.write(1, b"....body\n")
os.pwrite(1, b"head", 0)
END

step "pipes and terminals, under cfs run"
gives $'in\nerr' 'echo in | cfs run --node node2 sh by-name 2>&1 | cat'
gives $'out\nerr' 'script -qc "cfs run -t --node node2 sh -c \"echo out >/dev/stdout; echo err >/dev/stderr\"" /dev/null'

step "and after one move, or two"
move='echo node2 >/cluster/proc/$$/goto; hostname'
gives $'node2\nin\nerr' "echo in | sh -c '$move; . ./by-name' 2>&1 | cat"
gives $'node2\nnode1\nin\nerr' "echo in | sh -c '$move; ${move/node2/node1}; . ./by-name' 2>&1 | cat"
gives $'node2\ninner' "bash -c 'exec 5< <(echo inner); wait \$!; $move; cat /dev/fd/5' 2>&1 | cat"
gives $'node2\nnode1' "sh -c 'exec 7>&1 >/dev/null 2>&1; $move >&7; ${move/node2/node1} >&7' | cat"
gives $'node2\nerr' "echo '$move; echo err >/dev/stderr' >moves; script -qc 'sh moves; :' /dev/null"

step "the job writes a log itself, in turn with the script"
gives $'one\n/cluster/work/log\nthree' '{ echo one; cfs run --node node2 readlink /proc/self/fd/1; echo three; } >log 2>&1; cat log'

step "it can seek in an output that is its own"
gives headbody 'cfs run --node node2 python3 seek.py >own; cat own'

step "an output that it shares loses nothing"
gives $'one\ntwo\nthree' '{ echo one; cfs run --node node2 echo two; echo three; } >shared; cat shared'
gives 6 '(for i in 1 2 3 4 5 6; do cfs run --node node2 echo $i & done >all) 2>&1 | cat; sort -u all | wc -l'

step "only a dry run mentions other writers to the same pipe"
gives $'1\n0' '{ sleep 1001 & a=$!; sleep 1002 & b=$!
	cfs migrate --dry-run $a node2 | grep -c "other writers to the same pipe"
	cfs migrate $a node2 2>&1 | grep -c .; kill $a $b; } </dev/null 2>/dev/null | cat'
