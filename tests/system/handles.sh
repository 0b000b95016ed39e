#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What names a file besides its path: handles in other mounts, and inode numbers of 32 bits.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

py() # NODE PROGRAM ARGUMENT...
{
	on "$1" python3 -c 'import ctypes, errno, os, struct, sys
libc = ctypes.CDLL(None, use_errno=True)
def handle(path):
    h = ctypes.create_string_buffer(struct.pack("Ii", 12, 0), 20)
    assert libc.name_to_handle_at(-100, path.encode(), h, ctypes.byref(ctypes.c_int()), 0) == 0
    return h.raw.hex()
def show(top, h):
    fd = libc.open_by_handle_at(os.open(top, os.O_RDONLY), bytes.fromhex(h), os.O_RDONLY)
    if fd < 0: return errno.errorcode[ctypes.get_errno()]
    link = f"/proc/self/fd/{fd}"
    return os.readlink(link) if os.path.isdir(link) else os.read(fd, 99).decode().strip()
'"$2" "${@:3}"
}
handles_of() { py "$1" 'print(*map(handle, sys.argv[1:]))' "${@:2}"; } # NODE PATH...
opened() { py "$1" 'print(*(show(sys.argv[1], h) for h in sys.argv[2:]))' "${@:2}"; } # NODE MOUNT HANDLE...
mount_again() { on "$1" sh -c "umount /cluster && mount -t fuse.cfs ${2:-} cfs /cluster"; }

lab up 3
eventually 30 "all are in sync" copies_in_sync node1 3
on node2 sh -ec 'cd /cluster; mkdir -p a/b; echo one >a/b/f; echo gone >a/gone
	cfs fs create second --at /cluster/a/second >/dev/null; mkdir -p a/second/c/d; echo two >a/second/c/g'
read -ra handles < <(handles_of node2 /cluster/a/{b/f,b,second/c/g,second/c/d,second,gone})

step "handles work on a node that has never seen the files, also after a rename"
on node2 sh -ec 'cd /cluster; rm a/gone; mv a/b moved'
expected="one /cluster/moved two /cluster/a/second/c/d /cluster/a/second ESTALE"
must_be "what they open" "$(opened node3 /cluster "${handles[@]}")" "$expected"

step "they outlive the mount and the server"
mount_again node2
on node2 cfs fs move root node3 >/dev/null
must_be "what they open" "$(opened node2 /cluster "${handles[@]}")" "$expected"

step "a mount of one filesystem opens only its own"
on node2 sh -c 'mkdir /run/alone && mount -t fuse.cfs -o fs=second,inode32 cfs /run/alone'
must_be "what they open" "$(opened node2 /run/alone "${handles[@]:0:4}")" "ESTALE ESTALE two /run/alone/c/d"

step "numbers that no file has are stale"
for number in '00000000 ffffff7f' '00f0ff00 02000000' '00000080 00000000' '000000ff 02000000'; do
	must_be "what $number opens" "$(opened node3 /cluster "0c000000 81000000 $number 00000000")" ESTALE
done

step "inode32 gives distinct numbers of 32 bits, the same in stat and readdir"
((1 << 32 < $(on node3 stat -c %i /cluster/a/second/c/g))) || fail "the default has changed"
mount_again node3 "-o inode32"
numbers='numbers = [os.lstat(p).st_ino for p in sys.argv[1:]]
for top, _, _ in os.walk(sys.argv[1]):
    for e in os.scandir(top):
        numbers.append(os.lstat(e.path).st_ino)
        assert e.inode() < 1 << 32 and (e.inode() == numbers[-1] or e.name == "second"), e
print(len(set(numbers)), max(numbers) < 1 << 32)'
must_be "the numbers in the tree" "$(py node3 "$numbers" /cluster /cluster/proc)" "9 True"
must_be "the numbers alone" "$(py node2 "$numbers" /run/alone)" "4 True"
mount_again node3 "-o inode32"
must_be "what the handles open" "$(opened node3 /cluster "${handles[@]}")" "$expected"

step "cfs finds the top of a filesystem under inode32"
on node3 cfs quota set --tree /cluster/a/second/c 10M >/dev/null
must_be "the size of that directory" "$(on node2 df --output=size /cluster/a/second/c | tail -n 1 | xargs)" 10240

step "a mount opens no file for an NFS server that may give delegations"
opens_as() # NAME: how many of an open and a create succeed for a thread of that name
{
	py node1 'libc.prctl(15, sys.argv[1].encode())
def opens(name):
    try:
        return not open(name, "a").close()
    except PermissionError:
        return False
print(opens("/cluster/exported") + opens("/cluster/made-by-" + sys.argv[1]))' "$1"
}
nfs_warnings() { lab log node1 mount.log | grep -c fs.leases-enable || true; }
has_leases=$(cat /proc/sys/fs/leases-enable)
on node1 touch /cluster/exported
must_be "the opens of another program" "$(opens_as cat)" 2
must_be "the warnings without one" "$(nfs_warnings)" 0
must_be "the server's opens" "$(opens_as nfsd)" $((has_leases ? 0 : 2))
must_be "the warnings with one" "$(nfs_warnings)" "$has_leases"
