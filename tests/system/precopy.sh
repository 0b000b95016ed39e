#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Memory is copied while a tree runs, and every page arrives. Where that cannot be done, the tree
# moves all the same, and the caller is told why it was stopped.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/memory.sh
. "$(dirname "$0")/../lib/memory.sh"
requires_lab
requires_program setpriv
requires_program tc
trap lab_cleanup EXIT

move() # FROM TO: without a word about memory, and with little in CRIU's images
{
	must_be "the output of the move" "$(on node1 cfs migrate "$pid" "$2" 2>&1)" ""
	last_move "$1"
	(($(image_mb "$1") < 16)) || fail "the memory was copied in the pause"
}

lab up 3

step "first and later hops, and home again, one right after the other"
start 48
move node1 node2
is_intact
end_if_short
move node2 node3
is_intact
on node1 sh -c "cfs migrate $pid node1 && cfs migrate $pid node2"
is_intact
finish

step "threads run only when all their memory is in place"
start 48
on node1 cfs migrate "$pid" node2 &
eventually 60 "cfs-pages runs" on node2 pgrep -x cfs-pages >/dev/null
# CRIU traces the complete copy until it may run.
on node2 sh -c 'pages=$(pgrep -x cfs-pages)
	while [ -e "/proc/$pages/exe" ]; do
		tracer=$(sed -n "s/^TracerPid:.//p" "/proc/$(pgrep -ox move_memory)/status" 2>/dev/null)
		[ "$tracer" != 0 ] || [ -z "$was_traced" ] || [ ! -e "/proc/$pages/exe" ] || exit 1
		[ "${tracer:-0}" = 0 ] || was_traced=yes
	done' || fail "the copy runs while cfs-pages fills it"
wait $!
is_intact
finish

step "a program that writes faster than the link sends"
start 6 greedy
slow_link node1 100mbit
move node1 node2
fast_link node1
is_intact
finish

step "an ordinary user's program, with a seccomp filter that forbids userfaultfd"
on node1 install "$program" /cluster/
program="setpriv --reuid 1234 --regid 1234 --clear-groups /cluster/move_memory" start 24 seccomp
move node1 node2
is_intact
finish

step "memory that a device may write, and memory that is shared after a fork"
for flag in "direct:it uses direct I/O" "forked:are shared between processes"; do
	start 24 "${flag%%:*}"
	must_be "the output of the move" "$(on node1 cfs migrate "$pid" node2 2>&1)" ""
	[[ $(lab log node1) == *"is stopped while memory is copied"*"${flag#*:}"* ]] || fail "the log lacks: ${flag#*:}"
	is_intact
	finish
done

step "a process that moves itself"
on node1 sh -c 'cd /; exec python3 -c "
import os, socket, time
data = os.urandom(32 << 20)
before = hash(memoryview(data).tobytes())
with open(\"/cluster/proc/%d/goto\" % os.getpid(), \"w\") as f:
    f.write(\"node3\")
print(socket.gethostname(), before == hash(memoryview(data).tobytes()))" </dev/null 2>&1 | cat >/run/self.out'
must_be "what it said" "$(on node1 cat /run/self.out)" "node3 True"

for node in node1 node2 node3; do
	eventually 5 "cfs-pages has ended on $node" has_no_helper "$node"
done
