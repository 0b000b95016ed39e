#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A tier in a bucket of MinIO that is versioned, and then full.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
requires_lab
requires_minio
exec </dev/null
trap lab_cleanup EXIT

set_quota() { minio_request PUT 'minio/admin/v3/set-bucket-quota?bucket=archive' "{\"size\": $1, \"quotatype\": \"hard\"}"; }
label_versions() { minio_request GET 'archive?versions=' | tr '<' '\n' | awk '/^Key>/ { is_label = /\/[0-]*$/ } is_label && /^VersionId>/'; }
use_keys() { s3_keys "$1" | on node1 cfs tier set cold --credentials -; }

lab up 3 --no-start
minio_start
lab start node1
on node1 cfs fs set root spread=on spread-after=1s

step "a versioned bucket gets a warning"
said=$(minio_add_tier plain 2>&1 && on node1 cfs tier remove plain 2>&1)
[[ $said != *versioned* ]] || fail "it said: $said"
minio_request PUT 'archive?versioning=' '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>'
said=$(minio_add_tier cold 2>&1)
[[ $said == *"expires noncurrent versions"* ]] || fail "it said: $said"
on node1 sh -ec 'head -c 8M /dev/urandom >/tmp/data; dd if=/tmp/data of=/cluster/data bs=1M conv=fsync status=none'
on node1 cfs tier set cold --cold-after 1s
eventually 60 "the data is cold" tier_holds 7 0
on node1 cfs tier set cold --cold-after 1d

step "the label keeps one version"
before=$(label_versions)
lab kill node1
lab start node1
is_renewed() { now=$(label_versions) && [[ -n $now && $now != "$before" && $now != *$'\n'* ]]; }
eventually 90 "a new label has replaced the old one" is_renewed

step "a full bucket takes new credentials, and stays readable"
set_quota 1
must_fail "raise the bucket's quota" minio_add_tier other
must_fail "check the credentials" use_keys second
use_keys first
on node1 cmp /cluster/data /tmp/data

step "a removal says that the versions stay"
said=$(on node1 cfs tier remove cold 2>&1)
[[ $said == *"still stores the deleted objects"* ]] || fail "it said: $said"
must_be "the bucket's content" "$(minio_list list-type=2)" ""
