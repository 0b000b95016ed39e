#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The disk under one node's /var/lib/cfs hangs. The other nodes go on without that node, whatever
# its roles are, and it returns with its disk.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program fsfreeze
requires_program mkfs.ext4
[[ -e /dev/loop-control ]] || skip "needs loop devices"
exec </dev/null

hung=
# Nothing can kill a process that waits for a frozen filesystem.
clean_up()
{
	local status=$?
	set +e
	[[ -z $hung ]] || on "$hung" fsfreeze -u /run/disk
	(exit $status)
	lab_cleanup
}
trap clean_up EXIT

other=node1
is_healthy() { on $other cfs status --check >/dev/null; }
is_down() { [[ $(says $other "*[n['state'] for n in s['nodes'] if n['name'] == '$hung']") == DOWN ]]; }
serves_volume() { [[ $(on $other cfs fs volumes | awk '{ print $3 }') == *"$1"* ]]; }

# In the background, because no signal ends a write that waits for the cluster.
write_large() # NODE NAME
{
	on "$1" sh -c '(seq 2000000 | dd of="/cluster/$0" bs=1M iflag=fullblock conv=fsync && touch "/tmp/$0") >/dev/null 2>&1 &' "$2"
	eventually 60 "$1 has written $2" on "$1" test -e "/tmp/$2"
}

freeze() # NODE
{
	on "$1" sh -c 'mountpoint -q /run/disk && fsfreeze -f /run/disk'
	hung=$1
}

thaw()
{
	on "$hung" fsfreeze -u /run/disk
	hung=
	eventually 90 "the cluster is healthy again" is_healthy
}

survive_hang() # NODE NAME
{
	local file
	freeze "$1"
	write_large $other "$2-early"
	eventually 45 "$1 counts as down" is_down
	! is_healthy || fail "the status is healthy"
	write_large $other "$2-late"
	! serves_volume "$1" || fail "$1 is still the primary of a data volume"
	write_large "$1" "$2-own"
	thaw
	[[ $(lab log "$1") == *"the disk of /var/lib/cfs has not answered"* ]] || fail "the log names no cause"
	for file in early late own; do
		must_be "$2-$file" "$(on "$1" cat "/cluster/$2-$file" | cksum)" "$(seq 2000000 | cksum)"
	done
}

lab up 4 --disk ext4:500m --spread
eventually 60 "the cluster is healthy" is_healthy

step "a primary and backup of data volumes, without a vote"
node=$(says node1 "*[n['name'] for n in s['nodes'] if not n['voter']]")
eventually 60 "$node is the primary of a data volume" serves_volume "$node"
survive_hang "$node" volumes

step "the leader, which is also the primary of the root filesystem"
leader_serves()
{
	node=$(says node1 's["leader"]') && on node1 cfs fs move root "$node" >/dev/null &&
		[[ $(says node1 's["leader"]') == "$node" ]]
}
eventually 30 "the leader is the primary" leader_serves
[[ $node != node1 ]] || other=node2
survive_hang "$node" leader

step "an only node"
lab down
lab up 1 --disk ext4:300m
other=node1
on node1 cfs sync
eventually 60 "the cluster is healthy" is_healthy
freeze node1
is_unhealthy() { ! is_healthy; }
eventually 20 "the status is not healthy" is_unhealthy
thaw
