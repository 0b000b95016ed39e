#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A program in a data directory moves on and returns after it was rebuilt or removed at home while
# it was away. It keeps the version that it had.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program perl
requires_program setpriv
trap lab_cleanup EXIT

as_user=(setpriv --reuid 1234 --regid 1234 --clear-groups)
libc=$(ldd "$(command -v perl)" | awk '/libc\.so/ { print $3 }')

# The last line of each file tells its version.
build() # VERSION
{
	on node1 "${as_user[@]}" bash -euc 'cd /media
		put() { { cat "$1"; printf "\n%s\n" "$3"; } >new; chmod 755 new; mv new "$2"; }
		put "$(command -v perl)" program "$2"
		put "$1" libc.so.6 "$2"' bash "$libc" "$1"
}
has_said() { [[ $(on node1 tail -n 1 /cluster/out) == "$1" ]]; }
has_ended() { ! on node1 kill -0 "$pid" 2>/dev/null; }
begin()
{
	build v1
	pid=$(on node1 bash -c 'LD_LIBRARY_PATH=/media setsid "$@" </dev/null >>/cluster/out 2>&1 & echo $!' bash \
		"${as_user[@]}" /media/program -e '$| = 1; $SIG{USR1} = sub { print "answer ", ++$n, "\n" }; print "ready\n"; sleep while 1')
	eventually 30 "it runs" has_said ready
	answers=0
	move node2
}
move()
{
	on node1 "${as_user[@]}" cfs migrate "$pid" "$1"
	on node1 kill -USR1 "$pid"
	eventually 30 "it answers on $1" has_said "answer $((++answers))"
}
# Checks the versions of its program and library at home, and ends it.
finish()
{
	must_be "the versions" "$(on node1 bash -c 'cd "/proc/$(pgrep -u 1234 -xn program)"
		tail -qn 1 exe "map_files/$(grep -m1 libc.so maps | cut -d" " -f1)"')" $'v1\nv1'
	on node1 kill "$pid"
	eventually 30 "it has ended" has_ended
}

lab up 3
for node in node1 node2 node3; do on $node mount -t tmpfs -o mode=755,uid=1234 media /media; done
on node1 install -o 1234 /dev/null /cluster/out

step "rebuilt while it is away: it returns"
begin
build v2
move node1
must_be "the files at home" "$(on node1 sh -c 'tail -qn 1 /media/*')" $'v2\nv2'
finish

step "rebuilt while it is away: it moves on"
begin
build v2
move node3
move node1
finish

step "removed while it is away"
begin
on node1 rm /media/program /media/libc.so.6
move node3
move node1
must_be "the files at home" "$(on node1 ls -A /media)" ""
finish
