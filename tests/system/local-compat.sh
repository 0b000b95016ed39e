#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A job cannot use its home node's directories on a node of 19acdda, or after a restart from a
# checkpoint. There it works on copies in an overlay, or its move is refused.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
requires_lab
requires_program python3
out=$(mktemp -d -p /var/tmp)	# every node sees it
trap 'remove_after_lab "$out"' EXIT
stage_release 19acdda "$out/old"

lab up 3 --level 7 --no-start
install_programs node3 "$out/old"
for node in node1 node2 node3; do lab start $node; done
type_of_tmp='[l.split()[2] for l in open("/proc/self/mounts") if l.split()[1] == "/tmp"][-1]'

step "a file that an older node cannot take is refused before the stop"
on node1 sh -c 'echo stayed >/tmp/stayed'
start_driven main
does 'log = open("/var/log/log", "a"); f = open("/tmp/log", "a", buffering=1); print(1, file=f)'
must_fail "local-file fd" on node1 cfs migrate --dry-run "$pid" node3
move_to node2
gives "$type_of_tmp" fuse
must_fail "/var/log/log" on node1 cfs migrate "$pid" node3
does 'log.close(); print(2, file=f); save("/tmp/made", "made"); save("/dev/shm/own", "own")'

step "so is a watch, which would miss the changes at home"
does 'libc = ctypes.CDLL(None); watch = libc.inotify_init(); libc.inotify_add_watch(watch, b"/var/log", 0x100)'
must_fail "local-watch" on node1 cfs migrate --dry-run "$pid" node3
does 'os.close(watch)'

step "a checkpoint of the job has copies"
on node1 cfs checkpoint "$pid" /cluster/saved >/dev/null
saved_n=$n

step "from a new node to an older one, and on to a new one"
said=$(on node1 cfs migrate "$pid" node3 2>&1)
[[ $said == *"it works on copies of its local files (/tmp/made)"* ]] || fail "the move says: $said"
gives "$type_of_tmp" overlay
files='[open(p).read().strip() for p in ("/tmp/stayed", "/tmp/made", "/dev/shm/own")]'
gives "$files" "['stayed', 'made', 'own']"
does 'print(3, file=f); save("/tmp/made", " and changed", "a")'
move_to node2
gives "$type_of_tmp" overlay
does 'print(4, file=f)'
stop_driven
at_home 'cd /tmp; cat log made; echo; echo *' $'1\n2\n3\n4\nmade and changed\nlog made stayed'

step "the checkpoint restarts with them"
on node1 sh -c 'rm /tmp/made /cluster/driven/main.[0-9]*; setsid -f cfs restart --node node2 /cluster/saved </dev/null >/dev/null 2>&1'
n=$saved_n
gives "$files, open('/tmp/log').read().split()" "(['stayed', 'made', 'own'], ['1', '2'])"
