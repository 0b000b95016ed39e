#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs run --restart while all nodes live: which ends lead to a restart, and what a new run gets.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program script
trap lab_cleanup EXIT

user() { on node1 setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/work bash -c "$1" </dev/null; }
expect() { must_be "the result of $1" "$(user "$1" | tr -d '\r' | paste -sd ' ')" "$2"; } # SCRIPT WORDS

# The cases spend their time in the back-off, so they run side by side.
cases=()
check() { expect "$@" & cases+=($!); }

lab up 2
on node1 install -d -o 1234 /cluster/work

step "wrong use"
must_fail "give a number from 0 to" on node1 cfs run --restart=many true
must_fail "as --restart=3" on node1 cfs run --restart 3 true
expect 'cfs run --restart ./missing 2>/dev/null; echo $?' 127

step "failures, up to the limit"
check 'cfs run --restart=2 sh -c "hostname; exit 3" 2>limit; echo $?; grep -o "in . s\|the limit" limit' \
	"node1 node2 node1 3 in 1 s in 2 s the limit"
check 'cfs run --restart sh -c "id -u; ! mkdir killed || kill -KILL \$\$" 2>/dev/null; echo $?' "1234 1234 0"
check 'cfs run --restart=1 sh -c "flock -n lock sh -c \"sleep 1000 & echo locked\"; [ \$(hostname) = node2 ]" 2>/dev/null' \
	"locked locked"
check 'echo node1 >/cluster/proc/$$/mignodes
	cfs run --lock --restart=1 sh -c "hostname; cat /cluster/proc/self/lock; false" 2>/dev/null' "node1 1 node1 1"

step "ends that are no failures"
check 'cfs run --restart echo once 2>&1; echo $?' "once 0"
check 'cfs run --restart sh -c "echo once; kill \$\$" & wait $! 2>/dev/null; echo $?' "once 143"
check 'cfs run --restart yes | head -n 1; echo ${PIPESTATUS[0]}' "y 141"
check 'cfs run --restart --pid sh -c "trap \"exit 1\" TERM; echo once; >ready; sleep 1000 & wait" 2>/dev/null &
	until [[ -e ready && $(readlink /proc/$!/exe) == *stub ]]; do sleep 0.1; done; kill $!; wait $!; echo $?' "once 1"
check '{ until [[ -s typing ]]; do sleep 0.1; done; printf "\\3"; } |
	SHELL=/bin/sh script -qc "exec cfs run --restart sh -c \"trap \\\"exit 1\\\" INT; echo once >>typing; while :; do sleep 0.1; done\"" /dev/null >/dev/null
	cat typing' once
check 'cfs run --restart=100 false 2>pause & until grep -qs "in 2 s" pause; do sleep 0.1; done
	kill $!; wait $! 2>/dev/null; grep -c "the limit" pause' 0

step "each run gets the whole input"
check 'seq 100000 | cfs run --restart=1 sh -c "wc -l; false" 2>piped; grep -c "warning.*if this node dies" piped' \
	"100000 100000 1"
check 'seq 5 >/tmp/input; { read -r; cfs run --restart=1 sh -c "wc -l; false"; } </tmp/input 2>/dev/null' "4 4"
check 'seq 5 >input; cfs run --restart=1 sh -c "wc -l; false" <input 2>shared; grep -c warning shared' "5 5 0"
check 'head -c 17M /dev/zero | cfs run --restart sh -c "wc -c; false" 2>large; grep -o "more than 16 MiB" large' \
	"17825792 more than 16 MiB"

step "each run gets the terminal"
check 'mkfifo /tmp/keys; SHELL=/bin/sh script -qc "cfs run -t --restart=1 sh -c \"test -t 0 && hostname; false\"" /dev/null <>/tmp/keys |
	grep -o "^node.\|tty connects" | sort' "node1 node2 tty connects"

for pid in "${cases[@]}"; do wait "$pid"; done
