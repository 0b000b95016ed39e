#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Dry runs, progress and cancellation beside a node of 19acdda, which knows none of the new messages.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
requires_lab
out=$(mktemp -d -p /var/tmp)	# every node sees it
trap 'rm -rf "$out"' EXIT
stage_release 19acdda "$out/old"
trap 'remove_after_lab "$out"' EXIT

is_stopped() { on "$1" pgrep -x -r T cfs-migrated >/dev/null; }
is_on() { [[ $(on node1 cat "$proc/where") == "$1" ]]; }

lab up 3 --level 7 --no-start
install_programs node2 "$out/old"
lab start node1
lab start node2
CFS_FAULT=move_target_restored:stop lab start node3
eventually 60 "three replicas are in sync" copies_in_sync node1 3
pid=$(on node2 sh -c 'cd /cluster && { setsid sleep 1000 >/dev/null 2>&1 </dev/null & echo $((2 * 4194304 + $!)); }')
proc=/cluster/proc/$pid

step "a dry run falls back to the old request"
must_be "its output" "$(on node1 cfs migrate --dry-run "$pid" node3 2>"$out/err" | sed -n 1p)" "$pid can move to node3"
grep -q "older version of CFS, which cannot list" "$out/err" || fail "the dry run said: $(cat "$out/err")"
must_fail "No such file" on node1 cat "$proc/progress"

step "^C says that the move continues, and it does"
on node1 bash -c "echo \$\$ >/tmp/caller; exec cfs migrate $pid node3" 2>"$out/err" &
caller=$!
eventually 30 "cfs-migrated stops on node3" is_stopped node3
must_fail "cannot cancel a move" on node1 cfs migrate --cancel "$pid"
on node1 sh -c 'kill -INT $(cat /tmp/caller)'
wait "$caller" && fail "the interrupted command has succeeded"
grep -q "the move continues" "$out/err" || fail "the command said: $(cat "$out/err")"
on node3 pkill -CONT -x cfs-migrated
eventually 30 "the process arrives" is_on node3

step "the old command moves a process of a new node"
on node2 cfs migrate --dry-run "$pid" node1
on node2 cfs migrate "$pid" node1
is_on node1 || fail "the process is not on node1"
