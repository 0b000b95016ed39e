#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The links of a process in /cluster/proc: what reading and following them gives, for a process of
# the reader's node and of another, for root and for a user, with and without globalview.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

node=4194304 proc=/cluster/proc
user=(setpriv --reuid 65534 --regid 65534 --clear-groups)
lab up 2

step "both nodes have a process with a local file of the same name, and one of the cluster"
on node1 sh -c 'echo shared >/cluster/file'
holder() # NODE CONTENTS
{
	on "$1" "${user[@]}" sh -c 'mkdir /tmp/dir; cd /tmp/dir; echo "$0" >file; ln -s "$0" link
		echo piped | setsid sleep 999 3<file 4</cluster/file 5<. 6>>out >/dev/null 2>&1 &
		until [ "$(cat /proc/$!/comm)" = sleep ]; do sleep 0.1; done; echo $!' "$2"
}
near=$proc/$((node + $(holder node1 one)))
pid=$(holder node2 "on node two")
far=$proc/$((2 * node + pid))

step "reading a link gives the kernel's text"
for link in exe cwd root fd/0 fd/3 fd/4 ns/net; do
	must_be "$link" "$(on node1 readlink "$far/$link")" "$(on node2 readlink "/proc/$pid/$link")"
done
must_be "a thread's descriptor" "$(on node1 readlink "$far/task/${far##*/}/fd/3")" /tmp/dir/file

step "no link of another node's process leads to a local file"
for path in fd/3 fd/0 cwd/file root/tmp/dir/file fd/5/file exe "task/${far##*/}/cwd/file"; do
	must_fail "Object is remote" on node1 cat "$far/$path"
	must_fail "Object is remote" on node1 globalview cat "/proc/${far##*/}/$path"
done
must_fail "Object is remote" on node1 sh -c "echo lost >$far/fd/3"
must_fail "Object is remote" on node1 readlink -v "$far/cwd/link"
must_fail "Object is remote" on node1 stat "$far/cwd/file"
must_fail "Object is remote" on node1 stat "$far/cwd/../../../../../../../etc/passwd"
must_fail "Object is remote" on node1 ls "$far/root/"
must_fail "Object is remote" on node1 cat "$proc/nodes/node2/$pid/fd/3"
must_be "the local file" "$(on node1 cat /tmp/dir/file)" one

step "stat gives the attributes that the file has on its node"
format='%F %s %u %a %i %Y'
for link in fd/3 cwd exe; do
	must_be "stat of $link" "$(on node1 stat -Lc "$format" "$far/$link")" \
		"$(on node2 stat -Lc "$format" "/proc/$pid/$link")"
done
must_be "a pipe" "$(on node1 stat -Lc '%F %i' "$far/fd/0")" "fifo $(((2 << 32) + $(on node2 stat -Lc %i "/proc/$pid/fd/0")))"
must_fail "Permission denied" on node1 setpriv --reuid 4711 --regid 4711 --clear-groups stat -L "$far/exe"

step "a file of the cluster is not found by its name either, which another node can change"
on node1 sh -c 'cd /cluster; mv file file.1; ln -s /tmp/dir/file file'
must_fail "Object is remote" on node1 cat "$far/fd/4"
must_be "its inode" "$(on node1 stat -Lc %i "$far/fd/4")" "$(on node1 stat -c %i /cluster/file.1)"

step "the mode of a link says how the file was opened"
must_be "the modes" "$(on node1 stat -c %A "$far/fd/3" "$far/fd/6" "$near/fd/3" | xargs)" "lr-x------ l-wx------ lr-x------"
must_be "in a listing" "$(on node1 sh -c "sleep 1.1; ls -l $far/fd" | grep -c ^l-wx)" 3

step "the links of this node's processes work like the kernel's"
on node1 rm /tmp/dir/file
must_be "a removed file" "$(on node1 cat "$near/fd/3")" one
must_be "under globalview" "$(on node1 globalview cat "/proc/${near##*/}/fd/3")" one
must_be "a pipe" "$(on node1 "${user[@]}" cat "$near/fd/0")" piped
must_be "below cwd" "$(on node1 readlink "$near/cwd/link")" one
must_fail "Permission denied" on node1 setpriv --reuid 4711 --regid 4711 --clear-groups cat "$near/fd/3"

step "scripts under globalview open their own descriptors by name"
script='echo ok | cat /dev/stdin | cat <(cat) | { cat >/dev/stdout; } | { cat >/dev/stderr; } 2>&1 | cat /proc/thread-self/fd/0'
must_be "for root" "$(on node1 globalview bash -c "$script")" ok
must_be "in a job" "$(on node1 cfs run --node node2 globalview bash -c "$script" </dev/null)" ok
must_be "after localview" "$(on node1 globalview localview bash -c "$script")" ok
must_be "a program that executes itself" "$(on node1 globalview bash -c 'exec /proc/self/exe -c "echo ok"')" ok
if on node1 "${user[@]}" unshare --user true; then
	must_be "for a user" "$(on node1 "${user[@]}" globalview bash -c "$script")" ok
	must_be "a user's process outside of globalview" \
		"$(on node1 "${user[@]}" globalview stat -Lc %s "/proc/${near##*/}/fd/3")" 4
	# The kernel keeps a user namespace from that process, and the link's text names another file.
	on node1 "${user[@]}" touch '/tmp/dir/file (deleted)'
	must_fail "Permission denied" on node1 "${user[@]}" globalview cat "/proc/${near##*/}/fd/3"
else
	skip_scene "globalview for a user" "needs user namespaces"
fi

step "after a move, the links no longer lead to the stub"
moved=$(on node1 sh -c 'cd /cluster; setsid sleep 998 </dev/null >/dev/null 2>&1 & echo $!')
on node1 test "$proc/$moved/exe" -ef /usr/bin/sleep || fail "exe before the move"
on node1 cfs migrate "$moved" node2
must_fail "Object is remote" on node1 cat "$proc/$moved/exe"
must_be "exe on its new node" "$(on node2 cat "$proc/$((node + moved))/exe" | cksum)" "$(cksum </usr/bin/sleep)"

step "a new daemon of the mount serves the names that the old one looked up"
on node1 bash -c "cat $proc/nodes/node2/sys/kernel/hostname >/dev/null
	old=\$(pgrep -x mount.fuse.cfs); kill -HUP \$old
	for _ in {1..100}; do [[ \$(pgrep -x mount.fuse.cfs) == \$old ]] || break; sleep 0.02; done
	cat $proc/nodes/node2/sys/kernel/hostname" | grep -qx node2 || fail "a file of node2"
