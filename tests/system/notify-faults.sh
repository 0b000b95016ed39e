#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Each of many faults gives exactly one message and one all-clear, by mail and to a webhook.
#
#   tests/system/notify-faults.sh [SCENE...]
# shellcheck disable=SC2016,SC2317 # scenes are called by name
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
. "$CFS_SRCDIR/tests/lib/notify.sh"
exec </dev/null

last_text() { got /hook 'got[-1]["title"], got[-1]["text"]'; }
job() { on "$here" env -C / cfs job "$@" >/dev/null; }
non_voter() { says "$here" '[n["name"] for n in s["nodes"] if not n["voter"]][0]'; }
other_voters() { says "$here" '*[n["name"] for n in s["nodes"] if n["voter"] and n["name"] != s["leader"]]'; }
leave_free() # NODE DIR PERCENT
{
	on "$1" sh -ec 'rm -f "$0/filler"; set -- "$1" $(df -B1 --output=size,avail "$0" | tail -n 1)
		fallocate -l $(($3 - $2 * $1 / 100 - 100000)) "$0/filler"' "$2" "$3"
}

# ---- nodes and the network ----

node_is_away() # NODE COMMAND-THAT-STOPS-IT COMMAND-THAT-ENDS-THAT
{
	here=$([[ $1 == node1 ]] && echo node2 || echo node1)
	$2 "$1"
	await_problem "node_down:$1"
	$3 "$1"
	await_all_clear "node_down:$1"
	here=node1
	forget_problems
}
scene_crash() { node_is_away "$(non_voter)" "lab crash" "lab start"; }
scene_sender_crash() { node_is_away "$(leader)" "lab crash" "lab start"; }
scene_stop() { node_is_away node2 stop_cfsd "lab start"; }
scene_freeze() { node_is_away node3 "lab freeze" "lab thaw"; }

scene_cut()
{
	lab cut node4
	await_problem no_quorum node_down:node4
	must_be "the sender" "$(got /hook '*[r["sender"] for r in got if r["problems"] == ["no_quorum"]]')" node4
	lab heal node4
	await_all_clear no_quorum node_down:node4
}

scene_no_quorum()
{
	local node dead
	read -ra dead <<<"$(other_voters)"
	for node in "${dead[@]}"; do lab freeze "$node" & done
	await_problem no_quorum
	must_contain "$(last_text)" "DOWN: cluster cfs: node"
	for node in "${dead[@]}"; do lab thaw "$node" & done
	await_all_clear no_quorum
}

scene_flapping()
{
	cfs notify set --after 10s >/dev/null
	# The node counts as down for about three seconds of each round, and the surveys see two of them.
	for _ in {1..8}; do
		lab crash node3
		sleep 4
		lab start node3
	done
	await_problem node_down:node3
	await_all_clear node_down:node3
	cfs notify set --after "$after" >/dev/null
	forget_problems
}

scene_firewall()
{
	on node2 nft "add table inet f; add chain inet f in { type filter hook input priority 0; };
		add rule inet f in tcp dport 7482 reject with tcp reset"
	await_problem unreachable:node2
	on node2 nft delete table inet f
	await_all_clear unreachable:node2
}

scene_only_replica()
{
	cfs fs create only --at /cluster/only --on node4 --spread off >/dev/null
	lab crash node4
	await_problem node_down:node4
	must_contain "$(last_text)" "DOWN: cluster cfs: node node4 is not up, so filesystem only is not served"
	lab start node4
	await_all_clear node_down:node4
	cfs fs destroy only --force --yes >/dev/null
	forget_problems
}

# ---- disks ----

scene_disk_failure()
{
	local dir=$'b\xc3\xbc "=?x?='
	add_disk node2 "$dir" 300M >/dev/null
	break_disk node2 "$dir"
	await_problem "disk_failed:node2:/run/$dir"
	must_contain "$(last_text)" "the disk /run/$dir of node2 has failed"
	on node2 cfs disk remove "/run/$dir" --give-up >/dev/null
	await_all_clear "disk_failed:node2:/run/$dir"
}

scene_disk_filling()
{
	leave_free node3 /var/lib/cfs 9
	await_problem disk_filling:node3
	must_contain "$(last_text)" "WARNING: cluster cfs: a disk of node3 is over"
	on node3 rm /var/lib/cfs/filler
	await_all_clear disk_filling:node3
}

scene_disk_full()
{
	leave_free node2 /var/lib/cfs 0
	await_problem disk_full:node2
	on node2 rm /var/lib/cfs/filler
	await_all_clear disk_full:node2
}

