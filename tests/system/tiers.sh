#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Cold data moves to a real S3 server and back, also through an outage and a recovery.
# The tier has no grace time here; tier-backups.sh tests that.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
requires_lab
requires_s3
exec </dev/null
trap lab_cleanup EXIT

tier() { on node1 cfs tier show cold --json | python3 -c "import json, sys; t = json.load(sys.stdin); print($1)"; }
holds() { [[ $(tier 't["bytes"] / 2**20, t["garbage"], t["complete"]') == "$1.0 0 True" ]]; } # MIB
has_state() { [[ $(tier 't["state"]') == "$1" ]]; }
objects() { s3_keys_in "$folder" | sed -n '/\/0000000[12]-/p'; }
add() { s3_keys "$1" | on node1 cfs tier add cold "$2" --grace 0 --no-compress --endpoint "$S3_HOST:$S3_PORT"; } # KEYS URL
use_keys() { s3_keys "$1" | on node2 cfs tier set cold --credentials -; }
# Direct I/O, since a cache would hide where the data comes from.
equals_twin() { on node1 bash -o pipefail -c "dd if=/cluster/$1 iflag=direct bs=1M status=none | cmp - /tmp/$1"; }
# All but the first MiB can move.
create() # NAME MIB
{
	on node1 sh -ec "seq -f 'plain text of $1 %.0f' 9999999 | head -c $2M >/tmp/$1
		dd if=/tmp/$1 of=/cluster/$1 bs=1M conv=fsync status=none"
}
cool() # MIB
{
	on node1 cfs fs set root cold-after=1s
	eventually 60 "the tier holds $1 MiB" holds "$1"
	on node1 cfs tier set cold --cold-after 1h
	# The primary and the mount both cache objects.
	lab kill node1
	lab start node1
	eventually 60 "the cluster is healthy" on node1 cfs status --check >/dev/null
	on node1 cfs fs move root node1
}

lab up 3
on node1 cfs fs set root spread=auto
s3_start
create back 12
create waits 12
s3_await

step "a tier that does not work is refused"
s3_trust node1
s3_trust node3
must_fail "node2 cannot use the bucket: SSL" add first s3://archive
s3_trust node2
must_fail "check the credentials" add third s3://archive
must_fail SignatureDoesNotMatch on node1 sh -c \
	"printf 'first-id\nwrong\n' | cfs tier add cold s3://archive --endpoint $S3_HOST:$S3_PORT"
must_fail "cannot use the bucket" add first s3://missing
must_be "the list" "$(on node1 cfs tier list --json)" "[]"

step "cold data leaves, encrypted"
add first s3://archive/site/one
folder=$(tier 't["url"].split("/", 3)[3]')
s3_file "${folder}notes" -o /dev/null -T /tmp/s3/cert
on node1 cfs fs set root spread-after=1s
create removed 8
cool 29
on node2 cfs tier list
bytes=0
for key in $(objects); do
	s3_file "$key" -o /tmp/object
	must_fail "" on node3 grep -q "plain text" /tmp/object
	bytes=$((bytes + $(on node3 stat -c %s /tmp/object) - 32))
done
must_be "the size of the objects" $bytes $((29 << 20))
on node1 cfs tier set cold --compress
must_be "the setting" "$(tier 't["compress"]')" True

step "it comes back when it is read, also with other keys"
must_fail "check the credentials" use_keys third
use_keys second
on node1 cfs key replace node1
equals_twin back
eventually 60 "the file has left the tier" holds 18

step "in an outage, only reads of cold data wait"
s3_traffic drop
on node2 sh -c 'dd if=/cluster/waits bs=1M skip=8 status=none >/tmp/end' &
reader=$!
equals_twin back
create new 4
equals_twin new
for file in /cluster/waits /tmp/waits; do
	on node1 sh -ec "echo change | dd of=$file bs=1 seek=5000001 conv=notrunc,fsync status=none
		dd if=/tmp/new of=$file bs=1M seek=2 count=1 conv=notrunc,fsync status=none"
done
on node1 rm /cluster/removed
s3_traffic reject with tcp reset
eventually 60 "the tier is failing" has_state failing
must_fail "node1 cannot use the tier cold" on node2 cfs status --check
must_fail "check the service and the network" on node2 cfs doctor
kill -0 $reader || fail "the reader has not waited"
s3_traffic accept
wait $reader
on node2 cat /tmp/end | on node1 cmp -i 0:8M - /tmp/waits
equals_twin waits
eventually 60 "the tier works" has_state ok
must_be "the number of warnings" "$(lab log node1 | grep -c 'cold cannot be used')" 1

step "deleted files and filesystems free the bucket"
on node1 rm /cluster/waits /cluster/new
eventually 60 "the tier is empty" holds 0
must_be "the bucket's content" "$(objects)" ""
on node2 cfs fs create other --at /cluster/other --spread auto
on node2 cfs fs set other spread-after=1s cold-after=1s
on node1 cp /tmp/new /cluster/other
eventually 60 "a new filesystem uses the tier" holds 3
on node2 cfs fs destroy other --force --yes
is_swept() { [[ -z $(objects) ]]; }
eventually 60 "its objects are deleted" is_swept

