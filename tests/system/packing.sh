#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Quiet small files move into shared objects, and read the same before, in and after them.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
requires_lab
requires_program mkfs.ext4
exec </dev/null
trap lab_cleanup EXIT

has_no_backing_files() { [[ -z $(on "$1" find /var/lib/cfs/fs/2/data -type f ! -name '000000000000000[01]') ]]; }
edit() # DIRECTORY
{
	on node2 sh -ec 'cd "$0"; printf start | dd of=f5700 conv=notrunc status=none; echo more >>f6400; truncate -s 100 f7100
		truncate -s 20000 f7800; fallocate -p -o 0 -l 8192 f65537; cp f9200 copy; rm f9900; mv f10600 renamed' "$1"
}

lab up 3 --disk ext4:400m
cfs fs create home --at /cluster/home --spread off
must_fail "add spread=on" cfs fs set home pack=on
must_fail "not a valid setting" cfs fs set home pack=soon
must_be "a new filesystem's setting" "$(field home 'f["pack"]')" auto
write_samples node2 /cluster/home/d
on node2 cp -a /cluster/home/d /tmp/twin
sums=$(sums_of node2 home/d)

step "snapshots with the same inodes, and with older ones"
cfs snapshot create home first
on node2 sh -ec 'chmod 600 /cluster/home/d/f*00; cfs sync'
cfs snapshot create home second

step "recent files stay, and quiet ones leave the replicas"
cfs fs set home spread=on spread-after=1s pack=on pack-after=1h
eventually 60 "the large file has spread" is_packed home $((3 << 20))
holds home 'f["spreading"]["bytes"] < 4 << 20' || fail "recent files are packed"
cfs fs set home pack-after=1s
eventually 90 "the files are packed" is_packed home 13000000
for node in node1 node2 node3; do eventually 60 "$node has no backing files left" has_no_backing_files $node; done
for dir in d .snapshots/first/d .snapshots/second/d; do must_have_sums node3 "home/$dir" "$sums"; done
must_be "the changes since the second snapshot" "$(cfs snapshot diff home second)" ""
must_be "the blocks of the sparse file" "$(on node3 stat -c %b /cluster/home/d/sparse)" 8
end_if_short

step "packed files change like their twins, also in a stream of changes"
edit /cluster/home/d
edit /tmp/twin
edited=$(on node2 sh -c 'cd /tmp/twin; find . -type f -exec md5sum {} + | sort -k 2')
must_have_sums node3 home/d "$edited"
for dir in first second; do must_have_sums node3 "home/.snapshots/$dir/d" "$sums"; done

cfs snapshot create home third
cfs fs create copy --at /cluster/copy
on node1 sh -ec 'cfs snapshot send home first | cfs snapshot receive copy'
must_have_sums node3 copy/d "$sums"
on node1 sh -ec 'cfs snapshot send home third --since first | cfs snapshot receive copy'
must_have_sums node3 copy/d "$edited"

step "all nodes lose power while more files are packed"
write_samples node2 /cluster/home/e
more=$(sums_of node2 home/e)
eventually 90 "packing has begun" holds home 'f["spreading"]["bytes"] > 17000000'
lab lose-power node1 node2 node3 --seed 1
for node in node1 node2 node3; do lab start $node; done
await_health
must_have_sums node3 home/d "$edited"
must_have_sums node3 home/e "$more"
cfs scrub home >/dev/null

step "a rollback"
cfs snapshot rollback home first
must_have_sums node3 home/d "$sums"

step "spread=off brings the files back"
cfs fs set home spread=off
must_be "the bytes in objects" "$(field home 'f["spreading"]["bytes"]')" 0
for dir in d .snapshots/first/d; do must_have_sums node3 "home/$dir" "$sums"; done
await_health
cfs scrub home >/dev/null
