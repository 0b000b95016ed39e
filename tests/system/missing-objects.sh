#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Objects that a tier lacks keep the scrub and the status from being clean.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/data-account.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
requires_lab
requires_s3
exec </dev/null
trap lab_cleanup EXIT

lab up 3
s3_start
s3_await
for node in node{1..3}; do s3_trust "$node"; done
s3_keys first | cfs tier add cold s3://archive --endpoint "$S3_HOST:$S3_PORT" --cold-after 1s
cfs fs set root spread-after=1s
on node1 dd if=/dev/urandom of=/cluster/file bs=1M count=13 conv=fsync status=none
eventually 90 "the file is cold" holds root 'f["data"]["tiers"] == [{"name": "cold", "bytes": 12 << 20}]'
cfs fs set root cold-after=1d
folder=$(cfs tier show cold --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["url"].split("/", 3)[3])')
object=$(s3_keys_in "$folder" | grep /00000001- | tail -n 1)
s3_file "$object" -o /tmp/object
# The primary has the objects in its cache.
lab kill node1
lab start node1
await_health
cfs fs move root node1
await_health
cfs scrub

step "an outage makes the scrub incomplete, and loses nothing"
s3_traffic reject with tcp reset
must_fail "NOT FULLY CHECKED" cfs scrub root
must_be "what is missing" "$(field root 'f["data"]["missing"]')" 0
cfs snapshot create root sent
must_say "waiting for its tier" on node1 sh -c 'timeout 30 cfs snapshot send root sent >/dev/null'
cfs snapshot remove root sent
s3_traffic accept
await_health

step "a scrub finds a deleted object, and the next primary knows of it"
s3_file "$object" -X DELETE
must_fail /cluster/file cfs scrub root
eventually 30 "the loss is reported" status_says "root has a loss"
cfs fs acknowledge-loss root
cfs fs move root node2
eventually 30 "the part is still missing" status_says "root lacks"
s3_file "$object" -o /dev/null -T /tmp/object
cfs scrub root
await_health

step "a scrub finds an object of the wrong size"
for size in 0 1000; do
	on node3 sh -c "head -c $size /tmp/object >/tmp/cut"
	s3_file "$object" -o /dev/null -T /tmp/cut
	must_fail /cluster/file cfs scrub root
	s3_file "$object" -o /dev/null -T /tmp/object
	cfs scrub root
	eventually 30 "the loss is reported" status_says "root has a loss"
	cfs fs acknowledge-loss root
	await_health
done

step "an object that a read has found damaged counts although it exists"
s3_file "$object" -o /dev/null -T /tmp/s3/cert
must_fail "Input/output error" on node3 dd if=/cluster/file of=/dev/null bs=1M iflag=direct
eventually 30 "the part is missing" status_says "root lacks"
cfs fs acknowledge-loss root
must_be "the lost files" "$(cfs fs lost-files root)" file
must_fail MISSING cfs scrub root
s3_file "$object" -o /dev/null -T /tmp/object
cfs scrub root

step "acknowledging a loss finds the parts that nobody has read"
on node1 dd if=/dev/urandom of=/cluster/unread bs=1M count=9 conv=fsync status=none
cfs fs set root cold-after=1s
eventually 90 "both files are cold" holds root 'f["data"]["tiers"] == [{"name": "cold", "bytes": 20 << 20}]'
cfs fs set root cold-after=1d
cfs fs move root node3
for object in $(s3_keys_in "$folder" | grep /00000001-); do s3_file "$object" -X DELETE; done
must_fail "Input/output error" on node2 dd if=/cluster/file of=/dev/null bs=1M iflag=direct
on node1 sh -ec 'rm /cluster/file; cfs sync'
eventually 60 "no known part is missing" holds root 'f["data"]["tiers"][0]["bytes"] == 8 << 20'
must_say "root still lacks 8 MiB" cfs fs acknowledge-loss root
must_say "root lacks 8 MiB" cfs status --check
on node1 rm /cluster/unread
await_health

step "spread=off waits for the tier too"
on node1 dd if=/dev/urandom of=/cluster/file bs=1M count=9 conv=fsync status=none
cfs fs set root cold-after=1s
eventually 90 "the file is cold" holds root 'f["data"]["tiers"] == [{"name": "cold", "bytes": 8 << 20}]'
cfs fs set root spread=off rate=2M
must_be "what is elsewhere" "$(field root 'f["data"]["tiers"], f["data"]["volumes"]')" "[] []"
