# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests that run the programs of several versions in one lab. Source it after functions.sh.

# shellcheck disable=SC2034  # for the tests
newest_level=$(awk '$1 == "#define" && $2 == "LEVEL_NEWEST" { print $3 }' "$CFS_SRCDIR/wire/level.h")

# Copies the programs of a build tree to DIRECTORY, which the nodes must see.
stage_build() # BUILD DIRECTORY
{
	local log
	if [[ -n ${CFS_LAB_STAGED:-} && -d $1/lab-stage ]]; then
		cp -a "$1/lab-stage" "$2"
	else
		log=$(make -s -C "$1" install-exec DESTDIR="$2" 2>&1) || fail "cannot install from $1: $log"
	fi
}

# The same for an earlier release. Skips the test if the git history lacks it.
stage_release() # COMMIT DIRECTORY
{
	local build
	build=$("$CFS_SRCDIR/tests/build-release" "$1") || {
		(($? == 77)) || exit 1
		skip "needs the commit $1 in the git history"
	}
	stage_build "$build" "$2"
}

# Replaces the node's programs with those in DIRECTORY, as a package manager does: each file by a
# rename, while the processes that run the previous file go on. The first call replaces the lab's
# read-only overlays with writable ones, so it must come before the node's daemons start.
install_programs() # NODE DIRECTORY
{
	on "$1" bash -euo pipefail -s "$2" <<-'END'
		own=/var/log/programs	# on a disk, and the node's own
		if [[ ! -d $own ]]; then
			mkdir "$own"
			: >"$own/installed"
			findmnt -rn -S cfs-programs -o TARGET | sort >"$own/directories"
			tac "$own/directories" | xargs umount -l
			while read -r path; do
				layer=$own/${path//\//-}
				mkdir -p "$layer/upper" "$layer/work" "$path"
				mount -t overlay -o "lowerdir=$path,upperdir=$layer/upper,workdir=$layer/work" \
					cfs-programs "$path"
			done <"$own/directories"
		fi
		find "$1" ! -type d -printf '/%P\n' | sort >"$own/wanted"
		while read -r path; do
			mkdir -p "${path%/*}"
			cp -a "$1$path" "$path.new"
			mv "$path.new" "$path"
		done <"$own/wanted"
		comm -23 "$own/installed" "$own/wanted" | xargs rm -f
		mv "$own/wanted" "$own/installed"
	END
}

# A trap for EXIT: lab_cleanup, and DIRECTORY is removed unless the failed lab stays.
remove_after_lab() # DIRECTORY
{
	local status=$?
	set +e
	# The lab goes first: its programs still write to DIRECTORY.
	( (exit "$status"); lab_cleanup)
	status=$?
	[[ -n ${CFS_KEEP_FAILED:-} && $status != 0 ]] || rm -rf "$1"
	exit "$status"
}

outdated_mounts_are() # NODE "NODE:PATH..."
{
	[[ $(says "$1" '*[m["node"] + ":" + m["path"] for m in s["outdated_mounts"]]') == "$2" ]]
}
