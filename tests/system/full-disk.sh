#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# One disk is full: the others go on without it, and it comes back when there is room.  All are: the
# application gets ENOSPC, overwriting and removing go on, what was acknowledged is there, and after
# something is removed writing works again.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

status() { says node1 "$1"; }
in_sync() { copies_in_sync node1 "$1"; }
full() { [[ $(status '" ".join(n["name"] for n in s["nodes"] if n["disk_full"])') == "$1" ]]; }
free_mib() { on node2 df -m --output=avail /cluster | tail -n 1; }

lab up 3 --disk 400m
eventually 30 "all are in sync" in_sync 3
step "a warning comes first"
has_event() { [[ $(on node1 cfs events) == *"$1"*" node=node3 size="* ]]; }
warns() { [[ $(on node1 cfs status) == *"DISK FILLING: node3."* ]]; }
is_silent() { ! warns; }
# shellcheck disable=SC2016 # for the node's shell
on node3 sh -c 'fallocate -l $(($(df -k --output=avail /var/lib/cfs | tail -n 1) - 36000))K /var/lib/cfs/ballast'
eventually 10 "cfs status warns" warns
eventually 10 "there is an event" has_event disk-filling
full "" || fail "the disk is full already"
on node3 rm /var/lib/cfs/ballast
eventually 10 "the warning ends" has_event disk-recovered
eventually 10 "cfs status is silent again" is_silent

step "one disk is full"
on node3 mount -o remount,size=80m /var/lib/cfs
smallest() { [[ $(free_mib) -lt 80 ]]; }
eventually 10 "df knows the smallest disk" smallest
on node2 dd if=/dev/zero of=/cluster/big bs=1M count=120 conv=fsync status=none || fail "one full disk stops the others"
in_sync 2 || fail "a full copy counts"
eventually 5 "the configuration says whose disk is full" full node3
on node1 cfs status | grep -q '^DISK FULL: node3[.]' || fail "cfs status is silent about it"
[[ $(free_mib) -gt 100 ]] || fail "df still counts the full disk"
on node2 rm /cluster/big
eventually 40 "it is in sync again" in_sync 3
eventually 5 "no disk is full" full ""

step "somebody else takes all there is, the metadata's reserve too, and gives it back"
on node1 python3 -c '
import os
os.mkdir("/cluster/names")
i = 0
while not os.path.exists("/run/enough"):
	if i >= 3000:
		os.unlink("/cluster/names/%d" % (i % 3000))
	os.symlink(os.urandom(1500).hex(), "/cluster/names/%d" % (i % 3000))
	i += 1' &
names=$!
eventually 10 "names are being made" on node1 test -d /cluster/names
for _ in 1 2 3; do
	sleep 1
	# shellcheck disable=SC2016 # for the node's shell
	on node3 sh -c 'for i in 1 2; do fallocate -l "$(df -k --output=avail /var/lib/cfs | tail -n 1)K" /var/lib/cfs/ballast$i; done
		sleep 1.5; rm /var/lib/cfs/ballast*' 2>/dev/null
done
on node1 touch /run/enough
wait $names
lab start node3	# as systemd does with a cfsd that could not open its copy again
eventually 40 "it is in sync again" in_sync 3
on node1 rm -r /cluster/names

for node in node1 node2 node3; do on "$node" mount -o remount,size=80m /var/lib/cfs; done
step "a user fills it, and root goes on"
on node2 sh -c 'mkdir -m 1777 /cluster/u && cd /cluster/u && exec setpriv --reuid 1000 --clear-groups dd if=/dev/zero of=big bs=1M count=200' 2>/dev/null &&
	fail "200 MB of a user fitted on disks of 80 MB"
on node1 dd if=/dev/zero of=/cluster/root bs=1M count=1 conv=fsync status=none || fail "nothing is left for root"
on node2 rm -r /cluster/u /cluster/root
step "files before"
on node2 sh -c 'mkdir /cluster/d && for i in 1 2 3 4 5; do echo $i >/cluster/d/$i; done; sync /cluster/d/*'	# not of all disks: other tests lose theirs
on node2 fallocate -l 10M /cluster/kept
step "filling it"
status=0
said=$(on node2 sh -c 'dd if=/dev/zero of=/cluster/big bs=1M count=200 conv=fsync 2>&1') || status=$?
[[ $status != 0 ]] || fail "200 MB fitted on disks of 80 MB"
[[ $said == *"No space left"* ]] || fail "dd said: $said"
on node1 dd if=/dev/urandom of=/cluster/kept bs=1M count=10 conv=notrunc,fsync status=none || fail "the room that fallocate kept is gone"
step "everything still works"
on node2 dd if=/dev/zero of=/cluster/d/1 bs=2 count=1 conv=notrunc status=none || fail "overwriting needs room"
on node2 sh -c 'printf "1\n" | dd of=/cluster/d/1 conv=notrunc status=none'
for node in node1 node2 node3; do
	on "$node" cfs status >/dev/null || fail "$node does not answer"
	must_be "files seen from $node" "$(on "$node" sh -c 'cat /cluster/d/*' | tr -d '\n')" 12345
done
on node3 rm /cluster/big
on node3 dd if=/dev/zero of=/cluster/small bs=1M count=1 conv=fsync status=none || fail "what was removed makes no room"
