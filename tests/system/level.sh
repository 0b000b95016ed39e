#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The cluster level, against the programs of an earlier release: cfs status names a mismatch,
# cfs upgrade names each old node, mount and job, and after the raise the old programs are refused
# with a reason.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
requires_lab
requires_program python3
release=9da5e179 old_version=0.4.0 old_level=10 old_format=10
refusal="at level $newest_level, and this version supports level $old_level"
out=$(mktemp -d -p /var/tmp)	# every node sees it
trap 'rm -rf "$out"' EXIT
stage_release "$release" "$out/old"
stage_build "$CFS_BUILDDIR" "$out/new"
trap 'remove_after_lab "$out"' EXIT
version=$("$CFS_BUILDDIR/cli/cfs" --version | awk '{ print $NF }')

has_stopped() { ! on "$1" pidof cfsd cfs-migrated >/dev/null; }
stop_cfsd()
{
	on "$1" pkill -TERM -x cfsd
	eventually 30 "cfsd on $1 has stopped" has_stopped "$1"
}
node_format() { on "$1" python3 -c 'import json; print(json.load(open("/var/lib/cfs/node"))["format"])'; }
status_has() { [[ $(on node1 cfs status) == *"$1"* ]]; }
log_has() { [[ $(lab log "$1") == *"$2"* ]]; }
obstacles_are() # "NODE:KIND..."
{
	[[ $({ on node1 cfs upgrade --dry-run --json || true; } | python3 -c 'import json, sys
print(*sorted({o["node"] + ":" + o["kind"] for o in json.load(sys.stdin)["obstacles"]}))') == "$1" ]]
}

step "nodes of $release join a cluster that this version has made"
lab up 4 --level "$old_level" --no-start
for node in node2 node3 node4; do install_programs "$node" "$out/old"; done
lab start node1
lab start node2
lab start node3 --no-mount
eventually 60 "three replicas are in sync" copies_in_sync node1 3
on node2 sh -c 'echo before >/cluster/file'
on node2 cfs run sh -c 'echo started; exec sleep 1000' </dev/null >"$out/job" 2>&1 &
job=$!
eventually 30 "the job runs" grep -q started "$out/job"
on node1 sh -c 'echo $$ >/cluster/pid; exec sleep 1001 </dev/null >/dev/null 2>&1' &
moved=$!
eventually 30 "the second job runs" on node1 pgrep -fx "sleep 1001"
on node1 cfs migrate "$(on node1 cat /cluster/pid)" node2
must_be "the versions" \
	"$(says node1 's["level"], s["version_mismatch"], *[(n["version"], n["max_level"]) for n in s["nodes"]]')" \
	"$old_level True ('$version', $newest_level) ('$old_version', $old_level) ('$old_version', $old_level)"
status_has "VERSION MISMATCH at cluster level $old_level: $version on node1; $old_version on node2 node3." ||
	fail "$(on node1 cfs status)"
must_fail "node3: cfsd is of version $old_version" on node1 cfs upgrade
must_fail "node2: cfsd is of version $old_version" on node1 cfs upgrade --force
must_fail "waiting for" on node1 cfs upgrade --wait=1s
must_be "the available level" "$(says node1 's["available_level"]')" None
on node2 cfs metrics --listen 127.0.0.1:9480 </dev/null >"$out/metrics" 2>&1 &
exporter=$!
eventually 30 "the exporter runs" grep -qs serving "$out/metrics"

step "the mount and the job of node2 outlive the upgrade of its cfsd; node3 stays old and stops"
install_programs node2 "$out/new"
stop_cfsd node2
lab start node2
eventually 60 "three replicas are in sync" copies_in_sync node1 3
stop_cfsd node3
must_fail "node2: an old cfs metrics runs (pid " on node1 cfs upgrade
on node2 pkill -f '^cfs metrics'
wait "$exporter" || true
eventually 30 "the obstacles are named" obstacles_are "node2:job node2:mount node3:down"
must_fail "node2: the mount /cluster runs an old mount.fuse.cfs (pid " on node1 cfs upgrade
must_fail "node2: the job of process " on node1 cfs upgrade
must_fail "(cfs-job) uses an old cfs-home (pid " on node1 cfs upgrade
on node2 pkill -x sleep
wait "$job" "$moved" || true
on node2 umount /cluster
lab start node2
eventually 30 "only node3 is in the way" obstacles_are "node3:down"

step "an old mount on a node without cfsd is found by its connection"
on node3 mount -t fuse.cfs cfs /cluster
eventually 30 "the mount is named" obstacles_are "node3:client node3:down"
on node3 umount /cluster
on node1 cfs upgrade --force --dry-run
must_be "the level" "$(says node1 's["level"]')" "$old_level"
must_be "the format of the file node" "$(node_format node1)" "$old_format"

step "cfs upgrade --wait raises the level when the last old cfsd has stopped"
token=$(on node1 cfs token --json | python3 -c 'import json, sys; print(json.load(sys.stdin)["token"])')
lab start node3 --no-mount
eventually 60 "three replicas are in sync" copies_in_sync node1 3
on node2 cfs upgrade --force --wait </dev/null >"$out/wait" 2>&1 &
waiter=$!
eventually 30 "cfs upgrade waits" grep -qs "waiting for" "$out/wait"
must_be "the level" "$(says node1 's["level"]')" "$old_level"
stop_cfsd node3
wait "$waiter" && grep -q "is raised to level $newest_level" "$out/wait" || fail "$(cat "$out/wait")"
must_be "the level" "$(says node1 's["level"]')" "$newest_level"
for node in node1 node2; do must_be "the format on $node" "$(node_format "$node")" "$newest_level"; done
[[ $(on node1 cfs upgrade) == *"at level $newest_level already"* ]] || fail "the second cfs upgrade"
on node2 sh -c 'echo after >>/cluster/file'

step "an old node that missed the raise is refused, and both sides say why"
on node3 sh -c 'cfsd --foreground >/run/old-cfsd.log 2>&1 </dev/null &'
eventually 30 "the old cfsd logs both levels" \
	on node3 grep -q "$refusal" /run/old-cfsd.log
eventually 30 "node1 logs the refusal" \
	log_has node1 "(node 3) runs a version of CFS that supports level $old_level at most, and the cluster is at level $newest_level"
eventually 30 "cfs status names it" status_has "refuses these nodes until they are upgraded: node3"
must_be "its version" "$(says node1 's["nodes"][2]["version"], s["nodes"][2]["max_level"]')" "$old_version $old_level"
is_state node3 UP && fail "the old node is up"
stop_cfsd node3

step "an old machine cannot join, and does not use the token up"
must_fail "another version" on node4 cfs join --name node4 --address 10.99.0.4 10.99.0.1 "$token"
log_has node1 "and the cluster is at level $newest_level; install version $version or later there" ||
	log_has node2 "install version $version or later there" || fail "no log gives the remedy"
install_programs node4 "$out/new"
on node4 cfs join --name node4 --address 10.99.0.4 10.99.0.1 "$token"
must_be "the format on node4" "$(node_format node4)" "$newest_level"

step "with the new version the refused node returns, and then cannot go back"
install_programs node3 "$out/new"
lab start node3
eventually 60 "three replicas are in sync" copies_in_sync node1 3
must_be "the file" "$(on node3 cat /cluster/file | xargs)" "before after"
status_has "cluster level $newest_level; version $version on all nodes" || fail "$(on node1 cfs status)"
on node3 umount /cluster
stop_cfsd node3
install_programs node3 "$out/old"
must_fail "written by a newer version of CFS" on node3 cfsd --foreground
must_fail "written by a newer version of CFS" on node3 cfs status