# ---- jobs ----

job_is_down() # NAME TEXT OPTION...
{
	job add "$1" "${@:3}"
	await_problem "job_down:$1"
	must_contain "$(last_text)" "job $1 is $2"
	job remove "$1"
	await_all_clear "job_down:$1"
}
scene_failed_job() { job_is_down failed down --restart no -- false; }
scene_restarting_job() { job_is_down restarting down -- false; }
scene_failing_check() { job_is_down checked down --check false --check-interval 1s -- sleep 600; }
scene_degraded_job() { job_is_down half "degraded: 1 of 2 copies run" --count 2 --apart half --nodes node1 -- sleep 600; }

scene_scheduled_job()
{
	job add nightly --every 3s -- test -e /cluster/works
	await_problem job_down:nightly
	must_contain "$(last_text)" "its last run has failed"
	sleep 7
	on node1 touch /cluster/works
	await_all_clear job_down:nightly
	job remove nightly
}

# ---- data ----

scene_lost_block()
{
	local node file
	on node1 sh -ec 'head -c 100k /dev/urandom >/cluster/f; cfs sync'
	for node in $(says node1 '*f["members"]'); do
		file=$(backing_file "$node" /cluster/f)
		flip_byte "$node" "$file" 5000
	done
	must_fail "DAMAGE REMAINS" cfs scrub root
	await_problem loss:root
	on node1 sh -ec 'rm /cluster/f; cfs sync'
	eventually 60 "the scrub is clean" cfs scrub root >/dev/null
	cfs fs acknowledge-loss root >/dev/null
	await_all_clear loss:root
}

scene_interrupted_receive()
{
	cfs fs create from --at /cluster/from >/dev/null
	cfs fs create to --at /cluster/to >/dev/null
	on node1 sh -c 'head -c 4M /dev/urandom >/cluster/from/f; cfs snapshot create from one
		cfs snapshot send from one >/tmp/one; mkfifo /tmp/slow
		cfs snapshot receive to </tmp/slow & exec 3>/tmp/slow; head -c 3100000 /tmp/one >&3; kill -KILL $!'
	await_problem read_only:to
	on node1 sh -c 'cfs snapshot receive to </tmp/one'
	await_all_clear read_only:to
}

scene_snapshot_schedule()
{
	cfs fs create many --at /cluster/many >/dev/null
	on node1 sh -ec 'for i in $(seq 126); do cfs snapshot create many s$i; done
		cfs snapshot schedule many --minutely 1' >/dev/null
	# The schedule may have taken the last place first.
	eventually 30 "all places are taken" on node1 sh -c 'cfs snapshot create many last --force ||
		cfs snapshot hold many "$(ls /cluster/many/.snapshots | grep ^auto-)" --force'
	await_problem snapshot_schedule:many
	cfs snapshot remove many s1
	await_all_clear snapshot_schedule:many
	cfs fs destroy many --force --yes >/dev/null
}

scene_drift()
{
	local node
	for node in node1 node2; do on $node ln -s "$caught" /run/source; done
	cfs fs create ext --type shared --source bind:/run/source --at /cluster/ext 2>/dev/null || true
	await_problem drift:ext
	for node in node3 node4; do on $node ln -s "$caught" /run/source; done
	await_all_clear drift:ext
	cfs fs destroy ext --force --yes >/dev/null
}

scene_tier()
{
	if [[ ! -x $MINIO ]]; then
		skip_scene "a tier that fails" "needs MinIO"
		return
	fi
	minio_start
	s3_keys first | cfs tier add cold s3://archive --endpoint "$MINIO_URL" --grace 0 >/dev/null
	S3_PORT=9000 s3_traffic reject with tcp reset
	cfs fs set root spread=on spread-after=1s cold-after=1s --no-wait >/dev/null
	on node1 dd if=/dev/urandom of=/cluster/large bs=1M count=6 conv=fsync status=none
	await_problem tier:cold
	S3_PORT=9000 s3_traffic accept
	await_all_clear tier:cold
}

after=3s
(($#)) || set -- crash sender_crash stop freeze cut no_quorum flapping firewall only_replica \
	disk_failure disk_filling disk_full failed_job restarting_job failing_check degraded_job \
	scheduled_job lost_block interrupted_receive snapshot_schedule drift tier

lab up 4 --disk 2g
start_catcher node1 node2 node3 node4
for node in node1 node2 node3 node4; do install_sendmail $node; done
await_health
cfs notify set --after $after
add_targets
for scene; do
	step "$scene"
	"scene_$scene"
	await_health
done
