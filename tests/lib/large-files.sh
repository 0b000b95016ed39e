# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests of files that spread. The root is the lab's only filesystem, so all other replicas
# are data volumes. $nodes lists the nodes.
# shellcheck disable=SC2016,SC2154 # for the nodes' shells; the test sets $nodes
requires_lab
requires_program python3

large() { ON_LIMIT=600 on "$1" python3 "$CFS_SRCDIR/tests/lib/large_files.py" "${@:2}"; } # NODE ARGUMENT...
is_healthy() { on node1 cfs status --check >/dev/null; }
free_mib() { on node1 df -m --output=avail /cluster | tail -n 1 | tr -d ' '; }
sums() { on "$1" env -C "$2" sh -c 'cksum *'; } # NODE DIR

# The backing files of all nodes, without redo slots and intent logs.
stored_mib() # TEST..., of find(1)
{
	local node
	for node in "${nodes[@]}"; do
		on "$node" find /var/lib/cfs/fs -ignore_readdir_race -type f -path '*/data/*' ! -name '000000000000000[01]' "$@" -printf '%k\n'
	done | awk '{ kib += $1 } END { print int((kib + 1023) / 1024) }'
}
own_mib() { stored_mib -path '*/fs/1/*'; }
objects_mib() { stored_mib ! -path '*/fs/1/*'; }
holds() { test "$($1)" "$2" "$3"; } # FUNCTION OPERATOR NUMBER
must_hold() { holds "$@" || fail "$1 is $($1), and not $2 $3"; }

# Stores nine tenths of what df shows in /cluster/d, reads it on another node, and removes it.
fill_nine_tenths() # UID FILE-SIZE
{
	local shown sum
	shown=$(free_mib)
	sum=$(on node2 sh -c 'head -c "$0"M /dev/urandom | tee /tmp/source | cksum' $((shown * 9 / 10)))
	ON_LIMIT=300 on node2 setpriv --reuid "$1" split -a 4 -b "$2" /tmp/source /cluster/d/ ||
		fail "df showed $shown MiB, and $(on node2 du -sm /cluster/d) fit"
	must_be "the files" "$(on node3 sh -c 'cat /cluster/d/* | cksum')" "$sum"
	on node2 find /cluster/d -type f -delete
	eventually 120 "the space is back" holds free_mib -ge $((shown * 9 / 10))
}
