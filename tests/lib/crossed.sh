# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2154,SC2034
#
# `torture.sh --crossed`: a disk fault meets an event. A case is FAULT/EVENT/REPLICAS on ext4 or XFS,
# and runs in a new lab. The seed and the name of the case decide the rest: the roles, the place of a
# flipped bit, and whether the fault comes before or during the event. A program writes and syncs
# files meanwhile, and keeps a journal outside the cluster (synced_files.py).
#
# tests/README.md has the rules that judge_case() applies.

# shellcheck source=tests/lib/crossed-faults.sh
. "$CFS_SRCDIR/tests/lib/crossed-faults.sh"
# shellcheck source=tests/lib/crossed-events.sh
. "$CFS_SRCDIR/tests/lib/crossed-events.sh"

FS=data TOP=/cluster/data COLD_FILE=cold-1-300000
replica=/var/lib/cfs/fs/2

# ---- tools ----

files() { on "$client" python3 "$CFS_SRCDIR/tests/lib/synced_files.py" "$1" "$TOP/files" "$dir/journal" "${@:2}"; }
is_up() { on "$1" pgrep -x cfsd >/dev/null; }
is_down() { ! is_up "$1"; }

# On the first node that runs. A fault may keep the command from succeeding.
try_cfs()
{
	local n
	for n in "$client" "${nodes[@]}"; do
		is_up "$n" || continue
		on "$n" timeout -s KILL 15 cfs "$@" >/dev/null 2>&1 || step "cfs $* has not succeeded"
		return
	done
}

try_start() # NODE...
{
	local n pids=()
	for n; do
		CFS_LAB_WAIT=15 lab start "$n" --no-mount 2>/dev/null &
		pids+=($!)
	done
	for n in "${pids[@]}"; do wait "$n" || step "a node has not started"; done
}

# An expression of Python over s, the status, f, the filesystem under test, and `everything` that
# has replicas.
fs_says()
{
	local n json
	for n in "$client" "${nodes[@]}"; do
		json=$(ON_LIMIT=30 on "$n" cfs status --json 2>/dev/null) || true
		[[ $json == *'"filesystems"'* ]] || continue
		python3 -c "import json, sys
s = json.load(sys.stdin)
f = [f for f in s['filesystems'] if f['name'] == '$FS'][0]
everything = s['filesystems'] + s.get('data_volumes', [])
print($1)" <<<"$json"
		return
	done
}

hope() # SECONDS WHAT COMMAND...: as `eventually`, but goes on without success
{
	local end=$((SECONDS + $1))
	until "${@:3}" 2>/dev/null; do
		((SECONDS < end)) || { step "not within $1 s: $2" >&2; return 0; }
		sleep 0.5
	done
}

# ---- setting a case up ----

is_in_sync() { [[ $(fs_says "all(g['server'] and sorted(g['in_sync']) == sorted(g['members']) for g in everything) and len(f['in_sync']) >= $replicas") == True ]]; }

start_cluster()
{
	local count=3 level=()
	[[ $replicas/$event != 3/@(rebuild|move) ]] || count=4
	mapfile -t nodes < <(seq -f 'node%g' "$count")
	# Level 7 has no intent log.
	[[ $event != upgrade ]] || level=(--level "$([[ $fault == flip-intent ]] && echo 8 || echo $((7 + seed % 2)))")
	client=node1
	# The faults aim at backing files. With --spread, spread_files turns spreading on for existing files.
	export CFS_SPREAD=off
	lab up "$count" --disk "$disk:320m" --no-mount "${level[@]}"
	lab start node1
	eventually 60 "the filesystem is created" on node1 cfs fs create "$FS" --at "$TOP" --copies "$replicas" >/dev/null
	eventually 60 "all replicas are in sync" is_in_sync
}

# The victim has the disk fault, and the event happens to the target.
cast_roles()
{
	local members backups others
	read -r primary members < <(fs_says "f['server'], *sorted(f['members'])")
	read -ra members <<<"$members"
	mapfile -t backups < <(printf '%s\n' "${members[@]}" | grep -vx "$primary")
	mapfile -t others < <(printf '%s\n' "${nodes[@]}" | grep -vxF "$(printf '%s\n' "${members[@]}")")
	client=${others[0]:-${members[-1]}}
	pick victim "$primary" "${members[@]}"
	pick target "${members[@]}"
	[[ $event != failover ]] || target=$primary
	[[ $event != resync ]] || ((replicas == 1)) || pick target "${backups[@]}"
	pick timing before during
	victims=("$victim")
	# These faults destroy nothing, so they may hit all replicas at once, as when a SAN fails.
	[[ $fault != @(fail-*|full|remount) ]] || ((RANDOM % 3)) || victims=("${members[@]}")
	step "replicas: ${members[*]}; primary: $primary; the fault hits ${victims[*]} $timing the event"
}

