#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs scrub with its options, and when it is interrupted or stopped, when the server moves or dies,
# and when a replica is away. A slow scrub lasts until the test raises its rate.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
requires_lab
requires_program python3
out=$(mktemp -d -p /var/tmp)
trap 'remove_after_lab "$out"' EXIT

all_in_sync() { [[ $(says node3 '{len(f["in_sync"]) for f in s["filesystems"]}') == "{3}" ]]; }
running() { scrub_says node3 "f['scrub']['running'] and f['scrub']['running']['$1']" --status root; }
hurry() { on node3 cfs scrub --no-wait --rate 1G root >/dev/null; }
start_waiter()
{
	on node3 cfs scrub --rate 1M root >"$out/text" 2>&1 &
	waiter=$!
	eventually 10 "the scrub starts" grep -q "root: scrubbing at up to 1 MiB/s" "$out/text"
}
waiter_ends() # STATUS TEXT...
{
	local status=0
	wait "$waiter" || status=$?
	must_contain "the output" "$(cat "$out/text")" "${@:2}"
	must_be "the exit status after $(cat "$out/text")" "$status" "$1"
	: >"$out/text"
}

lab up 3
on node1 cfs fs create other --at /cluster/other >/dev/null
eventually 60 "all replicas are in sync" all_in_sync
on node1 cfs fs move root node1 >/dev/null
on node1 sh -c 'head -c 200M /dev/zero | tr "\0" x >/cluster/large && cfs sync'

step "wrong use"
must_fail "there is no filesystem nope" on node1 cfs scrub root nope
must_be "a scrub after that" "$(running started)" None
for rate in 0 1K fast '' 16E; do must_fail "at least 1M" on node1 cfs scrub --rate "$rate"; done
must_fail "not a time" on node1 cfs scrub --every 0
must_fail "exclude each other" on node1 cfs scrub --stop --status
must_fail "omit --stop" on node1 cfs scrub --stop --rate 5M
must_fail "root: no scrub has finished yet" on node1 cfs scrub --status

step "--every"
intervals() { says node2 '[f["scrub"]["interval_seconds"] for f in s["filesystems"]]'; }
must_be "the defaults" "$(intervals)" "[604800, 604800]"
must_be "the answer" "$(on node1 cfs scrub --every 1d 12h other)" \
	"other: an automatic scrub starts every 1d 12h"
on node1 cfs scrub --every never root >/dev/null
must_be "the intervals" "$(intervals)" "[None, 129600]"

step "Ctrl-C leaves the scrub running, and the next command keeps its rate"
text=$(on node3 "$CFS_SRCDIR/tests/lib/type_interrupt.py" "MiB left" / cfs scrub --rate 1 MiB/s root)
must_contain "the terminal" "$text" "root [" "continues in the background" "ended with -2"
must_contain "the answer" "$(on node2 cfs scrub --no-wait root)" "already running" "1 MiB/s"
must_contain "the status" "$(on node2 cfs status)" "scrub of root: none has finished yet; one is running"
must_contain "the metrics" "$(on node2 cfs metrics)" 'cfs_scrub_running{cluster="cfs",filesystem="root"} 1'

step "--stop"
must_be "the answer" "$(on node2 cfs scrub --stop)" $'root: the scrub is stopped\nother: no scrub is running'
start_waiter
on node2 cfs scrub --stop root >/dev/null
waiter_ends 1 "root: the scrub was stopped before its end"

step "the server moves"
file=$(backing_file node1 /cluster/large)
flip_byte node3 "$file" $((199 << 20))
start_waiter
started=$(running started)
on node3 cfs fs move root node2 >/dev/null
must_be "the start of the scrub on the new server" "$(running started)" "$started"
hurry
waiter_ends 0 "root: no damage remains" "Repaired 1 damaged block "

step "the server dies"
start_waiter
lab kill node2 cfsd
eventually 30 "node2 is down" is_state node2 DOWN
hurry
waiter_ends 1 "root: NOT FULLY CHECKED" "INCOMPLETE: a replica was away" "node2 is down"
must_contain "the status" "$(on node3 cfs status)" "but did not read every replica"
lab start node2
eventually 60 "all replicas are in sync" all_in_sync

step "the only good block is on a node that is down"
lab kill node2 cfsd
for node in node1 node3; do flip_byte "$node" "$file" 8192; done
must_fail "First bring back the missing replica" on node3 cfs scrub --rate 1G root
lab start node2
eventually 60 "all replicas are in sync" all_in_sync
text=$(on node3 cfs scrub --rate 1G) || fail "the block was not repaired: $text"

step "a write-back to a part of such a block waits for that node, and so does a reader"
on node3 sh -c 'seq 9999 | tee /tmp/patched >/cluster/patched && cfs sync'
file=$(backing_file node3 /cluster/patched)
lab kill node2 cfsd
for node in node1 node3; do flip_byte "$node" "$file" 8192; done
# The mount gets the file's delegation after a few writes. A write that comes earlier gives EIO.
eventually 100 "the mount keeps the write" on node3 python3 -c 'import os, time
for path in "/tmp/patched", "/cluster/patched":
	fd = os.open(path, os.O_WRONLY)
	for offset in [20000] * 20 + [9000]:
		time.sleep(0.02)
		os.pwrite(fd, b"new", offset)'
on node1 sh -c 'md5sum </cluster/patched' >"$out/sum" &
reader=$!
sleep 12
must_contain "the log" "$(lab log node1; lab log node3)" "waits for a damaged block"
lab start node2
wait "$reader" || fail "the reader has failed"
must_be "the file" "$(cat "$out/sum")" "$(on node3 sh -c 'md5sum </tmp/patched')"
eventually 60 "all replicas are in sync" all_in_sync

step "lost files in another filesystem, with and without a mount"
on node1 sh -c 'cd /cluster/other && mkdir d && seq 99999 >d/a && ln d/a d/b && cfs sync'
file=$(backing_file node1 /cluster/other/d/a)
ino=$(on node1 stat -c %i /cluster/other/d/a)
for n in 1 2 3; do flip_byte "node$n" "$file" 8192; done
must_fail "(inode $ino, one of 2 hard links)" on node1 cfs scrub other
on node1 sh -ec 'cd /cluster/other; dd if=d/a of=/tmp/rescued bs=4096 iflag=direct conv=noerror,sync
	truncate -r d/a /tmp/rescued; seq 99999 >/tmp/expected
	dd if=/dev/zero of=/tmp/expected bs=4096 seek=2 count=1 conv=notrunc
	cmp /tmp/rescued /tmp/expected' >"$out/dd" 2>&1 || fail "the rest of the file is not rescued: $(cat "$out/dd")"
on node2 umount /cluster
must_fail "inode $ino"$'\n'"  To find the names" on node2 cfs scrub --status other
for options in inode32 inode32,fs=other; do
	on node2 mount -t fuse.cfs -o "$options,log=/var/log/mount.log" cfs /cluster
	must_fail "one of 2 hard links" on node2 cfs scrub --status other
	on node2 umount /cluster
done
# Once the file is freed, CFS scrubs by itself and clears the report.
must_fail "inode $ino, which has no name any more" \
	on node1 sh -c 'exec 3</cluster/other/d/a; rm -r /cluster/other/d; cfs scrub --status other'
eventually 30 "the file is freed, and a scrub clears the report" on node1 cfs scrub other >/dev/null
must_fail "other has a loss of data" on node1 cfs status --check
on node1 cfs fs acknowledge-loss other >/dev/null
on node1 cfs status --check
