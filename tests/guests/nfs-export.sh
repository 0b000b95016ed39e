#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The kernel's NFS server exports the cluster's files. A client's open files and directory outlive
# that server's caches, and its mount of the cluster.
#
#   tests/guests/nfs-export.sh [FILES]
#
# FILES is where the packages nfs-common and nfs-kernel-server are unpacked (dpkg -x), unless they are installed.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
files=${1:-}
[[ -x $files/sbin/mount.nfs && -x $files/usr/sbin/rpc.nfsd ]] || skip "needs nfs-common and nfs-kernel-server"
trap guests_cleanup EXIT

server() { in_guest node1 sh -ec "PATH=$files/usr/sbin:\$PATH; $1"; }
client() { in_guest node2 sh -ec "$1"; }
serve='exportfs -o rw,fsid=0,no_subtree_check,no_root_squash "10.98.0.2:/cluster"
	rpc.nfsd -N 3 --grace-time 10 --lease-time 10 4'

guests up 2
guests cluster 1
server 'modprobe nfsd; mount -t nfsd nfsd /proc/fs/nfsd; echo 0 >/proc/sys/fs/leases-enable
	mkdir -p /var/lib/nfs/v4recovery /cluster/a; touch /var/lib/nfs/etab /etc/exports
	cfs fs create second --at /cluster/a/second; mkdir -p /cluster/a/second/b/c
	setsid -f rpc.mountd -F -N 2 -N 3 >/dev/null 2>&1'
server "$serve"
client "modprobe nfsv4; mkdir /run/nfs; $files/sbin/mount.nfs 10.98.0.1:/ /run/nfs -o vers=4.2,noac"

step "the client writes, and the server sees it"
client 'cd /run/nfs/a/second/b/c; seq 100000 >f; mv f numbers; echo one >log
	setsid -f sh -c "exec 3>>log; until [ -e /run/go ]; do sleep 0.5; done
		echo two >&3; cksum <numbers >/run/sum" </dev/null >/dev/null 2>&1'
must_be "the file at the server" "$(server 'cksum </cluster/a/second/b/c/numbers')" "$(seq 100000 | cksum)"

step "the server mounts the cluster anew"
server 'rpc.nfsd 0; exportfs -ua; exportfs -f'
eventually 60 "it is unmounted" server 'umount /cluster'
server "mount -t fuse.cfs cfs /cluster; $serve"
client 'touch /run/go'
eventually 200 "the client goes on" client 'test -s /run/sum'
must_be "what it read in its directory" "$(client 'cat /run/sum')" "$(seq 100000 | cksum)"
must_be "what it wrote to its open file" "$(server 'cat /cluster/a/second/b/c/log' | xargs)" "one two"

step "an ACL applies to the client's users"
server 'cd /cluster/a; echo private >private; chgrp 5000 private; chmod 600 private; setfacl -m u:5001:r private'
must_be "what the named user reads" "$(client 'setpriv --reuid 5001 --regid 5001 --clear-groups cat /run/nfs/a/private')" private
must_fail "Permission denied" client 'setpriv --reuid 5002 --regid 5000 --clear-groups cat /run/nfs/a/private'
