#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A pair says that it is unprotected while it has local files, or shares a file with another writer.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/pairs.sh
. "$CFS_SRCDIR/tests/lib/pairs.sh"
requires_lab
trap lab_cleanup EXIT

order() { on node1 sh -c 'echo "$0" >/cluster/order.new; mv /cluster/order.new "/cluster/order$1"' "$1" $((++orders)); }
is_unprotected_by() { pair_is state unprotected && [[ $(pair_field reason) == *"$1"* ]]; }
orders=0

lab up 3
eventually 30 "the files have their replicas" copies_in_sync node1 3

step "a file or directory from the job's first moment counts"
must_fail "/tmp/early: the job has written it" paired --node node2 sh -c 'echo >/tmp/early; sleep 20'
must_fail "/tmp/dir: the job has written it" paired --node node2 sh -c 'mkdir /tmp/dir; sleep 20'

on node1 tee /cluster/obey >/dev/null <<'END'
for n in $(seq 99); do
	until [ -e order$n ]; do sleep 0.1; done
	. ./order$n
done
END
start_paired --epoch 200 --node node2 sh obey

step "files that are gone, caches and the files of other programs do not"
order 'rm $(mktemp); mkdir -p /tmp/__pycache__; echo >/tmp/__pycache__/x; echo tidy'
on node2 sh -c 'mkdir /tmp/other; echo >/tmp/other/file'
eventually 10 "the job has obeyed" has_printed tidy
sleep 3
pair_is state protected || fail "$(proc_file pair)"
! has_said warning || fail "$(on node1 cat /tmp/err)"

step "a closed file counts under its new name, and after a move, until it is removed"
order 'echo >/tmp/new; mv /tmp/new /tmp/list'
eventually 10 "the job is unprotected" is_unprotected_by /tmp/list
eventually 5 "cfs run warns" has_said "warning.*/tmp/list"
on node1 cfs migrate "$pid" node3
eventually 10 "the job is still unprotected" is_unprotected_by /tmp/list
order 'rm /tmp/list'
eventually 40 "the job is protected" pair_is state protected

step "so does a file that it writes at home after the move"
order 'echo >/tmp/later'
eventually 10 "the job is unprotected" is_unprotected_by /tmp/later
order 'rm /tmp/later'
eventually 40 "the job is protected" pair_is state protected

step "and a directory that it makes there"
order 'mkdir /tmp/.cache /tmp/empty'
eventually 10 "the job is unprotected" is_unprotected_by /tmp/empty
on node1 cfs migrate "$pid" node1
sleep 2
eventually 10 "the job is unprotected after another move" is_unprotected_by /tmp/empty
must_be "the warning of a job that was paired from its start" "$(pair_field warning)" ""
order 'rmdir /tmp/empty'
eventually 40 "the job is protected" pair_is state protected
order 'exit 3'
ends_with 3 tidy

step "a log with a second writer"
start_paired --epoch 200 --node node2 sh -c 'until [ -e stop ]; do echo job >>log; sleep 0.1; done; echo end; exit 4'
ON_LIMIT=100 on node3 sh -c 'cd /cluster; for _ in $(seq 800); do [ ! -e quiet ] || break; echo other >>log; sleep 0.1; done' &
eventually 10 "the job is unprotected" is_unprotected_by "changed /cluster/log"
eventually 5 "cfs run warns" has_said "warning.*/cluster/log"

step "the standby leaves that job to its node, which is only cut off"
lab cut node2
eventually 20 "it declines" on node1 sh -c 'cfs events | grep -q "not taken over from node2"'
lab heal node2
on node1 touch /cluster/quiet
wait $!
eventually 60 "the job is protected without the other writer" pair_is state protected
runs_on node2 || fail "the job has left node2"
on node1 touch /cluster/stop
ends_with 4 end