step "a damaged object gives EIO"
cool 11
key=$(objects | tail -n 1)
s3_file "$key" -o /tmp/object
on node3 sh -ec 'cp /tmp/object /tmp/damaged; echo damage | dd of=/tmp/damaged seek=99 conv=notrunc status=none'
s3_file "$key" -o /dev/null -T /tmp/damaged
must_fail "Input/output error" equals_twin back
s3_file "$key" -o /dev/null -X DELETE
must_be "the lost files" "$(on node2 sh -c '! cfs fs lost-files root')" back
s3_file "$key" -o /dev/null -T /tmp/object
on node2 cfs fs lost-files root
eventually 60 "the restored object is read" equals_twin back
on node1 cfs fs acknowledge-loss root

step "an export reads the tier, or names the files that lack a part"
eventually 60 "the tier is empty" holds 0
create last 8
cool 18
before=$(objects)
for node in node1 node2 node3; do lab kill $node; done
on node1 umount -l /cluster
on node1 sh -ec 'cfs export >/tmp/tar; mkdir /tmp/x; cd /tmp/x; tar xf ../tar; cmp back ../back; cmp last ../last'
s3_traffic reject with tcp reset
said=$(on node1 sh -c '! cfs export 2>&1 >/tmp/tar')
[[ $said == *"tier cold: "*back*last* ]] || fail "cfs export said: $said"
s3_traffic accept

step "a recovered cluster reads the tier, and deletes nothing until it claims it"
on node1 cfs recover --yes >/dev/null
lab start node1
equals_twin back
must_fail "cfs tier set cold --claim" on node1 sh -c '! cfs status'
said=$(on node1 cfs fs set root tier=cold)
[[ $said == *"nothing moves"*--claim* ]] || fail "it said: $said"
has_garbage() { [[ $(tier 't["garbage"] >> 20') == 11 ]]; }
eventually 60 "the file is back" has_garbage
sleep 2
must_be "the bucket's content" "$(objects)" "$before"
must_fail "add --yes" on node1 cfs tier set cold --claim
on node1 cfs tier set cold --claim --yes
eventually 60 "the garbage is gone" holds 7

step "the copy of the cluster that has fallen behind deletes nothing"
before=$(objects)
lab kill node1
lab start node2 &
lab start node3
wait $!
on node2 rm /cluster/last
is_refused() { [[ $(on node2 cfs status || true) == *"another copy of this cluster"* ]]; }
eventually 60 "the old cluster notices the new one" is_refused
sleep 3
must_be "the bucket's content" "$(objects)" "$before"
for node in node2 node3; do lab kill $node; done
lab start node1
eventually 60 "the new cluster keeps the tier" holds 7

if ! is_short; then
	step "a running cluster renews the label"
	label() { s3_file "$(s3_keys_in "$folder" | sed -n '/\/[0-]*$/p')" | cksum; }
	is_renewed() { [[ $(label) != "$before" ]]; }
	sleep 10
	before=$(label)
	eventually 150 "the label has changed" is_renewed
	has_state ok
fi

step "no secret is shown"
shown=$(
	on node1 sh -c 'cfs tier; cfs tier -j; cfs status -j; cfs doctor -j; cfs metrics; cfs events; ps axeww' 2>&1
	for node in node1 node2 node3; do lab log $node; lab log $node mount.log; done
	on node1 find /var/lib/cfs /run/cfs /var/log -xdev ! -perm -o=x -type d -prune -o -type f -perm -o=r \
		-exec grep -ao s3cret {} + || true
)
[[ $shown == *"$folder"* && $shown != *s3cret* && $shown != *second-id* ]] || fail "$shown"
must_fail root on node1 setpriv --reuid 1234 --clear-groups cfs tier list

step "a removal brings the data back, and leaves only foreign keys"
# Orphans, for more than one page of a listing.
s3_file "${folder}00000009-0000000000000000-0000000000000000-0000000000000[100-399]" -T /tmp/s3/cert >/dev/null
on node1 cfs tier remove cold
must_be "the folder's content" "$(s3_keys_in "$folder")" "${folder}notes"
s3_file foreign -o /dev/null
equals_twin last
equals_twin back

step "a new tier can take over as the default"
add first s3://archive
s3_keys first | on node1 cfs tier add other s3://archive --endpoint "$S3_HOST:$S3_PORT" --default
is_no_default() { [[ $(tier 't["default"]') == False ]]; }
eventually 10 "the first tier is no default any more" is_no_default
on node1 cfs tier remove other

step "a tier whose service is gone can be removed with its files"
on node1 cfs fs set root cold-after=1s tier=cold
eventually 60 "the data has moved" holds 18
s3_traffic reject with tcp reset
on node1 rm /cluster/last /cluster/back
must_fail "or use --force" on node1 cfs tier remove cold
on node1 cfs tier remove cold --force
must_be "the list" "$(on node1 cfs tier list --json)" "[]"
