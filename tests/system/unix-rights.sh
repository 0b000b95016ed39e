#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The relay of Unix sockets keeps senders and owners as they are, holds clients back, and logs why
# it ends a stream. Arguments choose scenes of tests/lib/unix_rights.py.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program setpriv
trap lab_cleanup EXIT

lab up 3
on node1 python3 "$CFS_SRCDIR/tests/lib/unix_rights.py" "$@" </dev/null > >(cat) 2>&1
(($# == 0)) || exit 0
log=$(lab log node1)
for why in "has read the same 1 bytes" "out-of-band data" "more than 1000 descriptors"; do
	[[ $log == *"$why"* ]] || fail "the log does not explain a cut stream: $why"
done
