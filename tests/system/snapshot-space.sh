#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# FREES in `cfs snapshot list` leaves out what a copy shares, and what was only reserved.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/data-account.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

in_home() { on node1 sh -ec "cd /cluster/home; $1; cfs sync"; }
frees() # MIB
{
	cfs snapshot list home --json | grep '"frees_bytes"' |
		awk -v mib="$1" '{ exit int($2 / 2^20) != mib }'
}
# A removed file counts when its mount has released it.
must_free() { eventually 30 "the snapshot frees $1 MiB $2" frees "$1"; }
# The first MiB of each file is not spread, so each copy has its own.
make_copies()
{
	in_home 'dd if=/dev/urandom of=a bs=1M count=25 conv=fsync status=none'
	eventually 90 "the file has spread" holds home 'f["spreading"]["bytes"] >> 20 == 24'
	in_home 'cat a >b; cat a >c'
	cfs snapshot create home old
}
start_again()
{
	in_home 'rm -f a b c'
	cfs snapshot remove home old
	eventually 90 "the space is free" holds home 'f["spreading"]["bytes"] == 0'
}

lab up 3
await_health
cfs fs create home --at /cluster/home
cfs fs set home spread=on spread-after=1s

step "removed copies"
make_copies
in_home 'rm a b'
must_free 2 "while one copy is left"
in_home 'rm c'
must_free 27 "without any copy"
start_again

step "truncated copies"
make_copies
in_home ': >a; : >b'
must_free 2 "while one copy is left"
in_home ': >c'
must_free 27 "without any copy"
start_again

step "reserved space that is written later"
cfs fs set home spread=off
in_home 'fallocate -l 32M a'
cfs snapshot create home old
in_home 'dd if=/dev/urandom of=a bs=1M count=32 conv=notrunc,fsync status=none'
must_free 0 "of reserved space"
