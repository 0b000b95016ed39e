#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Interfaces of the first release, and the ways to its behaviour that NEWS gives.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

mount_with() { on node2 mount -t fuse.cfs -o "$1,log=/tmp/mount.log" cfs /tmp/m; }
has_no_quorum() { [[ $(says node2 's["quorum"]') == False ]]; }

lab up 2
on node2 mkdir /tmp/m

step "cfs token --json says when the token expires"
before=$(date +%s)
read -r expires seconds < <(on node1 cfs token --json | python3 -c 'import json, sys; t = json.load(sys.stdin); print(t["expires"], t["seconds"])')
((expires >= before + seconds && expires <= $(date +%s) + seconds)) || fail "expires is $expires at $before"

step "nosyncfs gives the type fuse.cfs"
mount_with nosyncfs,retry=30
must_be "the type" "$(on node2 findmnt -n -o FSTYPE /tmp/m)" fuse.cfs
on node2 umount /tmp/m

step "a process's cluster pid, by its plain pid"
# shellcheck disable=SC2016
on node2 bash -c 'cd /cluster/proc; cpid=$(($(<cluster/nodenum) << $(<cluster/pid_bits) | $$))
	read -r pid _ <$cpid/stat; [[ $pid == "$cpid" ]]' || fail "stat below a cluster pid does not have that pid"

step "retry= fails without a quorum, and mounts nothing"
lab kill node1 cfsd
eventually 30 "node2 has lost the quorum" has_no_quorum
status=0
said=$(mount_with retry=1 2>&1) || status=$?
must_be "the exit status" "$status" 32
[[ $said == *"cannot reach the cluster within 1 s: it has no quorum"* ]] || fail "it said: $said"
! on node2 grep -q ' /tmp/m ' /proc/mounts || fail "a mount is left"
must_fail "not a number of seconds" mount_with retry=soon

step "retry= waits for a cluster that comes"
mount_with retry=250 &
lab start node1
wait $! || fail "the mount did not wait"
on node2 touch /tmp/m/file
