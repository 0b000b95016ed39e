#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# An ordinary user's process moves and restarts with its resource limits, with or without CAP_SYS_RESOURCE.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program prlimit
requires_program setpriv
trap lab_cleanup EXIT

as_user=(setpriv --reuid 1234 --regid 1234 --clear-groups)
sleeper() { on "$1" pgrep -u 1234 -fx 'sleep 1001'; }
runs_on() { sleeper "$1" >/dev/null; }
is_gone() { ! runs_on "$1"; }
limits_on() { on "$1" cat "/proc/$(sleeper "$1")/limits"; }

lab up 2
on node1 install -d -o 1234 /cluster/w

step "a user moves a process of their own"
on node1 sh -c "cd /cluster/w; exec setsid -f prlimit --nofile=100:200 --core=0:4096 --cpu=5000:unlimited ${as_user[*]} sleep 1001 </dev/null >/dev/null 2>&1"
eventually 30 "it runs" runs_on node1
pid=$(sleeper node1)
limits=$(limits_on node1)
must_be "cantmove" "$(on node1 cat "/cluster/proc/$pid/cantmove")" ""
on node1 "${as_user[@]}" cfs checkpoint "$pid" /cluster/w/saved
on node1 "${as_user[@]}" cfs migrate "$pid" node2
must_be "its limits on node2" "$(limits_on node2)" "$limits"

step "and restarts it from a checkpoint"
on node2 kill "$(sleeper node2)"
eventually 30 "it has ended" is_gone node2
on node1 sh -c "cd /cluster/w; exec setsid -f ${as_user[*]} cfs restart --force saved </dev/null >restart.out 2>&1"
has_its_limits() { runs_on node1 && [[ $(limits_on node1) == "$limits" ]]; }
eventually 30 "it runs with its limits" has_its_limits

step "a node with lower hard limits"
pid=$(sleeper node1)
daemon=$(on node2 pgrep -x cfs-migrated)
on node2 prlimit --pid "$daemon" --core=0:1024 --sigpending=500:500
if (($((0x$(on node2 sed -n 's/CapEff:\t//p' "/proc/$daemon/status") >> 24 & 1)))); then
	on node1 cfs migrate "$pid" node2
	must_be "its limits, with CAP_SYS_RESOURCE" "$(limits_on node2)" "$limits"
	skip_scene "the refusal of a higher limit" "needs a daemon without CAP_SYS_RESOURCE"
	exit 0
fi
skip_scene "a move that raises a hard limit" "needs CAP_SYS_RESOURCE"
must_fail "node2: rlimit core " on node1 cfs migrate --dry-run "$pid" node2
must_fail "node2: rlimit core " on node1 cfs migrate "$pid" node2
must_fail "hard limit core" on node1 cfs restart --force --node node2 /cluster/w/saved
on node1 "${as_user[@]}" prlimit --pid "$pid" --core=0:1024
on node1 cfs migrate "$pid" node2
must_be "the limit that belongs to the node" "$(limits_on node2 | awk '/pending signals/ { print $4, $5 }')" "500 500"
