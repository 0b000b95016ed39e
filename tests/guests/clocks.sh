#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Two nodes whose clocks are two days apart: they join and share files.  Then the one that serves loses its power, and the
# other, to which all that happened is two days old, goes on: each change is made once, what was open or locked stays so.
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
trap guests_cleanup EXIT

date_of() { in_guest "$1" date +%s; }
server() { in_guest node2 cfs status --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["filesystems"][0]["server"])'; }
out=$(mktemp)

guests up 2
guests kill node2
guests boot node2 --clock '+2 days'
step "they join, and share files"
guests cluster
(($(date_of node2) - $(date_of node1) > 172000)) || fail "the clocks are not days apart"
in_guest node1 sh -c 'echo "of node1" >/cluster/a'
in_guest node2 sh -c 'echo "of node2" >>/cluster/a'
must_be "the file of both" "$(in_guest node1 cat /cluster/a)" $'of node1\nof node2'

step "node1, which serves, loses its power; node2 has to go on"
must_be "the server" "$(server)" node1
in_guest node2 mkdir /cluster/work
ON_LIMIT=600 in_guest node2 python3 "$CFS_SRCDIR/tests/lib/restarts.py" /cluster/work >"$out" 2>&1 &
worker=$!
eventually 120 "the workers are at it" in_guest node2 test -e /cluster/work/locks/lock -a -e /cluster/work/listing
sleep 2
guests kill node1
guests boot node1
guests start node1
# Two nodes have a quorum only now, and the new leader waits for leases to end before it names a server.
is_served_by() { [[ $(server) == "$1" ]]; }
eventually 30 "node2 serves" is_served_by node2
in_guest node1 touch /cluster/work/stop
wait "$worker" || fail "$(cat "$out")"
step "   $(tr '\n' ' ' <"$out")"
rm -f "$out"
