#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs export gives GNU tar all that a replica holds, never changes the replica, and names damage.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/spreading.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

state=/var/lib/cfs
run() { on node1 bash -eo pipefail -c "$1"; }
tree() { on node1 python3 - "$@" <"$CFS_SRCDIR/tests/lib/odd_tree.py"; }
fingerprint()
{
	run "find $state/fs -printf '%p %s %C@\n' | sort"
	tree list $state/fs
}
# Into $state/out, because that disk takes all extended attributes. Returns the export's status.
unpack() # ARGUMENT
{
	local before status=0
	before=$(fingerprint)
	said=$(run "mkdir -p /tmp/scratch; TMPDIR=/tmp/scratch cfs export $1 >/tmp/x.tar" 2>&1) || status=$?
	must_be "the replica after the export" "$(fingerprint)" "$before"
	must_be "the temporary files" "$(run 'ls -A /tmp/scratch')" ""
	run "rm -rf $state/out; mkdir $state/out; tar -x --xattrs --xattrs-include='*' --numeric-owner \
		--warning=no-unknown-keyword --warning=no-timestamp -f /tmp/x.tar -C $state/out" ||
		fail "tar cannot unpack it; cfs export said: $said"
	return "$status"
}
must_say() { [[ $said == *"$1"* ]] || fail "cfs export said: $said; expected to see: $1"; }
must_match() { diff <(echo "$expected") <(tree list $state/out) || fail "the archive differs"; }

lab up 1 --disk ext4:256m
on node1 cfs fs create data --at /cluster/data
tree make /cluster/data
on node1 python3 -c 'import os, stat; os.mknod("/cluster/socket", stat.S_IFSOCK)'
spread_if_asked node1 data
on node1 cfs sync
expected=$(tree list /cluster/data)
large=$(run 'printf %016x $(($(stat -c %i /cluster/data/large) & 0xffffffff))')
changed=$(run 'find /cluster -xdev -maxdepth 1 ! -name data ! -name proc -printf "%Cs\n" | sort -n | tail -n 1')

step "refusals"
must_fail "cfsd is running" on node1 cfs export data
must_fail "cfsd is running" on node1 cfs export $state/fs/2
lab kill node1
must_fail "terminal" on node1 script -qec "cfs export data" /dev/null
must_fail "no filesystem nothing" on node1 cfs export nothing
must_fail "holds no replica" on node1 cfs export /tmp
must_fail "No space left on device" run 'cfs export data >/dev/full'
must_fail "Broken pipe" run 'cfs export data | head -c 1 >/dev/null'
must_be "the list" "$(run 'cfs export --list --json' | tr -d ' \n' |
	sed -E 's/,"last_change":[0-9]{10},"config_version":[1-9][0-9]*//g
		s/,\{"name":"\.data-[0-9]+","id":[0-9]+,"replica":"intact","in_sync":true\}//g')" \
	'[{"name":"root","id":1,"replica":"intact","in_sync":true},{"name":"data","id":2,"replica":"intact","in_sync":true}]'
said=$(run 'cfs export --list')
must_say "$(date -ud "@$changed" '+%F %T UTC')  yes"
must_say "even if it was synced"
must_be "the columns of the last field" "$(sed '/^$/,$d; s/\(IN SYNC\|yes\|no\)$//' <<<"$said" | awk '{ print length }' | sort -u | wc -l)" 1
run "mv $state/fs/2 $state/aside"
must_fail "no replica of data" on node1 cfs export data
run "mv $state/aside $state/fs/2"

step "after cfsd was killed"
unpack data || fail "$said"
must_match
(($(run 'stat -c %s /tmp/x.tar') < 5 << 20)) || fail "the archive has the holes filled"
unpack "" || fail "$said"
must_say "./data: filesystem data is not in this archive"
must_say "./socket: tar cannot hold a socket"

step "after a loss of power, from a read-only disk"
lab start node1
lab lose-power node1 --seed 1
lab kill node1
run "mkdir /tmp/ro; mount --bind -o ro $state /tmp/ro"
unpack /tmp/ro/fs/2 || fail "$said"
must_say "the machine went down"
must_match

# The remaining scenes damage the backing file, which the spread data has left.
! is_spread_run || exit 0

step "damage in a synced file does not pass for an unsynced write"
backing=$state/fs/2/data/${large: -2}/$large
run "cp $backing /tmp/intact; printf damaged | dd of=$backing bs=1 seek=3145728 count=4 conv=notrunc status=none"
if unpack data; then fail "the export succeeded: $said"; fi
must_say "./dir/link: bytes 3145728 to 3145732 are lost"
run "dd if=/tmp/intact of=$backing bs=1 skip=3145728 seek=3145728 conv=notrunc status=none"

step "a backing file is cut short"
run "truncate -s 1M $state/fs/2/data/${large: -2}/$large"
if unpack data; then fail "the export succeeded: $said"; fi
must_say "./dir/link: bytes 1048576 to 3145732 are lost"
must_say "NOT a complete copy"
must_be "the other files" "$(tree list $state/out | grep -v "b'./dir/link'")" \
	"$(grep -v "b'./dir/link'" <<<"$expected")"

step "the metadata is damaged"
run "echo garbage >$state/fs/2/meta/CURRENT"
if unpack data; then fail "the export succeeded: $said"; fi
must_say "needed a repair"
must_be "a file" "$(tree list $state/out | grep "^\[b'./small'")" "$(grep "^\[b'./small'" <<<"$expected")"
