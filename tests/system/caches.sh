#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The kernel keeps names and attributes: what that saves, and that nobody ever sees an old one. A mount lends only to threads
# that it can see, so all mounts here are on one node. CFS_HELD_SECONDS (5): how long the races run.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
lib=$CFS_SRCDIR/tests/lib
built=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/lib
[[ -x $built/coherence ]] || skip "needs tests/lib/coherence (make)"
seconds=${CFS_HELD_SECONDS:-$(short_or_full 1 5)}
trap lab_cleanup EXIT

lab up 1
another_mount() { on node1 env "${@:2}" sh -c 'mkdir "$0" && mount -t fuse.cfs -o "log=$0.log,ack=${ACK:-node},${ACL:-acl}" cfs "$0"' "/run/$1"; }
another_mount counted CFS_LOG=debug ACK=copies ACL=noacl	# owned.sh counts for a mount that owns things.
another_mount defaults CFS_LOG=debug
another_mount old CFS_FAULT=kernel_expires:fail=95
another_mount new
daemon=$(on node1 pgrep -xn mount.fuse.cfs)
on node1 mkdir /cluster/{costs,defaults,held,new,old,stays,stopped}

step "requests of the kernel and messages to the server"
ON_LIMIT=900 on node1 python3 "$lib/costs.py" /run/counted.log /run/counted/costs /cluster/costs
ON_LIMIT=900 on node1 python3 "$lib/costs.py" /run/defaults.log /run/defaults/defaults /cluster/defaults defaults

step "readers race a writer, one of them with a kernel that cannot expire names"
ON_LIMIT=$((seconds + 600)) on node1 python3 "$lib/held.py" "$seconds" /cluster/held /run/{new,new,old}/held /cluster/held

step "the very next system call sees a change"
for kind in new old; do
	on node1 "$built/coherence" "/cluster/$kind" "/run/$kind/$kind" 20
done

step "a recalled name keeps its open files and its mounts"
on node1 sh -ec 'cd /run/new/stays; mkdir d; mount -t tmpfs none d; : >d/in; exec 3>f
	for i in 1 2 3; do sleep 0.1; test -e f -a -e d/in; : >/cluster/stays/$i; test -e f -a -e d/in; done
	test "$(readlink /proc/$$/fd/3)" = "$PWD/f"; umount d' || fail "it has lost them"

# The commands between the look and the signal are the shell's own, so the kernel still has the name.
step "a daemon that is stopped, or killed, leaves its kernel nothing old"
for signal in STOP KILL; do
	on node1 sh -ec 'cd /cluster/stopped; : >$0; sleep 0.1; test -e /run/new/stopped/$0; kill -$0 $1; rm $0
		(sleep 0.3; kill -CONT $1 2>/dev/null) & test ! -e /run/new/stopped/$0; wait' $signal "$daemon" || fail "after SIG$signal"
done
end_if_short

# Otherwise the server would free the file after half a minute, and until then none that others remove.
step "a mount that is fenced comes back though no program asks it for anything"
another_mount idle
on node1 bash -ec 'cd /cluster/stopped; echo kept >removed; : >seen; cfs sync .
	exec 3</run/idle/stopped/removed; rm removed; test ! -s /run/idle/stopped/seen; sleep 0.5
	openings() { grep -c "session of filesystem 1 open" /run/idle.log; }
	before=$(openings) daemon=$(pgrep -xn mount.fuse.cfs)
	kill -STOP $daemon; echo >seen; kill -CONT $daemon
	for _ in {1..200}; do (($(openings) > before)) && break; sleep 0.1; done
	(($(openings) > before)); read -r text <&3; [[ $text == kept ]]' || fail "it has stayed away"
