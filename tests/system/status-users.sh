#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Ordinary users get cfs status and cfs fs list, without paths that they may not see, and
# cfs status --check tells a healthy cluster from a degraded one and from one that is down.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

as_user() { on "$1" setpriv --reuid 1000 --regid 1000 --clear-groups "${@:2}"; }
exits() # STATUS TEXT COMMAND...
{
	local status=0 out
	out=$("${@:3}" 2>&1) || status=$?
	[[ $status == "$1" && $out == *"$2"* ]]
}
verdict_is() # STATUS TEXT: for root and for a user
{
	exits "$1" "$2" on node1 cfs status --check && exits "$1" "$2" as_user node1 cfs status --check
}
same_for_both() { [[ $(as_user node1 cfs "$@") == "$(on node1 cfs "$@")" ]]; }
paths() { "$@" cfs fs list | awk 'NR > 1 { print $1 "=" $2 }' | xargs; }
paths_are() { [[ $(paths "${@:2}") == "$1" ]]; }

lab up 3

step "a user sees what root sees"
eventually 20 "the cluster is healthy" verdict_is 0 "HEALTHY: cluster cfs"
eventually 10 "the same table" same_for_both status
eventually 10 "the same list" same_for_both fs list
must_be "health" "$(as_user node2 cfs status --json | grep -c '"health": "healthy"')" 1
must_fail "Permission denied" as_user node1 ls /var/lib/cfs/tls
must_fail "as root" as_user node1 cfs fs set root copies=2

step "paths stay hidden"
on node1 sh -ec 'mkdir -m 700 /cluster/secret; cfs fs create open --at /cluster/open
	cfs fs create closed --at /cluster/secret/closed'
for node in node1 node2; do on $node mkdir /run/secret-source; done	# node3 fails, and names it
on node1 cfs fs create ext --type shared --source bind:/run/secret-source --at /cluster/secret/ext \
	--before ': /secret-before' --after ': /secret-after' || true
eventually 10 "root's paths" paths_are "root=/ open=/open closed=/secret/closed ext=/secret/ext" on node1
eventually 10 "a user's paths" paths_are "root=/ open=/open closed=- ext=-" as_user node1
eventually 10 "root sees the source" exits 0 "/run/secret-source" on node1 cfs status
eventually 10 "a user sees the drift" exits 0 "DRIFT: ext on node3" as_user node1 cfs status
for command in "status --json" status "fs list --json" "fs list" metrics; do
	out=$(as_user node1 sh -c "cfs $command")
	[[ $out == *ext* && $out != *secret* ]] || fail "cfs $command shows a user: $out"
done
eventually 10 "drift degrades" verdict_is 1 "ext is missing or different on node3"
on node1 cfs fs destroy ext --force --yes

step "a job of root's degrades the cluster, a user's does not, and only root sees why"
failing=(--restart no --env KEY=secret --check-interval 1s --property TimeoutStartSec=1 --check 'echo secret; false' -- sh -c 'sleep 600; : secret')
jobs_are() { [[ $("${@:2}" node1 cfs status --json | python3 -c 'import json; j = json.load(open(0))["jobs"]
print(j["count"], j["states"], j["down_of_users"], *((d["name"], bool(d["reason"])) for d in j["down"]))') == "$1" ]]; }
as_user node1 env -C / cfs job add mine "${failing[@]}"
eventually 10 "the user's job counts" exits 0 "of ordinary users' jobs, 1 down" on node1 cfs status
eventually 20 "the cluster is healthy" verdict_is 0 HEALTHY
on node1 env -C / cfs job add web "${failing[@]}"
eventually 20 "root's JSON" jobs_are "2 {'failed': 2} 1 ('web', True)" on
eventually 10 "a user's JSON" jobs_are "2 {'failed': 2} 1 ('web', False)" as_user
eventually 10 "root's job degrades" verdict_is 1 "DEGRADED: cluster cfs: job web is down"
on node1 cfs status | grep 'JOB DOWN: web (failed): .*secret.* cfs job start web'
for command in "status --json" status "status --check" metrics; do
	out=$(as_user node1 sh -c "cfs $command") || true
	[[ $out == *web* && $out != *secret* ]] || fail "cfs $command shows a user: $out"
done
on node1 cfs job stop web
eventually 20 "a stopped job is no problem" verdict_is 0 HEALTHY

step "many users share one inquiry, and one who never reads delays nobody"
as_user node1 python3 - <<-'END'
	import glob, os, socket, subprocess, time

	def connect():
	    s = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
	    s.connect(glob.glob("/run/cfs/status-*")[0])
	    return s

	idle = [connect() for _ in range(100)]
	start = time.monotonic()
	clients = [connect() for _ in range(300)]
	reports = [socket.recv_fds(s, 1, 1)[1][0] for s in clients]
	rounds = len({os.fstat(fd).st_ino for fd in reports})
	assert rounds <= 1 + time.monotonic() - start, rounds
	subprocess.run(["cfs", "status"], check=True, stdout=subprocess.DEVNULL)
	try:
	    os.pwrite(reports[0], b"x", 0)
	    raise SystemExit("a user can change the report of others")
	except PermissionError:
	    pass
END

step "cfsd starts the publisher again"
on node1 pkill -KILL -x cfs-status
eventually 20 "the cluster is healthy" verdict_is 0 HEALTHY

step "degraded"
lab kill node3
eventually 20 "node3 is missed" verdict_is 1 "DEGRADED: cluster cfs: node node3 is not up"
eventually 10 "--check with --json" exits 1 '"health": "degraded"' on node1 cfs status --check --json
as_user node1 cfs status >/dev/null || fail "plain cfs status fails for a degraded cluster"

step "down"
lab kill node2
eventually 20 "no quorum" verdict_is 2 "DOWN: cluster cfs: this node finds no quorum"
eventually 10 "plain cfs status succeeds" exits 0 "NO QUORUM" as_user node1 cfs status
must_fail "no quorum" as_user node1 cfs fs list

step "no cfsd"
lab kill node1 cfsd
eventually 10 "the publisher ends with cfsd" on node1 sh -c '! pgrep -x -r R,S cfs-status'
verdict_is 2 "DOWN: the state of the cluster is unknown" || fail "--check without cfsd"
exits 1 "cfsd is not running on this machine" as_user node1 cfs status || fail "a user without cfsd"
exits 1 "cfsd does not answer" on node1 cfs status || fail "root without cfsd"

step "the command is the publisher for an older cfsd"
on node1 sh -c 'cfs --serve-status; true' &
eventually 30 "it reports" exits 1 "cfsd does not answer" as_user node1 cfs status
on node1 kill "$(on node1 pgrep -fx 'cfs --serve-status')"
wait $!
