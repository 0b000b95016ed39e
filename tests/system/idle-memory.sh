#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Replicas that were written give their memory back when they are idle, and still catch up by the log.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

memory_mib() { on "$1" sh -c 'awk "/^RssAnon/ { print int(\$2 / 1024) }" /proc/$(pgrep -xo cfsd)/status'; }
# Each of the three logs had 32 MiB.
has_shrunk() { (($(memory_mib "$1") <= at_first + 32)); }
is_healthy() { on node1 cfs status --check >/dev/null; }
nr_resyncs() { lab log node3 | grep -c 'resync: .*copying'; }

lab up 3
at_first=$(memory_mib node1)

step "primaries and backups free their logs"
for fs in a b c; do
	on node1 cfs fs create $fs --at /cluster/$fs >/dev/null
	eventually 30 "$fs is in sync" is_healthy
	on node1 dd if=/dev/zero of=/cluster/$fs/data bs=1M count=40 conv=fsync status=none
done
for node in node1 node2 node3; do
	eventually 30 "cfsd on $node has at most 32 MiB more than at first" has_shrunk $node
done

step "the log is kept for a member that is away"
for fs in root a b c; do on node1 cfs fs move $fs node1 >/dev/null; done
before=$(nr_resyncs)
lab kill node3 cfsd
on node1 dd if=/dev/urandom of=/cluster/a/more bs=1M count=4 conv=fsync status=none
sleep 25
lab start node3
eventually 30 "node3 is in sync" is_healthy
must_be "the number of resyncs" "$(nr_resyncs)" "$before"
