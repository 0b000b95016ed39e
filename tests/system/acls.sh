#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# POSIX ACLs, file capabilities and labels: below level 8, in mounts from before the raise, and after.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program setfacl
requires_program setcap
local=$(mktemp -d -p /var/tmp)	# every node sees it
clean_up()
{
	local status=$?
	rm -rf "$local"
	set +e
	(exit "$status")
	lab_cleanup
}
trap clean_up EXIT
chmod 755 "$local"
echo private >"$local/private"
chown 0:5000 "$local/private"
chmod 600 "$local/private"
setfacl -m u:5001:rw "$local/private" || skip "needs ACLs in /var/tmp"

as() { on "$1" setpriv --reuid "$2" --regid "$3" --clear-groups "${@:4}"; } # NODE UID GID COMMAND...
xattr() { on "$1" python3 -c 'import os, sys; print(os.getxattr(*sys.argv[1:]).decode())' "${@:2}"; }
mount_again() { on "$1" sh -c "umount /cluster && mount -t fuse.cfs ${2:-} cfs /cluster"; }
mode_under_umask() { on "$1" sh -c 'umask 027; cd /cluster; mkdir m; touch m/f; stat -c %a m m/f; rm -r m' | xargs; }
has_daemons() { (($(lab log "$1" mount.log | grep -c "has taken over") == $2)); }

lab up 3 --level 7
eventually 30 "all are in sync" copies_in_sync node1 3

step "level 7 refuses ACLs and capabilities, also with the option acl"
mount_again node1 "-o acl"
for node in node1 node2; do
	must_fail "Operation not supported" on $node cp -a "$local/private" /cluster/refused
	on $node python3 -c 'import errno, os, sys
acl, fd = os.getxattr(sys.argv[1], "system.posix_acl_access"), os.open("/cluster/copy", os.O_CREAT, 0o600)
for call in lambda: os.setxattr(fd, "system.posix_acl_access", acl), lambda: os.chmod(fd, 0o660):
    try: sys.exit(call() or "the group has got the rights of the mask")
    except OSError as e: assert e.errno == errno.EOPNOTSUPP
os.chmod(fd, 0o400)' "$local/private"
	on $node chmod 660 /cluster/copy
	must_fail "Operation not supported" on $node setcap cap_chown+ep /cluster/refused
	must_be "the modes on $node" "$(mode_under_umask $node)" "750 640"
done
lab log node2 mount.log | grep -q "Run cfs upgrade" || fail "the log names no remedy"

step "a mount from before the raise keeps ACLs, and grants no more than they do"
on node1 cfs upgrade --wait >/dev/null
eventually 5 "the mount learns of the level" on node2 cp -a "$local/private" /cluster/private 2>/dev/null
on node2 pkill -HUP -x mount.fuse.cfs
eventually 10 "the daemon is replaced" has_daemons node2 1
must_be "whether node2 evaluates ACLs" "$(xattr node2 /cluster system.cfs.acl)" 0
must_fail "Permission denied" as node2 5002 5000 cat /cluster/private
lab log node2 mount.log | grep -q "does not evaluate ACLs" || fail "the log does not explain it"
on node2 cp -a /cluster/private "$local/back"
must_be "the ACL of a copy" "$(getfacl -cp "$local/back")" "$(getfacl -cp "$local/private")"

step "other mounts enforce them, also with a new daemon"
mount_again node2
mount_again node3 "-o noacl"
on node2 pkill -HUP -x mount.fuse.cfs
for node in node1 node2; do
	must_be "whether $node evaluates ACLs" "$(xattr $node /cluster system.cfs.acl)" 1
	must_be "what the named user reads" "$(as $node 5001 5001 cat /cluster/private)" private
	must_fail "Permission denied" as $node 5002 5000 cat /cluster/private
	must_be "the modes on $node" "$(mode_under_umask $node)" "750 640"
done
must_be "whether node3 evaluates ACLs" "$(xattr node3 /cluster system.cfs.acl)" 0
must_fail "Permission denied" as node3 5002 5000 cat /cluster/private
end_if_short

step "random calls through two mounts end as on a local disk"
mkdir -m 777 "$local/random"
on node2 sh -c 'mkdir -m 777 /cluster/random /run/second && mount -t fuse.cfs cfs /run/second'
on node2 python3 "$CFS_SRCDIR/tests/lib/acls.py" 8000 "$local/random" {/cluster,/run/second}/random

step "a file that the kernel still has loses its old ACL under a new name"
on node2 python3 -c 'import os, subprocess
os.chdir("/cluster")
def may_read(name):
    os.seteuid(5001)
    try: return os.access(name, os.R_OK, effective_ids=True)
    finally: os.seteuid(0)
