#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs run --pair waits through an outage of the whole network, and loses nothing.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/pairs.sh
. "$CFS_SRCDIR/tests/lib/pairs.sh"
requires_lab
trap lab_cleanup EXIT

lab up 3
eventually 30 "the files have their replicas" copies_in_sync node1 3
start_paired --node node2 sh -c 'echo first; until [ -e go ]; do sleep 0.5; done; echo last; exit 7'
eventually 10 "the job prints" has_printed first

step "the outage is longer than a job waits for a cfs run whose node is dead"
for node in node1 node2 node3; do lab cut $node; done
sleep 80
has_said "waits for it to find the paired job" || fail "cfs run says: $(on node1 cat /tmp/err)"
for node in node1 node2 node3; do lab heal $node; done
eventually 60 "the job is protected" pair_is state protected
on node1 touch /cluster/go
ends_with 7 first last
