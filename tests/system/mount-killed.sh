#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A mount's daemon and holder are killed while a thread of the daemon waits in the kernel for a
# page. That thread keeps /dev/fuse open, so the kernel does not end the mount by itself.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
exec </dev/null

start_writer() # NODE
{
	on "$1" sh -c 'setsid python3 -c "$0" >/dev/null 2>&1 &' '
import os
fd = os.open("/cluster/file", os.O_RDWR | os.O_CREAT)
while True:
    os.pwrite(fd, b"x" * 100, 5000)
    os.pread(fd, 8192, 0)'
}

# Fails if it has found no such moment.
kill_while_waiting()
{
	on node2 bash -c 'daemon=$(pgrep -x mount.fuse.cfs) holder=$(pgrep -x cfs-holder)
		waits() { grep -q "^State:.D" /proc/$daemon/task/*/status; }
		for _ in {1..100}; do
			kill -STOP $daemon
			sleep 0.02
			waits && sleep 0.3 && waits && exec kill -KILL $holder $daemon
			kill -CONT $daemon
			sleep 0.01
		done
		exit 1'
}

kill_under_writers()
{
	start_writer node1
	start_writer node2
	eventually 60 "a thread of the daemon waits for a page" kill_while_waiting
	on node1 pkill -x python3
}

has_none() { ! on node2 pgrep -x "$1" >/dev/null; }

mount_again()
{
	on node2 sh -c 'rm -f /tmp/mounted; (mount -t fuse.cfs cfs /cluster && touch /tmp/mounted) >/dev/null 2>&1 &'
	eventually 20 "the next mount is made" on node2 test -e /tmp/mounted
	must_be "the size of the file" "$(on node2 stat -c %s /cluster/file)" 5100
}

lab up 2

step "cfsd ends the mount"
kill_under_writers
eventually 10 "the writer gets an error" has_none python3
eventually 10 "the daemon is gone" has_none mount.fuse.cfs
on node2 umount /cluster
mount_again

step "without cfsd, the next mount ends it"
lab kill node2 cfsd
kill_under_writers
on node2 umount -i -l -c /cluster
mount_again
eventually 10 "the writer gets an error" has_none python3

step "a mount that has lost only its holder goes on"
on node2 pkill -KILL -x cfs-holder
eventually 10 "the holder is gone" has_none cfs-holder
on node2 sh -ec 'mkdir /run/second; mount -t fuse.cfs cfs /run/second; echo alive >/cluster/note'
must_be "the note" "$(on node1 cat /cluster/note)" alive
