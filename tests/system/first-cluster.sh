#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The steps of docs/first-cluster.md work as typed, on three nodes that have only the programs.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/first-cluster.sh
. "$CFS_SRCDIR/tests/lib/first-cluster.sh"
requires_lab
for program in python3 curl mkfs.ext4; do requires_program $program; done
[[ -e /dev/loop-control ]] || skip "needs loop devices"
trap lab_cleanup EXIT

runner=$CFS_SRCDIR/tests/lab
switch_off() { lab crash "$1"; }
switch_on() { lab start "$1"; }

lab up 3 --no-start
for node in "${nodes[@]}"; do
	on "$node" sh -ec ': >/etc/fstab; mount -t tmpfs -o mode=755 none /mnt; mkdir /mnt/disk2 /mnt/backup
		truncate -s 1G /tmp/disk2.img; mkfs.ext4 -q /tmp/disk2.img; mount -o loop /tmp/disk2.img /mnt/disk2'
done
on node1 mount -t tmpfs -o mode=755 none /mnt/backup
# The other nodes fail to send, and never reach a mail program of this machine.
for node in "${nodes[@]}"; do
	if [[ $node == node1 ]]; then print_sendmail; else printf '#!/bin/sh\nexit 1\n'; fi |
		on "$node" sh -ec 'mkdir /run/mailer; cat >/run/mailer/sendmail; chmod +x /run/mailer/sendmail
			mount -t overlay -o lowerdir=/run/mailer:/usr/local/sbin mailer /usr/local/sbin'
done
follow_page 3 4
