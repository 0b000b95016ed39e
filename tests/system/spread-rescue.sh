#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Backups, cfs export and cfs recover give spread files whole, or name them.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
exec </dev/null
trap lab_cleanup EXIT

has_spread() { on node1 sh -c 'test "$(du -sm /var/lib/cfs/fs/2/data/0[3-9] | sort -n | tail -1 | cut -f1)" -lt 3'; }
must_be_whole() { on node1 sh -ec 'tar -xOf /tmp/a.tar ./dir/large 2>/dev/null | cmp - /tmp/large'; }
copy_state() { on "$1" tar -C /var/lib/cfs --sparse -c fs | on node1 sh -ec 'mkdir "/tmp/$0"; tar -C "/tmp/$0" -x' "$1"; }
copy_volumes() { on node1 sh -ec 'cd "/tmp/$0/fs"; for id in *; do [ "$id" -le 3 ] || [ -e "/var/lib/cfs/fs/$id" ] || cp -a "$id" /var/lib/cfs/fs; done' "$1"; }
has_volume() { on "$1" sh -c 'ls /var/lib/cfs/fs | grep -qvx "[123]"'; }
reports_loss() { [[ $(on node1 cfs status || true) =~ DATA\ LOSS[^$'\n']*$1 ]]; }

lab up 3
eventually 60 "three replicas are in sync" copies_in_sync node1 3
on node1 cfs fs create wide --at /cluster/wide --on node1
on node1 cfs fs create away --at /cluster/away --on node2
on node1 cfs fs set wide spread-after=1s spread=on
for node in node1 node2 node3; do eventually 60 "$node has a data volume" has_volume $node; done
eventually 60 "the cluster is healthy" is_healthy
on node1 sh -ec 'head -c 120M /dev/urandom >/tmp/large; cd /cluster/wide; mkdir dir; cp /tmp/large dir; echo text >small; cfs sync'
eventually 90 "the file is in objects" has_spread
must_be "the lost files" "$(on node1 cfs fs lost-files wide)" ""

step "tar through a mount, also from a snapshot"
on node1 cfs snapshot create wide backup
for top in /cluster/wide /cluster/wide/.snapshots/backup; do
	on node1 tar -C $top --format=pax --acls --xattrs --sparse -cf /tmp/a.tar .
	must_be_whole
done

step "a running cluster names the files of a volume that is away"
stop_cfsd node3
must_fail "dir/large" on node1 cfs fs lost-files wide

step "an export names the file, until it has the other nodes' directories"
stop_cfsd node1
stop_cfsd node2
must_fail "dir/large: bytes" on node1 sh -c 'cfs export wide >/tmp/a.tar'
copy_state node2
copy_state node3
on node1 sh -c 'cfs export --objects /tmp/node2 --objects /tmp/node3 wide >/tmp/a.tar'
must_be_whole

step "it takes a damaged object from another replica"
on node1 sh -ec 'cp -a /tmp/node3 /tmp/bad; find /tmp/bad/fs -path "*/data/*" ! -name "000000000000000[01]" -size +200k -exec dd if=/dev/zero of={} bs=4k seek=9 count=1 conv=notrunc status=none \;'
must_fail "dir/large: bytes" on node1 sh -c 'cfs export --objects /tmp/node2 --objects /tmp/bad wide >/tmp/a.tar'
on node1 sh -c 'cfs export --objects /tmp/node2 --objects /tmp/bad --objects /tmp/node3 /var/lib/cfs/fs/2 >/tmp/a.tar'
must_be_whole

step "a recovery without the other volumes names the file"
on node1 umount -R /cluster
on node1 tar -C /var/lib/cfs --sparse -cf /tmp/state.tar .
plan=$(on node1 cfs recover --yes)
must_contain "$plan" "LACKS A PART: dir/large"
must_contain "$plan" "absent here; it was in sync on node3"
lab start node1
must_be "the small file" "$(on node1 cat /cluster/wide/small)" text
must_fail "Input/output error" on node1 cmp /tmp/large /cluster/wide/dir/large
must_be "the lost files" "$(on node1 cfs fs lost-files wide || true)" dir/large
eventually 30 "the emptied filesystem reports its loss, which holds its sweep back" reports_loss away

step "a recovery from the archives of all nodes loses nothing"
on node1 umount -R /cluster
stop_cfsd node1
on node1 sh -ec 'find /var/lib/cfs -mindepth 1 -delete; tar -C /var/lib/cfs -xf /tmp/state.tar'
copy_volumes node2
copy_volumes node3
plan=$(on node1 cfs recover --yes)
[[ $plan != *LACKS* ]] || fail "$plan"
lab start node1
on node1 cmp /tmp/large /cluster/wide/dir/large
on node1 cfs fs lost-files wide
