#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A leader that serves a filesystem passes the lead on. No command fails meanwhile.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program jq
trap lab_cleanup EXIT

leader() { on node1 cfs status --json | jq -r .leader; }
leads_no_longer() { [[ $(leader) != "$1" ]]; }

lab up 3
eventually 60 "three replicas are in sync" copies_in_sync node1 3
for node in node1 node2 node3; do
	for verb in snapshot job; do
		on $node timeout 300 sh -c 'until [ -e /tmp/stop ]; do cfs "$0" list >/dev/null; done 2>>/tmp/errors' $verb &
	done
done
for _ in 1 2 3; do
	old=$(leader)
	on node1 cfs fs move root "$old" >/dev/null
	eventually 60 "$old passes the lead on" leads_no_longer "$old"
done
for node in node1 node2 node3; do on $node touch /tmp/stop; done
wait
for node in node1 node2 node3; do must_be "the errors on $node" "$(on $node cat /tmp/errors)" ""; done
