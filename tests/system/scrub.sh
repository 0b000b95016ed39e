#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Bits flip in file data. A read or a scrub repairs them while one replica is good; otherwise reads
# fail, and cfs scrub, status, metrics, doctor and export say so. A resync fetches only what differs.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

user=(setpriv --reuid 1000 --regid 1000 --clear-groups)
lost=$'lost\e[2J'
in_sync() { eventually 60 "three replicas are in sync" copies_in_sync node1 3; }
is_intact() { [[ $(on "$1" sh -c "md5sum <$2") == "$sum" ]]; }	# NODE FILE
resyncs() { lab log node3 | sed -n 's/.*root: complete at .* \([0-9]*\) MiB fetched.*/\1/p'; }
has_resynced() { (($(resyncs | wc -l) > $1)); }

lab up 3
in_sync
on node1 cfs fs move root node1 >/dev/null
on node1 sh -ec 'head -c 1M /dev/urandom >/tmp/data; mkdir /cluster/dir
	for name; do cp /tmp/data "/cluster/dir/$name"; done; cfs sync' sh read scrubbed "$lost"
sum=$(on node1 sh -c 'md5sum </tmp/data')

step "a read repairs the server's replica"
file=$(backing_file node1 /cluster/dir/read)
flip_byte node1 "$file" 500000
on node1 dd if=/cluster/dir/read iflag=nocache count=0 status=none
is_intact node1 /cluster/dir/read || fail "the flipped bit was served"
is_intact node1 "$file" || fail "the server's replica is not repaired"

step "a scrub repairs the standbys"
file=$(backing_file node1 /cluster/dir/scrubbed)
flip_byte node2 "$file" 100000
flip_byte node3 "$file" 100001
flip_byte node3 "$file" 900000
text=$(on node2 cfs scrub) || fail "the scrub failed: $text"
must_contain "the report" "$text" "root: no damage remains" "Repaired 3 damaged blocks" \
	"node3 has repaired 2 blocks"
for node in node2 node3; do is_intact "$node" "$file" || fail "$node is not repaired"; done
must_contain "a user's status" "$(on node3 "${user[@]}" cfs status)" "scrub of root: finished" \
	"blocks repaired: 1 on node1, 1 on node2, 2 on node3"
must_fail "as root" on node3 "${user[@]}" cfs scrub
end_if_short

step "a block is damaged on every replica"
file=$(backing_file node1 "/cluster/dir/$lost")
for n in 1 2 3; do flip_byte "node$n" "$file" $((409600 + n)); done
must_fail "Input/output error" on node3 md5sum "/cluster/dir/$lost"
text=$(on node2 cfs scrub root) && fail "the scrub succeeded: $text"
must_contain "the report" "$text" "root: DAMAGE REMAINS" "LOST: 1 block," '/cluster/dir/lost\033[2J'
must_be "the report as JSON" \
	"$(scrub_says node3 'status, f["result"], r["blocks_lost"], r["complete"], r["inodes"]' --status)" \
	"1 damaged 1 True [$(on node1 stat -c %i "/cluster/dir/$lost")]"
must_contain "the status" "$(on node1 cfs status)" "DAMAGE: filesystem root. Lost blocks: 1."
must_be "the status as JSON" \
	"$(says node1 's["health"], [p["kind"] for p in s["problems"]], f["damaged"]')" \
	"degraded ['loss', 'damage'] True"
must_fail "cfs scrub --status" on node1 cfs doctor
labels='cluster="cfs",filesystem="root"'
must_contain "the metrics" "$(on node2 cfs metrics)" "cfs_filesystem_damaged{$labels} 1" \
	"cfs_scrub_last_lost_blocks{$labels} 1" "cfs_scrub_running{$labels} 0" \
	"cfs_replica_repaired_blocks_total{$labels,node=\"node3\"} 2" \
	"cfs_replica_damaged_blocks{$labels,node=\"node1\"} 1"

step "an export names the block"
on node1 sh -c 'head -c 64M /dev/urandom >/cluster/large && cfs sync'
lab kill node3 cfsd
must_fail "bytes 409600 to 413695 are lost" on node3 sh -c 'cfs export >/dev/null'

step "a resync fetches only what has changed"
before=$(resyncs | wc -l)
on node1 sh -ec 'rm "$1"; head -c 40M /dev/urandom >/cluster/new
	dd if=/dev/urandom of=/cluster/large bs=4k seek=5000 count=1 conv=notrunc status=none
	cfs sync' sh "/cluster/dir/$lost"
# Another server has none of the records that node3 lacks, so it cannot send those instead.
lab kill node1 cfsd
lab start node1
lab start node3
eventually 60 "node3 has resynced" has_resynced "$before"
must_be "the MiB that node3 has fetched" "$(resyncs | tail -n 1)" 40
in_sync

step "without the lost file, the next scrub is clean"
# After a failover, the server keeps a removed file until the mounts have said what they have open.
is_clean() { [[ $(scrub_says node3 'status, f["result"], r["blocks_repaired"], r["bytes"] >> 20') == "0 clean 0 106" ]]; }
eventually 30 "a scrub of 106 MiB is clean, and repairs nothing" is_clean
must_be "the problems" "$(says node1 '[p for p in s["problems"] if p["kind"] == "damage"]')" "[]"