# The primary moves the first large files into objects, and the mount puts the later ones there.
spread_files()
{
	files write-large 1
	start_spreading "$client" "$FS"
	eventually 30 "a large file spreads" has_spread "$primary" "$(backing_file "$client" "$TOP/files/cold-large-1")"
	eventually 60 "all replicas are in sync" is_in_sync
	files write-large 2
	step "$(spread_bytes "$client" "$FS") bytes are in objects"
	is_last_replica || ((RANDOM % 2)) || aim_at_data_volume
}

# Another replica of the volume stays in sync, so this excuses no loss.
aim_at_data_volume()
{
	local objects
	mapfile -t objects < <(on "$victim" find /var/lib/cfs/fs -ignore_readdir_race -path '*/fs/1?????????/data/*' \
		! -name '000000000000000[01]' -size +300k | sort)
	[[ ${#objects[@]} -gt 0 ]] || return 0
	pick cold_backing_file "${objects[@]}"
	replica=${cold_backing_file%/data/*}
	step "the fault aims at the data volume in $replica"
}

# The first files go into a table, the next into LevelDB's log, and the last into the intent log.
write_files()
{
	lab start "$client"
	files write 1
	cold_backing_file=$(backing_file "$client" "$TOP/files/$COLD_FILE")
	[[ -z $spreads ]] || spread_files
	on "$client" python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_RDONLY)
for i in range(24): os.setxattr(fd, "user.pad", os.urandom(60000)); os.fsync(fd)' "$TOP"
	[[ $fault != backup ]] || take_backup
	files write 2
	files append 4
}

# ---- the oracle ----

# True if the victim was the only in-sync replica for a while.
is_last_replica()
{
	((replicas == 1)) ||
		[[ $replicas == 2 && $target != "$victim" && $event == @(power-one|failover|resync|rebuild) ]]
}

# What has no good copy anywhere, as an argument of `synced_files.py verify`.
excuse()
{
	if ((replicas == 1)) && [[ $fault == flip-data ]]; then
		echo "$flipped_block"
	elif [[ $fault != @(flip-table|flip-log|flip-intent|backup) ]]; then
		return
	elif ((replicas == 1)); then
		echo all
	elif is_last_replica && [[ $timing == during ]]; then
		echo after-mark
	fi
}

# Even if all files are there, CFS cannot know that after these faults.
may_report_loss() { is_last_replica && [[ $fault == @(flip-@(table|log|manifest|current|intent|origin)|backup) ]]; }

# systemd would restart a cfsd that has ended.
keep_running() { local n; for n in "${nodes[@]}"; do is_up "$n" || try_start "$n"; done; }
is_served() { keep_running; [[ $(fs_says "all(g['server'] for g in everything)") == True ]]; }
has_recovered() { keep_running; is_in_sync; }
is_healthy() { on "$client" cfs status --check >"$dir/status" 2>&1; }
has_loss() { [[ $(fs_says "bool(f.get('loss'))") == True ]]; }
has_ended() { ! kill -0 "$writer" 2>/dev/null; }

# Through a new mount, which has nothing cached. The result is in $lost.
read_back()
{
	lab kill "$client" mount.fuse.cfs
	lab start "$client"
	lost=0
	ON_LIMIT=240 files verify "$(excuse)" || lost=$?
	[[ $lost == [034] ]] || fail "synced data is lost or wrong (status $lost)"
}

judge_loss()
{
	! is_healthy || fail "data is lost, and the status is healthy"
	eventually 5 "the status reports the loss" has_loss
	eventually 20 "the replicas are in sync again" has_recovered
	! is_healthy || fail "data is lost, and the status has become healthy"
}

judge_no_loss()
{
	eventually 20 "the replicas are in sync again" has_recovered
	if ((replicas == 1)) && [[ $fault == flip-@(table|data) ]] && ! on "$client" cfs scrub --rate 1G "$FS" >/dev/null; then
		step "the only replica has damage that no file has met"
		! is_healthy || fail "the scrub has left damage, and the status is healthy"
		return
	fi
	eventually 20 "a scrub finds every replica right" scrub_is_clean "$client"
	if has_loss; then
		may_report_loss || fail "a loss is reported, although there was none: $(fs_says "f['loss']")"
		step "a possible loss is reported, and acknowledged"
		! is_healthy || fail "the status is healthy in spite of that report"
		on "$client" cfs fs acknowledge-loss "$FS" >/dev/null
	fi
	eventually 10 "the status is healthy" is_healthy
	[[ $fault != none ]] || must_be "the number of repairs without any damage" \
		"$(fs_says "sum(r['blocks_repaired'] for g in everything for r in g['replicas'])")" 0
	# The scrub may have had a replica replaced.
	read_back
	((lost == 0)) || judge_loss
}

judge_case()
{
	eventually 20 "the filesystems are served" is_served
	[[ $event != upgrade ]] || eventually 20 "the level is raised" on "$client" cfs upgrade >/dev/null
	touch "$dir/stop"
	eventually 20 "the writer's last call returns" has_ended
	wait "$writer" || fail "the writer has crashed"
	read_back
	if ((lost)); then judge_loss; else judge_no_loss; fi
}

# ---- one case ----

case_cleanup()
{
	local status=$? n
	trap - EXIT
	set +e
	if ((status)); then
		on "${client:-node1}" timeout 20 cfs status 2>&1 | tee "$dir/status"
		for n in "${nodes[@]}"; do lab log "$n" >"$dir/$n.log"; done
	fi
	if ((status)) && [[ -n ${CFS_KEEP_FAILED:-} ]]; then
		echo "the lab stays: CFS_LAB=$CFS_LAB tests/lab down"
	else
		lab down || status=1
	fi
	exit "$status"
}

run_case() # FAULT/EVENT/REPLICAS DISK
{
	local -A failing=() full=()
	IFS=/ read -r fault event replicas <<<"$1"
	disk=$2 nodes=()
	RANDOM=$(cksum <<<"$seed $1" | cut -d ' ' -f 1)
	trap case_cleanup EXIT
	start_cluster
	cast_roles
	write_files
	ON_LIMIT=3600 files work "$dir/stop" </dev/null &
	writer=$!
	eventually 20 "the writer has started" grep -qF '["work"]' "$dir/journal"
	[[ $timing != before ]] || "strike_${fault//-/_}"
	echo '["mark"]' >>"$dir/journal"
	"begin_${event//-/_}"
	[[ $timing != during ]] || "strike_${fault//-/_}"
	"end_${event//-/_}"
	mend_disks
	judge_case
}

# ---- all cases ----

# Every case once. The first 15 have each fault and event, and the first 105 each pair of them.
list_cases() # DISK...
{
	python3 - "$seed" "${FAULTS[*]}" "${EVENTS[*]}" "$@" <<-'END'
		import random, sys
		rng = random.Random(sys.argv[1])
		faults, events = (rng.sample(names.split(), len(names.split())) for names in sys.argv[2:4])
		variants = [(replicas, disk) for replicas in (1, 2, 3) for disk in sys.argv[4:]]
		pairs = [(f"{fault}/{events[(i + shift) % len(events)]}", rng.sample(variants, len(variants)))
		         for shift in range(len(events)) for i, fault in enumerate(faults)]
		for turn in range(len(variants)):
		    for pair, order in pairs:
		        print(f"{pair}/{order[turn][0]} {order[turn][1]}")
	END
}

is_wanted() # CASE
{
	local pattern
	# Older levels cannot spread.
	[[ -z $spreads || $1 != */upgrade/* ]] || return 1
	for pattern in "${pairs[@]:-*}"; do
		# shellcheck disable=SC2053
		[[ $1 != $pattern && $1 != $pattern/[123] ]] || return 0
	done
	return 1
}

# Without $minutes, it runs all wanted cases. A failure does not end the run.
crossed_main()
{
	local all entry name disk dir out nr_run=0 failed=() end=
	[[ ${#disks[@]} -gt 0 ]] || disks=(ext4 xfs)
	for disk in "${disks[@]}"; do requires_program "mkfs.$disk"; done
	[[ -z $minutes ]] || end=$((SECONDS + $(awk -v m="$minutes" 'BEGIN { print int(m * 60) }')))
	mapfile -t all < <(list_cases "${disks[@]}")
	out=$(mktemp -d -p /var/tmp)	# every node sees it, and no fault touches it
	for entry in "${all[@]}"; do
		read -r name disk <<<"$entry"
		is_wanted "$name" || continue
		[[ -z $end ]] || ((SECONDS < end)) || break
		step "==== $name on $disk, seed $seed"
		dir=$out/${name//\//.}.$disk nr_run=$((nr_run + 1))
		mkdir "$dir"
		# In an `if`, the case would run without `set -e`.
		set +e
		(set -e; run_case "$name" "$disk")
		case $? in
		0) rm -r "$dir" ;;
		*) failed+=("--pair $name --disk $disk --seed $seed${spreads:+ --spread}") ;;
		esac
		set -e
		[[ -z ${CFS_KEEP_FAILED:-} || ${#failed[@]} == 0 ]] || break
	done
	((nr_run)) || { rmdir "$out"; fail "no such case. Faults: ${FAULTS[*]}. Events: ${EVENTS[*]}"; }
	step "$nr_run of ${#all[@]} cases have run, and ${#failed[@]} have failed"
	[[ ${#failed[@]} -gt 0 ]] || { rmdir "$out"; return; }
	printf 'replay: tests/system/torture.sh %s\n' "${failed[@]}"
	fail "the journals and logs are in $out"
}
