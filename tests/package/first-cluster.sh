#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The steps of docs/first-cluster.md work as typed, on three fresh systems with the package.
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/functions.sh"
# shellcheck source=tests/lib/first-cluster.sh
. "$CFS_SRCDIR/tests/lib/first-cluster.sh"
requires_packaging
requires_program python3

runner=$CFS_SRCDIR/tests/roots
switch_off() { roots kill "$1"; }
switch_on() { roots boot "$1"; }

deb=$(build_package 1)
start_roots 3
# These nodes have another network than the page's example.
sed 's/10\.99\.0\./10.98.0./g' "$page" >"$PACKAGES/first-cluster.md"
page=$PACKAGES/first-cluster.md
for node in "${nodes[@]}"; do roots install "$node" "$deb" python3 curl >/dev/null; done
on node1 mount --mkdir -t tmpfs -o mode=755 none /mnt/backup
print_sendmail | on node1 sh -ec 'cat >/usr/local/sbin/sendmail; chmod +x /usr/local/sbin/sendmail'
if on_machines; then
	for node in "${nodes[@]}"; do
		on "$node" sh -ec 'mkdir /mnt/disk2; echo "UUID=$(blkid -o value -s UUID /dev/vdb) /mnt/disk2 ext4 $0 0 2" >>/etc/fstab
			systemctl daemon-reload; mount /mnt/disk2' "$(grep -o 'nofail[^`]*' "$page")"
	done
	follow_page 3 4
else
	# Nodes in namespaces can have no further disk, which step 3 needs.
	follow_page 4
fi