kept = open("private")
for i, (change, expected) in enumerate([("-b", False), ("-mu:5001:r", True), ("-mu:5001:-,m:r", False)] * 3):
    may_read("private")
    subprocess.run(["setfacl", change, "/run/second/private"], check=True)
    os.link("/run/second/private", f"/run/second/link{i}")
    assert may_read(f"link{i}") == expected, change'

step "capabilities and labels survive a copy"
cp /bin/cat "$local/cat"
setcap cap_dac_read_search+ep "$local/cat"
python3 -c 'import os, sys; os.setxattr(sys.argv[1], "security.label", b"secret")' "$local/cat"
on node2 cp -a "$local/cat" /cluster/cat
must_be "the label" "$(xattr node3 /cluster/cat security.label)" secret
must_be "what the program reads on another node" "$(as node1 5002 5002 /cluster/cat /cluster/private)" private

step "a file without a label says so, and ls -Z goes on to the next"
on node2 python3 -c 'import errno, os
try: os.getxattr("/cluster/cat", "security.selinux")
except OSError as e: assert e.errno == errno.ENODATA, e'

step "a removed inode does not deny the extended attributes that it had"
on node2 python3 -c 'import errno, os
for make, remove in (os.mkdir, os.rmdir), (os.mkfifo, os.unlink):
    make("/cluster/gone")
    os.setxattr("/cluster/gone", "trusted.kept", b"1")
    fd = os.open("/cluster/gone", os.O_RDONLY | os.O_NONBLOCK)
    remove("/cluster/gone")
    for call, expected in (lambda: os.getxattr(fd, "trusted.kept"), b"1"), (lambda: os.listxattr(fd), ["trusted.kept"]):
        try: assert call() == expected
        except OSError as e: assert e.errno == errno.ESTALE, e'

step "chown(-1, -1) treats set-ID bits and the ctime as a local disk does"
on node2 python3 -c 'import itertools, os, sys, time
def outcome(path, mode, uid, gid):
    open(path, "w").close()
    os.chown(path, 5001, 5001)
    os.chmod(path, mode)
    before, error = os.stat(path).st_ctime_ns, 0
    time.sleep(0.011)
    os.setegid(gid)
    os.seteuid(uid)
    try: os.chown(path, -1, -1)
    except OSError as e: error = e.errno
    os.seteuid(0)
    return error, oct(os.stat(path).st_mode), os.stat(path).st_ctime_ns > before
for mode, ids in itertools.product([0o755, 0o4755, 0o2755, 0o2745], [(0, 0), (5001, 5001), (5002, 5001)]):
    expected, got = (outcome(top + "/set-id", mode, *ids) for top in sys.argv[1:])
    assert got == expected, (oct(mode), ids, got, expected)' "$local" /cluster
on node2 sh -c 'cd /cluster; chmod 4755 set-id; setcap cap_chown+ep set-id; echo 1<>set-id'
must_be "the mode after a write by root" "$(on node1 stat -c %a /cluster/set-id)" 4755

step "a write, a truncation and a chown remove capabilities"
on node2 python3 -c 'import os
capability = os.getxattr("/cluster/cat", "security.capability")
for change in lambda fd: os.fchown(fd, 1, 1), lambda fd: os.ftruncate(fd, 1), lambda fd: os.write(fd, b"x"):
    fd = os.open("/cluster", os.O_TMPFILE | os.O_WRONLY)
    os.setxattr(fd, "security.capability", capability)
    change(fd)
    assert not os.listxattr(fd), "its maker keeps them"
os.fchmod(fd, 0o6755)
os.fchown(fd, 2, 2)
assert os.fstat(fd).st_mode & 0o7777 == 0o755, "its maker keeps the set-ID bits"'
for change in 'echo >>cat' 'truncate -s +1 cat' 'chown 0 cat'; do
	on node1 setcap cap_dac_read_search+ep /cluster/cat
	on node2 sh -c "cd /cluster; $change"
	must_be "the capabilities after $change" "$(on node1 getcap /cluster/cat)" ""
done
on node2 python3 -c 'import os, subprocess
fd = os.open("/cluster/cat", os.O_WRONLY | os.O_APPEND)
os.write(fd, b"x")
subprocess.run(["setcap", "cap_chown+ep", "/run/second/cat"], check=True)
os.write(fd, b"x")'
must_be "the capabilities after a write to an open file" "$(on node1 getcap /cluster/cat)" ""
must_be "the label" "$(xattr node1 /cluster/cat security.label)" secret
must_be "the usage that quotas count" "$(on node1 cat /cluster/proc/cluster/cfs/root/quota-check)" ""
