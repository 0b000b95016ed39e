#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A server on Unix sockets moves on, comes home, and serves its clients at home all the time.
# Arguments choose scenes of tests/lib/unix_sockets.py.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

has_no_relay() { [[ -z $(on "$1" find /run/cfs/relays -mindepth 1) ]]; }

! is_short || (($#)) || set -- listeners waiting_data
lab up 3
on node1 python3 "$CFS_SRCDIR/tests/lib/unix_sockets.py" "$@" </dev/null > >(cat) 2>&1
for node in node1 node2 node3; do
	eventually 5 "no relay is left on $node" has_no_relay "$node"
	on "$node" test ! -e /run/served/here/s || fail "the socket's file is left on $node"
done
(($# == 0)) || exit 0
log=$(lab log node1 && lab log node2)
for why in "passed /memfd:memory" "passed anon_inode:[eventfd]" "more than 16 descriptors" "the job passed a descriptor"; do
	[[ $log == *"$why"* ]] || fail "the log does not explain a cut connection: $why"
done
