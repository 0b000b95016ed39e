#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The NAS of docs/nas.md runs in a lab. Linux's NFS and SMB clients, in a guest, copy a tree through
# the death of its node and through a drain. An NFS lock outlives both.
# shellcheck disable=SC2016 # for the guest's shell
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/declared.sh"
requires_lab
requires_guests
GANESHA=/var/lib/cfs-deps/ganesha SAMBA=/opt/cfs-test-samba NAS=10.99.0.50
[[ -d $GANESHA && -d $SAMBA ]] || skip "needs Samba and nfs-ganesha (./install-deps --programs)"
clean_up()
{
	local status=$?
	if ((status)); then
		on "$asked" tail -n 40 /cluster/.jobs/0/nas.log || true
		in_guest node1 sh -c 'dmesg | tail -n 20; cat /tmp/*.errors' || true
	fi
	[[ $status != 0 && ${CFS_KEEP_FAILED:-} ]] || guests down || status=1
	(set +e; (exit $status); lab_cleanup)
}
trap clean_up EXIT

# The servers are only unpacked. This shows them where their packages would put them.
install_servers() # NODE
{
	on "$1" sh -ec 'for dir in /usr/lib /usr/bin /usr/sbin; do
			mount -t overlay -o "lowerdir=$dir$(for root; do [ ! -d $root$dir ] || printf :%s $root$dir; done)" servers $dir
		done
		ldconfig /usr/lib/ganesha
		useradd --non-unique --uid 1500 ann' sh $GANESHA $SAMBA
}

as_ann() { in_guest node1 setpriv --reuid 1500 --regid 1500 --clear-groups sh -ec "$1"; }
nr_copied() { on "$asked" sh -c "find /cluster/nas/files/$1 -type f 2>/dev/null | wc -l"; } # DIRECTORY
are_under_way() { (($(nr_copied "nfs-$1") >= 10 && $(nr_copied "smb-$1") >= 10)); }
is_locked() { ! on "$asked" python3 -c 'import fcntl; fcntl.lockf(open("/cluster/nas/files/lock", "r+"), fcntl.LOCK_EX | fcntl.LOCK_NB)' 2>/dev/null; }

copy_through() # NAME COMMAND...: which is run while both clients copy
{
	local name=$1 client
	for client in nfs smb; do
		as_ann "setsid -f sh -c 'cp -r /tmp/tree /tmp/$client/$client-$name; echo \$? >/tmp/$client-$name.status' \
			</dev/null >/tmp/$client-$name.errors 2>&1"
	done
	eventually 60 "both copies are under way" are_under_way "$name"
	"${@:2}"
	for client in nfs smb; do
		(($(nr_copied "$client-$name") < nr_files)) || fail "the $client copy was over before the $name"
	done
	for client in nfs smb; do
		eventually 200 "the $client copy ends" in_guest node1 test -s "/tmp/$client-$name.status"
		must_be "the status of the $client copy" "$(in_guest node1 cat "/tmp/$client-$name.status")" 0
		must_be "the $client copy" "$(on "$asked" env -C "/cluster/nas/files/$client-$name" sh -c "$SUM")" "$sum"
	done
	is_locked || fail "the NFS client has lost its lock"
	as_ann "echo $name >/tmp/say; until grep -qx $name /tmp/nfs/lock; do sleep 1; done"
}

SUM='find . -type f | LC_ALL=C sort | xargs cat | md5sum'
lab up 3
for node in node1 node2 node3; do install_servers $node; done
on node1 mkdir /cluster/w
eventually 30 "three replicas are in sync" copies_in_sync node1 3
step "the page"
python3 "$CFS_SRCDIR/tests/lib/examples.py" "$CFS_SRCDIR/docs/nas.md" \
	timeout -k 2 300 "$CFS_SRCDIR/tests/lab" exec node1 -- env --default-signal

step "the clients"
# The SMB client of Linux 6.1 fails a call whose connection breaks. That of 6.12 repeats it.
guests up 1 --lab "$CFS_LAB" --debian 13
in_guest node1 sh -ec 'ip address add 10.99.0.100/24 dev eth0
	modprobe -a nfsv4 cifs cmac hmac md5 sha256 sha512 gcm ccm ecb nls_utf8 || true
	mkdir /tmp/nfs /tmp/smb /tmp/tree
	mount -i -t nfs4 -o vers=4.2,addr=$0,clientaddr=10.99.0.100 $0:/files /tmp/nfs
	mount -i -t cifs -o ip=$0,username=ann,password=choose-one,hard,uid=1500 //$0/files /tmp/smb
	for i in $(seq 12); do mkdir /tmp/tree/$i; head -c 4M /dev/urandom | split -b 70k - /tmp/tree/$i/; done' $NAS
sum=$(in_guest node1 env -C /tmp/tree sh -c "$SUM")
nr_files=$(in_guest node1 sh -c 'find /tmp/tree -type f | wc -l')
# After the loss of its lock, Linux refuses a descriptor's writes.
ON_LIMIT=300 as_ann 'mkfifo /tmp/say; setsid -f sh -c "exec 3>>/tmp/nfs/lock; flock 3; while cat /tmp/say >&3; do sync /tmp/nfs/lock; done" \
	</dev/null >/tmp/lock.errors 2>&1'
eventually 60 "the NFS client has the lock" in_guest node1 sh -c 'grep -q FLOCK /proc/locks'
is_locked || fail "a node does not see the NFS client's lock"

step "the server's node dies"
node=$(field nas node)
asked=$(other_than "$node")
copy_through death lab crash "$node"
lab start "$node"
eventually 60 "the cluster is healthy" on "$asked" cfs status --check >/dev/null

step "the server's node is drained"
node=$(field nas node)
asked=$(other_than "$node")
drain() { on "$asked" cfs drain "$node" & drainer=$!; await nas node "[!N]*[!${node#node}]" 60; }
copy_through drain drain
wait "$drainer"
