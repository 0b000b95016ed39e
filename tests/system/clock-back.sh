#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# File times and periodic checkpoints, after a clock that was a day ahead is corrected.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program cc
trap lab_cleanup EXIT

run() { on node1 bash -eo pipefail -c "$1"; }
stop_cfsd='p=$(pidof cfsd); kill $p; tail --pid=$p -f /dev/null'
# The files whose mtime or ctime is more than an hour ahead.
ahead() { run 'cd /cluster; find d -newermt "1 hour" -o -newerct "1 hour" | sort | xargs'; }

lab up 1 --no-mount

step "the server and the mount are a day ahead; no real clock is changed"
on node1 cc -shared -fPIC -x c -o /tmp/ahead.so - <"$CFS_SRCDIR/tests/lib/day_ahead.c"
run "$stop_cfsd; LD_PRELOAD=/tmp/ahead.so cfsd 2>>/tmp/log
	mkdir /tmp/m; LD_PRELOAD=/tmp/ahead.so mount.fuse.cfs cfs /tmp/m -o log=/tmp/log
	(cd /tmp/m; mkdir d; for f in written touched cut left; do echo old >d/\$f; done)
	umount /tmp/m; $stop_cfsd"
lab start node1
must_be "what is ahead" "$(ahead)" "d d/cut d/left d/touched d/written"

step "a change gives the present time"
run 'cd /cluster/d; cat written >/dev/null; echo new 1<>written; touch touched new; truncate -s 1 cut'
must_be "what is ahead" "$(ahead)" d/left
must_be "the contents" "$(run 'cfs sync; cat /cluster/d/written')" new

step "checkpoints are named and deleted in their order when local time goes back"
run 'cd /cluster; setsid -f sleep 2000 </dev/null >/dev/null 2>&1'
eventually 5 "sleep runs" on node1 pgrep -fx 'sleep 2000' >/dev/null
pid=$(on node1 pgrep -fx 'sleep 2000')
# Saves twice, and prints the names. The second has been announced, so its cleanup may be missing.
save_twice() # TZ
{
	on node1 env "TZ=$1" bash -c "coproc cfs checkpoint --every 3s --keep 1 $pid /cluster/saved
		head -n 2 <&\${COPROC[0]}; kill \$COPROC_PID" | sed 's|.*/||'
}
names=$(save_twice SUMMER-2; save_twice WINTER-1)
sort -uc <<<"$names" || fail "the names are out of order: $names"
kept=$(run 'ls /cluster/saved')
[[ $kept == *"$(tail -n 1 <<<"$names")"* && $kept != *"$(sed -n 2p <<<"$names")"* ]] ||
	fail "of $names, these are left: $kept"

step "other directories stay, and so do earlier checkpoints without --keep"
run "cd /cluster; mkdir -p mixed/2001-01-01T00-00-00; cfs checkpoint $pid model
	for year in {2002..2006}; do cp -a model mixed/\$year-01-01T00-00-00; done"
old_after() # OPTIONS
{
	run "coproc cfs checkpoint --every 1s $1 $pid /cluster/mixed
		head -n 2 <&\${COPROC[0]} >/dev/null; kill \$COPROC_PID; ls /cluster/mixed | grep -o '^200.' | xargs"
}
must_be "the old directories" "$(old_after '')" "2001 2002 2003 2004 2005 2006"
must_be "the old directories" "$(old_after '--keep 1')" 2001
