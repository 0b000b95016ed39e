#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A mount changes what it owns in its own memory: what that saves, that nobody can tell, and what each kind of death costs.
# The cases are in tests/lib/owned.py.  They use two mounts of node2, so that one program can look by one right after it has changed by the other.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
lib=$CFS_SRCDIR/tests/lib
out=$(mktemp -d -p /var/tmp)	# every node sees it
trap owned_cleanup EXIT

owned_cleanup()
{
	local status=$?
	rm -rf "$out"
	set +e
	(exit "$status")
	lab_cleanup
}

mount_as() { on node2 env CFS_LOG=debug sh -c 'mkdir "$0" && mount -t fuse.cfs -o "log=$0.log$1" cfs "$0"' "/run/$1" "${2:+,$2}"; }	# NAME [OPTION]
try() # CASE [MOUNT [DIRECTORY]]
{
	on node2 python3 "$lib/owned.py" "$1" "/run/${2:-owner}/${3:-t}" "/cluster/${3:-t}" "/run/${2:-owner}.log" || fail "the case $1"
}

lab up 3
mount_as owner
on node1 mkdir /cluster/t
eventually 60 "three copies are in sync" copies_in_sync node1 3

step "changes stay on their node, and temporary files never leave it"
try stays_local
try temporary

step "another mount sees everything at once"
try seen_at_once
step "files that are open, locked and mapped stay so when they are recalled"
try across_recall

step "a quota is exact, and refuses at the call"
on node1 cfs quota set --user 1000 1M --files 300
try quota
on node1 cfs quota check

step "ack=copies of a filesystem"
must_fail "ack=copies or ack=node" on node1 cfs fs set root ack=disk
must_fail "no filesystem none" on node1 cfs fs set none ack=copies
on node2 sh -ec 'mkdir /cluster/busy; cd /cluster/busy; for i in 1 2 3 4 5 6 7 8; do : >$i; done; cfs fs set root ack=copies
	python3 -c "import os; assert os.getxattr(\".\", \"system.cfs.owned\") == b\"0\""' || fail "something is still owned"
[[ $(on node3 cfs fs list) == *" copies "* && $(on node3 cfs fs list --json) == *'"ack": "copies"'* ]] || fail "cfs fs list does not say so"
try owns_nothing
on node3 cfs fs set root ack=node
step "and of a mount"
mount_as careful ack=copies
try owns_nothing careful
ack_at() { on node2 python3 -c 'import os, sys; os.setuid(1001); print(os.getxattr(sys.argv[1], "system.cfs.ack").decode())' "$1"; }
must_be "the rule that a user is told" "$(ack_at /cluster) $(ack_at /run/careful)" "node copies"

step "a user does not see the names of trusted attributes"
on node2 python3 -c 'import os
for name in "trusted.a", "user.b": os.setxattr("/cluster/busy/1", name, b"x")
assert os.listxattr("/cluster/busy/1") == ["trusted.a", "user.b"]
os.setuid(1001)
assert os.listxattr("/cluster/busy/1") == ["user.b"]'

step "O_SYNC and O_DSYNC"
try sync_writes
step "goto, umount and SIGTERM wait for the copies"
try goto
try barrier_is_roots
on node1 cfs fs create other --at /cluster/other --server node1
for how in umount umount_by_helper terminated; do
	mount_as $how
	try $how $how other
done

step "the daemon is killed again and again"
try daemon_killed

step "an owner that stands still is fenced"
try fenced
[[ $(lab log node1) == *"changes that it has not sent are missing"* ]] || fail "the server's log does not say so"

step "a node dies while a program works there"
(on node3 "$lib/diary.py" work /cluster/dead "$out/diary" >"$out/calls" || true) 2>/dev/null &
eventually 30 "the program works" test -s "$out/calls"
on node3 sh -c 'pkill -STOP -x mount.fuse.cfs; pkill -KILL -x python3'
lab kill node3
wait $!
on node2 "$lib/diary.py" verify /cluster/dead "$out/diary" --died || fail "what is left is no beginning of what it did"
lab start node3

step "the server is killed"
eventually 60 "three copies are in sync" copies_in_sync node1 3
try until_told >"$out/writer" &
eventually 30 "the writer works" test -s "$out/writer"
lab kill "$(says node2 'f["server"]')" cfsd
on node2 sh -c 'sync /cluster && sleep 0.3 && : >/run/enough'
wait $! || fail "the writer"
cat "$out/writer"
