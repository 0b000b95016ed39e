# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# Puts the features of level 9 to use on three nodes, for the fixtures and the rolling upgrade.
# The commands must work with version 0.3.0 too. Source it after spreading.sh and s3.sh.

# manifest.py leaves this user's quota out, because the logs of the jobs grow.
JOB_OWNER=2010

requires_level_9()
{
	requires_s3
	requires_program mkfs.ext4
	[[ -e /dev/loop-control ]] || skip "needs loop devices"
}

# Before cfsd starts: the S3 server, and an empty disk at /run/added of node2.
prepare_level_9()
{
	local node
	s3_start
	on node2 sh -ec 'truncate -s 2G /tmp/added.img; mkfs.ext4 -q -m 0 /tmp/added.img
		mkdir /run/added; mount -o loop /tmp/added.img /run/added'
	for node in node1 node2 node3; do
		s3_trust "$node"
		on "$node" useradd --no-log-init --uid "$JOB_OWNER" --home-dir / job-owner
	done
	s3_await
}

json_says() { on node1 cfs "${@:2}" --json | python3 -c "import json, sys; j = json.load(sys.stdin); print($1)"; } # EXPRESSION WORD...
tier_has_at_least() { (($(json_says 'j["bytes"]' tier show archive) >= $1)); } # BYTES
added_disk_is_used() { [[ $(json_says '*[bool(d["replicas"]) for d in j if d["dir"] == "/run/added"]' disk list) == True ]]; }
job_of_owner() { on node1 setpriv --reuid "$JOB_OWNER" --regid "$JOB_OWNER" --clear-groups env -C / cfs job "$@" </dev/null; }
job_has_run() { (($(job_of_owner logs "$1" | grep -c "^$1 runs") >= $2)); } # JOB TIMES

# Makes the filesystems "spread" and "cold". Only the second uses the tier.
use_level_9()
{
	local fs
	on node2 cfs disk add /run/added
	on node1 cfs node set node1 rack=left
	on node1 cfs fs create spread --at /cluster/spread --spread on
	on node1 cfs fs create cold --at /cluster/cold --spread on
	s3_keys first | on node1 cfs tier add archive s3://archive --endpoint "$S3_HOST:$S3_PORT"
	for fs in $(json_says '*[f["name"] for f in j if f["name"] != "cold"]' fs list); do
		on node1 cfs fs set "$fs" tier=none
	done
	on node1 cfs fs set spread spread-after=1s
	on node1 cfs fs set cold spread-after=1s cold-after=1s
	eventually 60 "the added disk has replicas" added_disk_is_used
	job_of_owner add server --wait --nodes node1,node2 -- sh -c 'echo server runs; exec sleep infinity'
	job_of_owner add yearly --calendar '*-02-03 04:05' -- echo yearly runs
	job_of_owner restart --wait yearly
} >/dev/null
