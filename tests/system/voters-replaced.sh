#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The leader and another voter die for good. Two new nodes get their votes, so that the cluster
# survives two more deaths.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

lab up 5
eventually 60 "all nodes vote" has_voters 5
leader=$(says node1 's["leader"]')
other=$(printf 'node%d\n' 5 4 | grep -vx "$leader" | head -n 1)
mapfile -t old < <(printf 'node%d\n' 1 2 3 4 5 | grep -vx -e "$leader" -e "$other")
here=${old[0]}
eventually 60 "three replicas are in sync" copies_in_sync "$here" 3
kill_nodes "$leader" "$other"
for node in "$leader" "$other"; do
	eventually 60 "$node is removed" cfs node remove "$node" >/dev/null
	on "$node" find /var/lib/cfs -mindepth 1 -delete
	on "$node" cfs join "10.99.0.${here#node}" "$(cfs token)" --name "$node" --address "10.99.0.${node#node}" >/dev/null
	lab start "$node"
done
eventually 60 "all nodes vote again" has_voters 5
await_health
kill_nodes "${old[@]:1}"
eventually 60 "the cluster takes changes" cfs fs rebuild-after 2h >/dev/null
