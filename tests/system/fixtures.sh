#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The state directories and checkpoints of earlier releases (tests/fixtures) open whole, also at
# the newest level. Their data has checksums, or gets them from a scrub, and spreads in place.
#
#   fixtures.sh [FIXTURE...]     default: all
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
. "$CFS_SRCDIR/tests/lib/spreading.sh"
. "$CFS_SRCDIR/tests/lib/level9.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
requires_lab
requires_program python3
requires_program xz
trap lab_cleanup EXIT
fixtures=$CFS_SRCDIR/tests/fixtures
nodes=(node1 node2 node3)

all_in_sync()
{
	[[ $(says node1 'all(f["server"] and len(f["in_sync"]) == len(f["members"])
		for f in s["filesystems"] + s.get("data_volumes", []))') == True ]]
}
matches() { on "$1" "$fixtures/manifest.py" "$2" | diff "$fixture/$2" -; } # NODE files|settings|features|storage|coding
has_manifest() { [[ -e $fixture/$1 ]]; }

restore_disk_and_bucket()
{
	local key
	prepare_level_9
	on node2 tar -C /run/added --strip-components 1 --xattrs -xJf "$fixture/state.tar.xz" added
	on node3 tar -C /tmp -xJf "$fixture/state.tar.xz" bucket
	for key in $(on node3 find /tmp/bucket -type f -printf '%P\n'); do
		s3_file "$key" -o /dev/null -T "/tmp/bucket/$key"
	done
}

features_that_processor_lacks()
{
	grep -oP '^\t\{ "\K\w+' "$CFS_SRCDIR/migrate/process/cpu_describe.c" |
		grep -vxFf <(grep -m 1 '^flags' /proc/cpuinfo | tr ' ' '\n') | paste -sd ,
}

start_from_fixture()
{
	local node pid pids=()
	# The fixtures come from other processors. This one would refuse their restart before it
	# resets the files.
	CFS_CPU_IGNORE=$(features_that_processor_lacks)
	export CFS_CPU_IGNORE
	lab up 3 --no-start
	! has_manifest storage || restore_disk_and_bucket
	for node in "${nodes[@]}"; do
		on "$node" tar -C /var/lib/cfs --strip-components 1 --xattrs -xJf "$fixture/state.tar.xz" "$node"
	done
	for node in "${nodes[@]}"; do
		lab start "$node" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid"; done
	eventually 60 "all replicas are in sync" all_in_sync
	must_be "the level" "$(says node1 's["level"]')" "$level"
	! has_manifest storage || eventually 30 "the tier has the cold file" tier_has_at_least 1
}

# Each node serves the root filesystem in turn, so that every replica is read.
check_files()
{
	local node used
	for node in "${nodes[@]}"; do
		on "$node" cfs fs move root "$node" >/dev/null
		on "$node" sh -c 'umount /cluster && mount -t fuse.cfs -o log=/var/log/mount.log cfs /cluster'
		matches "$node" files || fail "the files on $node differ from the manifest"
	done
	used=$(on node1 du -k /cluster/holes | cut -f 1)
	((used < 1024)) || fail "the file with holes takes $used KiB"
}

# Without a checksum the server would serve its flipped bit.
check_checksums()
{
	local path lacks_checksums=True
	[[ $release != *-level* ]] || lacks_checksums=False
	must_be "the first scrub" \
		"$(scrub_says node1 'status, r["checksums_added"] > 0, r["blocks_repaired"]')" "0 $lacks_checksums 0"
	must_be "the second scrub" "$(scrub_says node1 'status, r["checksums_added"]' root)" "0 0"
	path=$(on node1 find /cluster -maxdepth 1 -name 'size-*' -size +16k | sort | tail -n 1)
	flip_byte node3 "$(backing_file node1 "$path")" 10000
	on node3 cfs fs move root node3 >/dev/null
	on node3 dd if="$path" iflag=nocache count=0 status=none
	matches node3 files || fail "a flipped bit was served"
	must_be "the repairs" "$(says node1 '[r["blocks_repaired"] for r in f["replicas"]]')" "[0, 0, 1]"
}

check_quota()
{
	on node1 env MALLOC_PERTURB_=1 cfs quota check || fail "the usage differs from the sum of the files"
	if has_manifest settings; then
		eventually 30 "the settings match the manifest" matches node1 settings
	else
		on node1 cfs quota set --user 2001 1M >/dev/null
	fi
	must_fail "quota exceeded" on node3 setpriv --reuid 2001 --regid 3001 --clear-groups \
		dd if=/dev/zero of=/cluster/a/b/1 bs=1M count=2 conv=fsync
}

# Everything up to CRIU's restore works on any machine: the signature, the stored messages, the
# comparison of the files and their reset. The restore itself must work on a machine like the
# one that saved the checkpoint.
check_checkpoint() # DIRECTORY WORD..., of the cfs command that restarts it
{
	local said status=0
	on node1 sh -c "echo later >>$1/log; echo >$1/go"
	said=$(on node2 env -C "$1" cfs "${@:2}" </dev/null 2>&1) || status=$?
	# 132 is SIGILL: the C library has chosen instructions that this processor lacks.
	if [[ $status == 132 || ($status != 7 && $said == *"criu: "*) ]] && ! on node2 "$fixtures/machine" | diff "$fixture/machine" -; then
		step "   it cannot run on this machine, which differs as shown: $said"
		skip_scene "CRIU's restore of $1 in $release" "needs a machine like the one that saved it"
		[[ $2 != restart ]] || must_be "the file that the restart reset" "$(on node1 cat "$1/log")" before
		return
	fi
	[[ $status == 7 ]] || fail "the restart ended with $status: $said"
	must_be "what the program wrote" "$(on node1 cat "$1/log")" $'before\nremembered'
}

check_features()
{
	local node as_user=(setpriv --reuid 2001 --regid 3001 --clear-groups)
	for node in "${nodes[@]}"; do
		[[ $(lab log "$node") =~ replayed\ [1-9][0-9]*\ changes\ from\ the\ intent\ log ]] ||
			fail "$node has not replayed its intent log"
	done
	eventually 30 "the features match the manifest" matches node1 features
	must_be "the file with an ACL" "$(on node2 "${as_user[@]}" cat /cluster/level8/acl)" private
	must_fail "not permitted" on node2 rm /cluster/level8/immutable
	must_be "the counter in the segment" "$(on node2 "$fixtures/counter.py" /cluster/level8/counter.shm)" 4
}

check_level_9()
{
	matches node3 storage || fail "the snapshots or the settings differ from the manifest"
	has_spread_more_than node1 spread $((4 << 20)) || fail "the data is no longer spread"
	added_disk_is_used || fail "the added disk has no replica"
	must_fail "is held" on node1 cfs snapshot remove spread first
	must_fail "Read-only file system" on node1 touch /cluster/received/new
	on node1 bash -o pipefail -c 'cfs snapshot send spread second --since first | cfs snapshot receive received'
	on node3 diff -r /cluster/spread/.snapshots/second /cluster/received
	on node1 cfs snapshot rollback spread first
	on node3 diff -r /cluster/received/.snapshots/first /cluster/spread
	eventually 60 "the declared server runs again" job_has_run server 2
	job_of_owner restart --wait yearly
	eventually 30 "the scheduled job has run again" job_has_run yearly 2
	check_checkpoint /cluster/resume run --resume=saved ./waiter
	eventually 60 "a scrub is clean" scrub_is_clean node1
}

check_level_10()
{
	local caught catcher pids
	matches node2 coding || fail "the settings of level 10 differ from the manifest"
	eventually 60 "the files are packed and coded" is_coded coded $((7 << 20))
	caught=$(mktemp -d)
	mapfile -t pids < <(lab status | sed -n 's/.* cfsd=\([0-9]*\).*/\1/p')
	setpriv --pdeathsig TERM "$CFS_SRCDIR/tests/lib/notify_catcher.py" serve "$caught" "${pids[@]}" &
	catcher=$!
	eventually 10 "the web server listens" test -e "$caught/requests"
	on node1 cfs notify test hook </dev/null >/dev/null
	grep -qF '"/hook?key=secret"' "$caught/requests" || fail "the target has lost its URL"
	kill "$catcher"
	rm -r "$caught"
}

# Any two shards give an object, so the third holds the code that the release has computed.
check_shards()
{
	local node sums
	sums=$(sums_of node1 coded)
	for node in node2 node3; do
		lab kill "$node"
		must_have_sums node1 coded "$sums"
		lab start "$node"
		eventually 60 "all replicas are in sync" all_in_sync
	done
}

# Nothing may show of the commands that level 7 has refused (tests/lib/early_orders.c).
check_raised_cluster()
{
	eventually 30 "the features match the manifest" matches node1 features
	must_be "the name and the rack of node3" "$(says node1 's["nodes"][2]["name"], s["nodes"][2]["rack"]')" "node3 None"
}

# The nodes append to the release's journal of keys. The restart makes the server forget its last records.
check_journal_of_keys()
{
	local log
	on node1 cfs fs move root node1 >/dev/null
	lab kill node3 cfsd
	on node1 sh -c 'echo missed >/cluster/a/missed; cfs sync'
	lab kill node1 cfsd
	lab kill node2 cfsd
	lab start node1 &
	lab start node2
	wait $!
	on node1 sh -c 'echo again >>/cluster/a/missed; cfs sync'
	lab start node3
	eventually 60 "all replicas are in sync" all_in_sync
	log=$(lab log node3 | grep 'root: copying from' | tail -n 1)
	[[ $log == *"only what has changed" ]] || fail "node3 has not caught up by the journal: $log"
}

# The first pass has fetched the tier's object and used the checkpoint up, so this one starts anew.
check_level_9_after_raise()
{
	start_from_fixture
	raise_level
	matches node3 files || fail "the files differ from the manifest"
	eventually 30 "the settings match the manifest" matches node1 settings
	check_level_9
	lab down
}

raise_level()
{
	on node1 cfs upgrade --wait=2m >/dev/null
	must_be "the level" "$(says node1 's["level"]')" "$newest_level"
}

# The files have changed since the manifest was written, so they are compared with themselves.
check_raise()
{
	local before
	before=$(on node1 "$fixtures/manifest.py" files)
	raise_level
	on node2 cfs fs move root node2 >/dev/null
	on node2 "$fixtures/manifest.py" files | diff <(echo "$before") - || fail "the raise has changed files"
}

# Too little of these files lies beyond the first MiB to fill an object. So new bytes go behind each
# old range, and share its object.
check_spreading()
{
	local before path
	on node1 sh -ec 'cd /cluster; head -c 300k /dev/urandom >>size-1100000
		for kib in 5128 9224; do
			dd if=/dev/urandom of=holes bs=300k count=1 seek=${kib}k oflag=seek_bytes conv=notrunc status=none
		done; sync size-1100000 holes'
	before=$(on node1 "$fixtures/manifest.py" files)
	start_spreading node1 root
	for path in /cluster/{size-1100000,holes}; do
		await_spread "$path" "${nodes[@]}"
		on node3 dd if="$path" iflag=nocache count=0 status=none
	done
	on node3 "$fixtures/manifest.py" files | diff <(echo "$before") - || fail "spreading has changed files"
	on node1 cfs quota check >/dev/null || fail "spreading has changed the usage"
}

! is_short || (($#)) || set -- 7b423747-level8 9da5e179-from7-level10
(($#)) || set -- 85d9a03 19acdda 7b423747-level7 7b423747-level8 c80b7d93-level9 9da5e179{,-from7}-level10
for release; do
	fixture=$fixtures/$release
	level=7
	[[ $release != *-level* ]] || level=${release#*-level}
	if has_manifest storage && ! said=$(requires_level_9); then
		skip_scene "the fixture $release" "${said#skipped: }"
		continue
	fi
	step "$release: the nodes start"
	start_from_fixture
	step "$release: the files"
	check_files
	if ! is_short; then
		step "$release: checksums"
		check_checksums
	fi
	step "$release: quota"
	check_quota
	if has_manifest machine; then
		step "$release: the checkpoint"
		check_checkpoint /cluster/job restart --force /cluster/job/checkpoint
	fi
	if [[ $release == *-from7-* ]]; then
		step "$release: the refused commands"
		check_raised_cluster
	elif has_manifest features; then
		step "$release: the features of level 8"
		check_features
	fi
	if has_manifest storage; then
		step "$release: the features of level 9"
		check_level_9
	fi
	if has_manifest coding; then
		step "$release: the features of level 10"
		check_level_10
		check_shards
	fi
	if ((level >= 10)) && ! is_short; then
		step "$release: the journal of keys"
		check_journal_of_keys
	fi
	step "$release: new files"
	on node1 sh -c 'echo more >>/cluster/size-0 && mv /cluster/size-0 /cluster/a/new && mkdir /cluster/new'
	must_be "a changed file" "$(on node2 cat /cluster/a/new)" more
	step "$release: the newest level"
	check_raise
	step "$release: spreading"
	check_spreading
	lab down
	if has_manifest storage && ((level < newest_level)); then
		step "$release: the features of level 9, raised at once"
		check_level_9_after_raise
	fi
done
