#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A removed file lives as long as a kernel refers to it, as a container's bind mount does, and no longer.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

sh_on() { on "$1" sh -ec "cd /cluster; $2"; } # NODE COMMANDS
inodes() { echo $(($(on node1 stat -f -c '%c - %d' /cluster))); }
has_inodes() { (($(inodes) == $1)); }
bind() { sh_on node2 "touch /run/$1; mount --bind d/$1 /run/$1"; }
bound_files() { on node2 cat /run/here /run/there /run/owned /run/unread | xargs; }
# The server has asked the mounts about everything that was removed before this returns.
outlast_a_removal() # INODES
{
	sh_on node3 ': >passing; sync passing; rm passing'
	eventually 60 "only the bound files stay" has_inodes "$1"
}

lab up 3
eventually 30 "all are in sync" copies_in_sync node1 3
sh_on node1 'mkdir d'
empty=$(inodes)

step "bound files outlive their names, wherever those are removed"
sh_on node2 'echo old >d/here; echo old >d/there'
sh_on node3 'echo old >d/unread'
for name in here there unread; do bind $name; done
sh_on node2 'sed -i s/old/new/ d/here; rm d/here'
sh_on node3 'for i in 1 2 3 4 5; do : >d/$i; rm d/$i; done; sed -i s/old/new/ d/there; rm d/there d/unread'
sh_on node2 'mkdir d/own; for i in 1 2 3 4 5; do echo old >d/own/$i; done
	touch /run/owned; mount --bind d/own/5 /run/owned; rm -r d/own'
sleep 3 # longer than a delegation and a path walk keep them
outlast_a_removal $((empty + 4))
must_be "the contents" "$(bound_files)" "old old old old"
on node2 sh -c 'echo more >>/run/there'

step "they outlive the mount's daemon and the primary"
on node2 sh -c 'kill -KILL "$(pgrep -x mount.fuse.cfs)"'
outlast_a_removal $((empty + 4))
on node1 cfs fs move root node3
outlast_a_removal $((empty + 4))
must_be "the contents" "$(bound_files)" "old old more old old"

step "they go with the bind mounts"
on node2 umount /run/here /run/there /run/owned /run/unread
eventually 60 "their inodes are free" has_inodes "$empty"

step "so does one whose directory had lost its name in that kernel before"
sh_on node3 'mkdir d/renamed; echo old >d/renamed/f'
sh_on node2 'touch /run/renamed; mount --bind d/renamed/f /run/renamed'
sh_on node3 'mv d/renamed d/moved'
sh_on node2 'test ! -e d/renamed'
sh_on node3 'rm -r d/moved'
on node2 umount /run/renamed
eventually 60 "their inodes are free" has_inodes "$empty"

step "names in the kernels' caches keep nothing, and neither does a watch"
sh_on node1 'for i in $(seq 100); do echo text >d/$i; done; ln d/1 d/link; ln d/1 d/another; ln -s 1 d/symlink
	mkdir -p d/tree/deep; cp d/?? d/tree/deep; ln d/3 d/tree/link'
for node in node2 node3; do sh_on $node 'find d -type f,l | xargs cat >/dev/null'; done
on node2 sh -c 'kill -KILL "$(pgrep -x mount.fuse.cfs)"' # The next daemon does not know those names.
on node3 python3 -c 'import ctypes, os, time
libc = ctypes.CDLL(None)
assert libc.inotify_add_watch(libc.inotify_init(), b"/cluster/d/2", 2) > 0
open("/run/watching", "w").close()
while os.path.exists("/run/watching"):
    time.sleep(0.1)' &
eventually 30 "a program watches a file" on node3 test -e /run/watching
sh_on node1 'rm -r d/*'
eventually 60 "their inodes are free" has_inodes "$empty"
on node3 rm /run/watching
wait $!

step "a program keeps its working directory, which has been renamed, when a file in it is removed"
sh_on node1 'mkdir d/before; echo text >d/before/file'
sh_on node3 'cd d/before; cat file; : >/run/inside; while [ -e /run/inside ]; do sleep 0.1; done; readlink /proc/$$/cwd | grep -v deleted' &
eventually 30 "a shell is in it" on node3 test -e /run/inside
sh_on node1 'mv d/before d/after; rm d/after/file'
eventually 60 "the file is free" has_inodes $((empty + 1))
on node3 rm /run/inside
wait $! || fail "its directory seems deleted"

step "what was removed can be written again at once, although another kernel has seen it"
on node1 cfs quota set --tree /cluster/d 1M
for _ in 1 2 3; do
	sh_on node1 'head -c 900k /dev/zero >d/big'
	sh_on node3 'stat d/big >/dev/null'
	sh_on node1 'rm d/big; head -c 900k /dev/zero >d/next; rm d/next'
done
