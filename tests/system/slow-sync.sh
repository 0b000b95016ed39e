#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A backup whose sync takes 25 s stays in sync while its disk answers. It leaves if its disk hangs.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
requires_program fsfreeze

# Nothing can kill a process that waits for a frozen filesystem.
clean_up()
{
	local status=$?
	set +e
	on node2 fsfreeze -u /run/disk 2>/dev/null
	(exit $status)
	lab_cleanup
}
trap clean_up EXIT

slow_down_backup() # SECONDS
{
	stop_cfsd node2
	on node2 env "CFS_FAULT=file_sync:sleep=$1" sh -c 'cfsd 2>/tmp/cfsd.log'
	eventually 60 "the cluster is healthy" is_healthy
	on node3 cfs fs move root node1
}

write_file() { on node3 dd if=/dev/urandom of=/cluster/file bs=1M count=2 conv=fsync status=none; }
backup_syncs() { on node2 grep -q "injecting the fault file_sync" /tmp/cfsd.log; }
times_let_go() { lab log node1 | grep -c "cannot make its copy durable: $1" || :; }

lab up 3 --disk ext4:500m
eventually 60 "the cluster is healthy" is_healthy

step "a busy disk"
slow_down_backup 25
write_file
backup_syncs
must_be "the backups that were let go" "$(times_let_go "")" 0
is_healthy

step "a disk that hangs during the sync"
slow_down_backup 100
write_file &
eventually 20 "the backup syncs" backup_syncs
on node2 fsfreeze -f /run/disk
wait $!
must_be "the backups that were let go" "$(times_let_go "its disk does not answer")" 1
