#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Ten programs of tests/twins are drained from a machine that then reboots, and give the same results as without that.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/twins.sh"
requires_guests

programs=(awk bc fifo gzip perl pipeline sort sqlite tar tmux)
requires_twins
exec </dev/null
trap guests_cleanup EXIT

on_node() { timeout -k 2 "$ON_LIMIT" "$CFS_SRCDIR/tests/guests/guests" exec "$1" --name "$CFS_LAB" -- "${@:2}"; }
boot_id() { in_guest node1 cat /proc/sys/kernel/random/boot_id; }
# A guest forgets all but its disks.
set_up() { in_guest "$1" useradd --non-unique --uid 1500 --create-home --shell /bin/bash cfs-user; } # NODE

slow_guests_up 3 --shared-disks
in_guest node1 sh -ec 'mkfs.ext4 -q /dev/vdb; echo /dev/vdb /home ext4 defaults >>/etc/fstab; mount /dev/vdb /home'
for node in node1 node2 node3; do set_up $node; done
guests cluster
in_guest node1 cfs balance off
in_guest node1 install -d -o cfs-user /cluster/twins

twins node1 start
twins node1 advance
drain_twins

step "node1 reboots"
first_boot=$(boot_id)
shut_down_node1
in_guest node1 sync -f /home /var/lib/cfs
guests kill node1
let_twins_miss_node1
guests boot node1
[[ $(boot_id) != "$first_boot" ]] || fail "node1 has not rebooted"
in_guest node1 mount /dev/vdb /home
set_up node1
guests start node1

twins node1 finish
