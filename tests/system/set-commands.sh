#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The commands that change settings say what they have changed, and what went with it.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program nft
trap lab_cleanup EXIT

cfs() { on node1 cfs "$@" </dev/null | tr -s ' '; }

lab up 1

step "jobs"
cfs job add report --calendar yearly --env A=1 -- true
must_be "the change" "$(cfs job set report --env B=2 --count 2)" "report: now Environment=B=2
report: now Count=2"
must_be "no change" "$(cfs job set report --count 2 --env B=2)" "report has these settings already"
[[ $(cfs job set report --every 1d) == *"report: was OnCalendar="* ]] || fail "the calendar went in silence"
must_fail "would become the job's command" cfs job set report count=3

step "addresses, balancing, shared memory and quota"
cfs ip add 10.99.0.70-10.99.0.79 --user 4321
must_be "the change" "$(cfs ip set 10.99.0.70-10.99.0.79 --group 4322)" "10.99.0.70-10.99.0.79: was for root, 4321
10.99.0.70-10.99.0.79: now for root, group 4322"
must_be "the switch" "$(cfs balance off 1)" "node1: balance=off"
must_be "the program" "$(cfs balance add make)" "make is on the list of balanced programs"
cfs shm create /cluster/table 4k
must_be "the mode" "$(cfs shm set /cluster/table --mode 60)" "/cluster/table: mode 060"
must_fail "this sets no limit" cfs quota grace 3d --soft 1G

step "services"
cfs service add web --address 10.99.0.80 --port 80
cfs service add mail --address 10.99.0.80 --port 25
[[ $(cfs service set web --directors node1) == *"mail: now directors node1"* ]] || fail "mail has changed in silence"
must_fail "server" cfs service set web --forwarding nat --server-port 81 --forwarding dr
