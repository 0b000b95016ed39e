#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The daemon of a mount is killed CFS_KILLS (15) times while programs work through it: every byte, name, lock and answer is
# as if nothing had happened.  Then it makes place for another by itself, as for a new version; and it dies together with
# the server of the filesystem. The kills are repeated with a kernel that does not send requests again (tests/lib/fuse_preload.c).
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
kills=${CFS_KILLS:-$(short_or_full 3 15)}
preload=$(realpath -e "${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/lib/fuse_preload.so")
out=$(mktemp)

lab up 3
work() # DIRECTORY
{
	on node2 mkdir "/cluster/$1"
	ON_LIMIT=1800 on node2 python3 "$CFS_SRCDIR/tests/lib/restarts.py" "/cluster/$1" >"$out" 2>&1 &
	worker=$!
	eventually 20 "the workers are at it" on node1 test -e "/cluster/$1/locks/lock" -a -e "/cluster/$1/listing"
}
worked() # DIRECTORY
{
	on node1 touch "/cluster/$1/stop"
	wait "$worker" || fail "$(cat "$out")"
	step "   $(tr '\n' ' ' <"$out")"
}
is_locked() { on node1 flock -n "/cluster/$1/locks/lock" true && fail "node1 got a lock that is held on node2"; true; }
served='timeout -s KILL 120 stat /cluster >/dev/null'

kill_often() # DIRECTORY
{
	work "$1"
	for ((i = 0; i < kills; i++)); do
		on node2 sh -c "sleep 0.0$((RANDOM % 100)); pkill -KILL -x mount.fuse.cfs; $served"
		((i % 10)) || is_locked "$1"
	done
	worked "$1"
}

step "killed $kills times"
kill_often killed

step "replaced 5 times"
work replaced
for i in 1 2 3 4 5; do
	on node2 sh -c "pkill -HUP -x mount.fuse.cfs; $served"
done
is_locked replaced
worked replaced

step "killed $kills times, as on a kernel before 6.9"
on node2 umount /cluster
on node2 env LD_PRELOAD="$preload" CFS_PRELOAD=no-resend \
	ASAN_OPTIONS="${ASAN_OPTIONS:-}:verify_asan_link_order=0" mount.fuse.cfs cfs /cluster
kill_often without-resend
end_if_short "$out"

step "killed with the server"
server=$(says node1 'f["server"]')
work both
on node2 pkill -KILL -x mount.fuse.cfs &
lab kill "$server" cfsd
sleep 2
worked both
rm -f "$out"

step "a mount whose holder is killed, too, can be unmounted"
on node2 sh -c 'pkill -KILL -x cfs-holder; pkill -KILL -x mount.fuse.cfs'
must_fail "not connected" on node2 ls /cluster
on node2 umount /cluster
on node2 mount -t fuse.cfs cfs /cluster
on node2 ls /cluster >/dev/null
