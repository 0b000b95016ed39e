#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The guests of tests/machines/run lose their power after `sync` and after `sync -f`, and then shut down in turn.
# tests/package/cluster.sh shuts them down at once.
# shellcheck disable=SC2016 # for the nodes' shells
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/../package/functions.sh"
on_machines || skip "needs the guests of tests/machines/run"
trap end_test EXIT

nodes=(node1 node2 node3)

# With Debian's allow-hotplug, a node mounts before it has its address. That mount must lack nothing.
boot_all()
{
	local node
	roots boot
	for node in "${nodes[@]}"; do
		must_be "the mount's type, device, ACLs and /proc, and the failed units of $node" "$(describe "$node")" "$described"
	done
}

describe() # NODE
{
	on "$1" sh -c 'findmnt -no FSTYPE,MAJ:MIN -M /cluster; getfattr --absolute-names -n system.cfs.acl /cluster
		ls /cluster/proc/cluster/members; systemctl --failed --plain --no-legend'
}

survives() # NODE COPY SYNC-COMMAND
{
	step "cp -r and $3 on $1, and all nodes lose their power"
	on "$1" sh -ec "cp -r /root/tree $2; $3"
	roots kill
	boot_all
	on node1 diff -r /root/tree "$2" || fail "$3 has not made the files durable"
	wait_until_whole
}

lab up 3
described=$(describe node1)
[[ $described == fuseblk.cfs*acl=\"1\"*/members ]] || fail "node1 begins as: $described"
for node in "${nodes[@]}"; do
	on "$node" sh -ec 'rm -rf /root/tree; mkdir -p /root/tree/sub; cd /root/tree
		awk "BEGIN { for (i = 1; i <= 100; i++) for (j = 0; j < i * 10; j++) print j >((i % 2 ? \"sub/\" : \"\") i) }"
		seq 500000 >large; sync'
done

survives node2 /cluster/synced sync
survives node3 /cluster/synced-f 'sync -f /cluster'

step "the primary shuts down while node1 writes, and while a login and a job use its mount"
[[ $(says node1 'f["server"]') == node3 ]] || on node1 cfs fs move root node3
start_writer node1
on node1 env -C /cluster cfs job add --wait --nodes node3 idle -- sleep 100000
on node3 sh -ec 'cd /cluster; setsid -f sleep 100000 </dev/null >held 2>&1; echo unsynced >last-node3'
roots poweroff node3
must_go_on node1
finish_loops node1

step "the others shut down in turn, so that the last one has no quorum"
for node in node1 node2; do on "$node" sh -c "echo unsynced >/cluster/last-$node"; done
roots poweroff node2
roots poweroff node1
must_have_shut_down_well "${nodes[@]}"
boot_all
must_have_stopped_units_well node2 node3
# Without a quorum, node1 cannot learn whether its last write is durable, and may say so.
SHUTDOWN_FAULTS=${SHUTDOWN_FAULTS/|may be lost/} must_have_stopped_units_well node1
must_be "the last writes" "$(on node2 sh -c 'cat /cluster/last-*' | xargs)" "unsynced unsynced unsynced"
wait_until_whole
