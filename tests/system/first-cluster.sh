#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The steps of docs/first-cluster.md work as typed, on three nodes that have only the programs.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
for program in python3 curl mkfs.ext4; do requires_program $program; done
[[ -e /dev/loop-control ]] || skip "needs loop devices"
trap lab_cleanup EXIT

page=$CFS_SRCDIR/docs/first-cluster.md
nodes=(node1 node2 node3)
token=

# Runs the commands below the heading with that number. All other lines of the page become empty, so
# that an error has the page's line number.
follow() # NUMBER NODE
{
	step "step $1 on $2" >&2
	python3 "$CFS_SRCDIR/tests/lib/examples.py" \
		<(awk -v n="$1." -v token="$token" '/^## / { inside = $2 == n } { sub(/TOKEN/, token); print inside ? $0 : "" }' "$page") \
		timeout -k 2 600 "$CFS_SRCDIR/tests/lab" exec "$2" -- env --default-signal
}
join() # NUMBER NODE
{
	local said
	said=$(follow "$@") || fail "cfs up said: $said"
	token=$(sed -n 's/^    cfs up //p' <<<"$said")
}
web_node() { on node1 cfs job show web --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["copies"][0]["node"])'; }
backup_is_reported() { [[ $(on node1 cfs status) == *"JOB DOWN: backup "* ]]; }

must_be "the page's steps, which this test runs one by one" "$(sed -n 's/^## \([0-9]*\).*/\1/p' "$page" | xargs)" "$(seq 11 | xargs)"
lab up 3 --no-start
for node in "${nodes[@]}"; do
	on "$node" sh -ec ': >/etc/fstab; mount -t tmpfs -o mode=755 none /mnt; mkdir /mnt/disk2 /mnt/backup
		truncate -s 1G /tmp/disk2.img; mkfs.ext4 -q /tmp/disk2.img; mount -o loop /tmp/disk2.img /mnt/disk2'
done
on node1 mount -t tmpfs -o mode=755 none /mnt/backup

join 1 node1
join 2 node2
join 2 node3
for number in 3 4; do
	for node in "${nodes[@]}"; do follow $number "$node"; done
done
for number in 5 6 7 8 9; do follow $number node1; done
must_be "the archive's mode" "$(on node1 sh -c 'stat -c %a /mnt/backup/home-*.tar')" 600

victim=$(web_node)
step "$victim loses power"
lab crash "$victim"
follow 10 node1
[[ $(web_node) != "$victim" ]] || fail "the web server is still on $victim"
eventually 10 "$victim is down" is_state "$victim" DOWN

step "$victim boots"
lab start "$victim"
follow 11 node1
must_be "Ann's file on $victim" "$(on "$victim" cat /cluster/home/ann/thesis.tex)" $'a good start\nand an end'

step "a backup without its disk fails, and the status says so"
on node1 umount /mnt/backup
! on node1 cfs job restart --wait backup || fail "the backup has succeeded"
eventually 10 "the status reports the backup" backup_is_reported
must_fail "job backup is down" on node1 cfs status --check
must_be "the files on the system disk" "$(on node1 ls /mnt/backup)" ""
