#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A tier keeps what recent backups of state directories need, and a restored backup leaves it alone.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
requires_lab
requires_minio
requires_program cc
exec </dev/null
trap lab_cleanup EXIT

create() { on node1 dd if=/tmp/data of="/cluster/$1" bs=1M conv=fsync status=none; }
is_whole() { on node1 bash -o pipefail -c "dd if=/cluster/$1 iflag=direct bs=1M status=none | cmp - /tmp/data"; }
has_objects() { [[ $(minio_file_objects | wc -l) == "$1" ]]; }
has_state() { [[ $(tier_says 't["state"]') == "$1" ]]; }
cool() # MIB GARBAGE-MIB
{
	on node1 cfs tier set cold --cold-after 1s
	eventually 60 "the data is cold" tier_holds "$@"
	on node1 cfs tier set cold --cold-after 1d
}
bucket_is_unchanged()
{
	sleep 4
	must_be "the bucket's content" "$(minio_file_objects)" "$before"
}
stop() { for node; do lab kill "$node"; on "$node" umount -lq /cluster || true; done; }
start()
{
	local pids=() pid
	for node; do lab start "$node" & pids+=($!); done
	for pid in "${pids[@]}"; do wait "$pid"; done
}
back_up() { for node; do on "$node" tar -C /var/lib --sparse -cf /tmp/state.tar cfs; done; }
restore() { for node; do on "$node" sh -ec 'mount -t tmpfs copy /var/lib/cfs; tar -C /var/lib -xf /tmp/state.tar'; done; }
# Without a grace time, only the read-only state protects the original.
drill() # NODE...
{
	create kept
	cool 3 0
	before=$(minio_file_objects)
	on node1 cfs sync
	stop "$@"; back_up "$@"; restore "$@"; start "$@"
	is_whole kept
	must_be "the state" "$(tier_says 't["state"]')" read-only
	on node1 rm /cluster/kept
	stop "$@"; start "$@"
	bucket_is_unchanged
	must_fail "cfs tier set cold --claim" on node1 cfs status --check
	stop "$@"
	for node; do on "$node" umount -l /var/lib/cfs; done
	start "$@"
	is_whole kept
	eventually 30 "the original has the tier" has_state ok
	on node1 rm /cluster/kept
	eventually 60 "the bucket is empty" has_objects 0
}

lab up 3 --no-start --level 9
minio_start
lab start node1
on node1 sh -c 'head -c 4M /dev/urandom >/tmp/data'
on node1 cfs fs set root spread=on spread-after=1s

step "unneeded objects stay, also at level 9"
must_fail "run cfs upgrade" minio_add_tier cold --grace 1d
minio_add_tier cold
must_be "the grace time" "$(tier_says 't["grace"]')" $((7 * 86400))
on node1 cfs fs create other --at /cluster/other --spread on
on node1 cfs fs set other spread-after=1s
for file in read removed other/file; do create $file; done
cool 9 0
minio_request PUT "$(tier_says 't["url"][5:]')00000001-0000000000000002-0000000000000001-0000000000000000" orphan
before=$(minio_file_objects)
on node1 rm /cluster/removed
eventually 60 "the removed file is garbage" tier_holds 6 3
is_whole read
on node1 cfs fs destroy other --force --yes
eventually 60 "the objects are garbage" tier_holds 0 6
bucket_is_unchanged

step "meanwhile the data volumes free their garbage"
volumes_are_empty() { [[ -z $(on node1 find /var/lib/cfs/fs -path '*/fs/10000*/data/*' -size +200k -size -5M) ]]; }
! volumes_are_empty || fail "the file has not returned to a data volume"
on node1 rm /cluster/read
eventually 60 "the data volumes are empty" volumes_are_empty
is_idle() { [[ $(on node1 cfs fs show root --json) == *'"busy": false'* ]]; }
eventually 30 "waiting garbage does not count as work" is_idle

step "they go when the grace time is over"
on node1 cfs upgrade
said=$(on node1 cfs tier set --grace 1h 30m cold --cold-after 2d)
[[ $said == *"from 1d to 2d"*"1h 30m"*"was 7d"* ]] || fail "it said: $said"
on node1 cfs tier set cold --cold-after 1d
must_be "the settings" "$(tier_says 't["grace"], t["default"]')" "5400 True"
bucket_is_unchanged

step "a clock that jumps a day ahead does not end it"
on node1 cc -shared -fPIC -x c -o /tmp/ahead.so - <"$CFS_SRCDIR/tests/lib/day_ahead.c"
for preload in "" /tmp/ahead.so; do
	on node1 sh -c 'p=$(pidof cfsd); kill $p; tail --pid=$p -f /dev/null; LD_PRELOAD=$0 cfsd 2>>/tmp/log' "$preload"
	on node1 cfs status --wait >/dev/null
	on node1 cfs tier set cold --grace $((${#preload} + 90))m # which starts a sweep
	bucket_is_unchanged
done
on node1 sh -c 'p=$(pidof cfsd); kill $p; tail --pid=$p -f /dev/null'
stop node1
start node1

step "a shorter grace time does"
on node1 cfs tier set cold --grace 3s
eventually 60 "the bucket is empty" has_objects 0
on node1 cfs tier set cold --grace 0

step "a drill with the only node"
drill node1

step "a drill with all nodes"
start node2; start node3
eventually 60 "the cluster is healthy" on node1 cfs status --check >/dev/null
has_three_voters() { [[ $(says node1 'sum(n["voter"] for n in s["nodes"])') == 3 ]]; }
eventually 60 "all nodes vote" has_three_voters
drill node1 node2 node3

step "a restored node that rejoins its cluster uses the tier"
eventually 60 "the cluster is healthy" on node1 cfs status --check >/dev/null
stop node2; back_up node2
create late
restore node2; start node2
eventually 60 "the cluster is healthy" on node1 cfs status --check >/dev/null
on node1 cfs fs move root node2
cool 3 0
must_be "the state" "$(tier_says 't["state"]')" ok

step "a removal says what goes, and deletes nothing before its end"
before=$(minio_file_objects)
said=$(on node1 cfs tier remove cold --no-wait)
[[ $said == *"deleting all objects in s3://archive/"*"Earlier backups"* ]] || fail "it said: $said"
eventually 60 "the data is back" tier_holds 0 0
bucket_is_unchanged
on node1 cfs tier remove cold
must_be "the bucket's content" "$(minio_list list-type=2)" ""
is_whole late
