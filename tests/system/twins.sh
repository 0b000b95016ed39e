#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Real programs give the same output, files and exit status with and without moves. See tests/twins/README.md.
#
#   twins.sh [--drain | --resume] [--quick | NAME...]      default: all
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/twins.sh"
requires_lab

QUICK=(awk bc bzip2 fifo gzip openssl perl pipeline sort tar)

on_node() { on "$@"; }

reboot_node1()
{
	shut_down_node1
	lab crash node1
	lab cut node1
	on node1 sh -c 'find /tmp /dev/shm -mindepth 1 -delete; rm /run/cfs/shutting-down
		cat /proc/sys/kernel/random/uuid >/run/boot; mount --bind /run/boot /proc/sys/kernel/random/boot_id'
	let_twins_miss_node1
	lab heal node1
	lab start node1
}

mode=
[[ ${1:-} != --drain && ${1:-} != --resume ]] || { mode=$1; shift; }
programs=("$@")
[[ $* != --quick ]] || programs=("${QUICK[@]}")
requires_twins
exec </dev/null
trap lab_cleanup EXIT

lab up 3
on node1 cfs balance off
add_ordinary_user node1 node2 node3
on node1 install -d -o cfs-user /cluster/twins
if [[ $mode == --drain ]]; then
	twins node1 start
	twins node1 advance
	drain_twins
	step "node1 reboots"
	reboot_node1
	twins node1 finish
elif [[ $mode == --resume ]]; then
	on node1 install -d -o cfs-user /cluster/home
	for node in node1 node2 node3; do on $node usermod --home /cluster/home cfs-user; done
	# The third run finds what the first has left on its node, and the last finds nothing.
	for node in node1 node2 node1 node3; do
		step "a run on $node"
		twins $node resume
	done
else
	twins node1 move
fi

[[ -z $missing ]] || (($(find "$CFS_SRCDIR/tests/twins/programs" -type f | wc -l) - $(wc -l <<<"$missing") >= 50)) ||
	skip "fewer than 50 programs are installed (./install-deps --programs)"
