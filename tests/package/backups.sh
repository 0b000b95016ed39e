#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The commands of docs/backups.md and docs/operations.md for backing up, restoring and replacing a node.
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/functions.sh"
requires_packaging
requires_program python3

checksums() { on "$1" sh -c "cd $2 && sha256sum ./*"; } # NODE DIRECTORY

restore_files() # ARCHIVE DIRECTORY
{
	on node2 mkdir "$2"
	on node2 sh -c "cfs import $2 <$1"
	on node2 cfs sync
}

restore_state() # NODE
{
	on "$1" systemctl stop cfsd
	on "$1" sh -ec 'rm -rf /var/lib/cfs/*; tar -C /var/lib -xf /backup/state.tar'
}

deb=$(build_package 1)
start_roots 3
roots install node1 "$deb" >/dev/null
add_node node2 "$deb"
add_node node3 "$deb"
wait_until_whole
on node1 sh -ec 'mkdir /cluster/data; cp /usr/bin/[a-c]* /cluster/data; cfs sync'
sums=$(checksums node1 /cluster/data)

step "three kinds of backup"
on node2 mkdir /backup
on node2 tar -C /cluster --format=pax --xattrs --sparse -cf /backup/cluster.tar .
on node2 systemctl stop cfsd
on node2 sh -c 'cfs export root >/backup/root.tar'
# The configuration changes while tar reads, and node2's mount tries to save the new one.
change='test -e /backup/changed ||
	{ cfs fs create spare --at /cluster/spare && sleep 3 && touch /backup/changed; }'
on node2 flock /var/lib/cfs/config.lock tar -C /var/lib --sparse -cf /backup/state.tar cfs \
	--checkpoint=10 --checkpoint-action=exec="$change"
on node2 test -e /backup/changed
on node2 systemctl start cfsd
wait_until_whole

step "files come back from both archives"
on node1 rm -r /cluster/data
restore_files /backup/cluster.tar /cluster/from-mount
restore_files /backup/root.tar /cluster/from-export
must_be "the files of the mount's archive" "$(checksums node3 /cluster/from-mount/data)" "$sums"
must_be "the exported files" "$(checksums node3 /cluster/from-export/data)" "$sums"

step "a restored state directory catches up"
restore_state node2
on node2 systemctl start cfsd
eventually 60 "node2 is healthy" is_healthy node2
wait_until_whole
must_be "the files on node2" "$(checksums node2 /cluster/from-export/data)" "$sums"

step "a dead node is replaced under its name and address"
roots reset node3
eventually 60 "node3 is down" is_state node3 DOWN
on node1 cfs remove node3
add_node node3 "$deb"
wait_until_whole
must_be "the files on the new node" "$(checksums node3 /cluster/from-mount/data)" "$sums"

step "all nodes are lost, and the cluster comes back from a state directory"
on node2 umount -R /cluster
roots reset node1 node3
restore_state node2
on node2 cfs recover --yes
on node2 cfs up >/dev/null
must_be "the files at the time of the backup" "$(checksums node2 /cluster/data)" "$sums"
