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
. "$CFS_SRCDIR/tests/lib/spreading.sh"
requires_lab
requires_program python3
requires_program xz
trap lab_cleanup EXIT
fixtures=$CFS_SRCDIR/tests/fixtures
nodes=(node1 node2 node3)

all_in_sync()
{
	[[ $(says node1 'all(f["server"] and len(f["in_sync"]) == len(f["members"])
		for f in s["filesystems"])') == True ]]
}
matches() { on "$1" "$fixtures/manifest.py" "$2" | diff "$fixture/$2" -; } # NODE files|settings|features

start_from_fixture()
{
	local node pid pids=()
	# Virtual machines often lack protection keys, and the saved program has none.
	export CFS_CPU_IGNORE=pku,ospke
	# Without these the restart would be refused before it resets the files.
	CFS_CPU_IGNORE+=,rtm,avx512f,avx512dq,avx512cd,avx512bw,avx512vl
	lab up 3 --no-start
	for node in "${nodes[@]}"; do
		on "$node" tar -C /var/lib/cfs --strip-components 1 --xattrs -xJf "$fixture/state.tar.xz" "$node"
	done
	for node in "${nodes[@]}"; do
		lab start "$node" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid"; done
	eventually 60 "all replicas are in sync" all_in_sync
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
	if [[ -e $fixture/settings ]]; then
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
check_checkpoint()
{
	local said status=0
	on node1 sh -c 'echo later >>/cluster/job/log; echo >/cluster/job/go'
	said=$(on node2 cfs restart --force /cluster/job/checkpoint </dev/null 2>&1) || status=$?
	# 132 is SIGILL: the C library has chosen instructions that this processor lacks.
	if [[ $status == 132 || ($status != 7 && $said == *"criu: "*) ]] && ! on node2 "$fixtures/machine" | diff "$fixture/machine" -; then
		step "   it cannot run on this machine, which differs as shown: $said"
		skip_scene "CRIU's restore of the checkpoint of $release" "needs a machine like the one that saved it"
		must_be "the file that the restart reset" "$(on node1 cat /cluster/job/log)" before
		return
	fi
	[[ $status == 7 ]] || fail "the restart ended with $status: $said"
	must_be "what the program wrote" "$(on node1 cat /cluster/job/log)" $'before\nremembered'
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

# The files have changed since the manifest was written, so they are compared with themselves.
check_raise()
{
	local before
	before=$(on node1 "$fixtures/manifest.py" files)
	on node1 cfs upgrade --wait=2m >/dev/null
	must_be "the level" "$(says node1 's["level"]')" "$newest_level"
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

! is_short || (($#)) || set -- 7b423747-level8
(($#)) || set -- 85d9a03 19acdda 7b423747-level7 7b423747-level8
for release; do
	fixture=$fixtures/$release
	step "$release: the nodes start"
	start_from_fixture
	level=7
	[[ $release != *-level* ]] || level=${release#*-level}
	must_be "the level" "$(says node1 's["level"]')" "$level"
	step "$release: the files"
	check_files
	if ! is_short; then
		step "$release: checksums"
		check_checksums
	fi
	step "$release: quota"
	check_quota
	if [[ -e $fixture/machine ]]; then
		step "$release: the checkpoint"
		check_checkpoint
	fi
	if [[ -e $fixture/features ]]; then
		step "$release: the features of level 8"
		check_features
	fi
	step "$release: new files"
	on node1 sh -c 'echo more >>/cluster/size-0 && mv /cluster/size-0 /cluster/a/new && mkdir /cluster/new'
	must_be "a changed file" "$(on node2 cat /cluster/a/new)" more
	step "$release: the newest level"
	check_raise
	step "$release: spreading"
	check_spreading
	lab down
done
