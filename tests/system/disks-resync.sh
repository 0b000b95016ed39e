#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The disk of the last in-sync replica dies during a resync. The stale replica keeps what it has.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
exec </dev/null
trap lab_cleanup EXIT

has_logged() { [[ $(lab log node2) =~ .*"pair: copying from"(.*) && ${BASH_REMATCH[1]} =~ $1 ]]; } # REGEX
tail_sum() { on node3 sh -c 'tail -c 8M "$0" | cksum' "$1"; }

lab up 3 --disk 400m
eventually 60 "three replicas are in sync" copies_in_sync node1 3
add_disk node1 a 2G
create_fs pair 48M --on node1,node2
on node3 cfs fs move pair node1
is_on node1 pair /run/a || fail "$(on node1 cfs disk list)"

step "node2 misses more than the log in memory holds"
on node3 cfs fs set pair rate=1M
stop_cfsd node2
on node3 dd if=/dev/urandom of=/cluster/pair/large bs=1M count=48 conv=notrunc,fsync status=none
lab start node2
eventually 60 "the resync runs" has_logged "pair: [0-9]+ keys seen"

step "the source's disk dies"
break_disk node1 a
eventually 90 "the resync has ended" has_logged "pair: (resync failed|resync stopped|complete)"
eventually 60 "the disk has failed" has_state node1 /run/a failed
on node1 cfs disk remove --give-up --no-wait /run/a
eventually 60 "node2 serves" has_logged "pair: serving"
must_be "the part that was not copied" "$(tail_sum /cluster/pair/large)" "$(tail_sum /tmp/pair/large)"
must_contain "$(on node3 cfs status || true)" "DATA LOSS: filesystem pair"
