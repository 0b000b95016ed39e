# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# A lab in which only cfs-migrated runs, so that a test can start it with a fault armed.
# cluster_state replaces cfsd. $work, a directory that all nodes see, replaces the cluster's
# filesystem. Source this after functions.sh.
requires_lab
requires_program findmnt
build=${CFS_BUILDDIR:-$CFS_SRCDIR/build}
lab_dir=${CFS_LAB_ROOT:-/var/tmp/cfs-lab}/$CFS_LAB
work=$(mktemp -d /var/tmp/cfs-crash.XXXXXX)
work_type=ramfs # which nothing else on a node has
mount -t "$work_type" cfs-crash "$work"

clean_up()
{
	local status=$?
	trap - EXIT
	if [[ $status != 0 && $status != 77 ]]; then
		find "$work" \( -name 'migrated.*' -o -name '*.out' \) -exec tail -vn 20 {} +
	fi
	lab down || status=1
	umount -l "$work" && rmdir "$work" || status=1
	exit "$status"
}
trap clean_up EXIT

starts() { grep -c 'listens on' "$work/migrated.$1" || true; } # NODE
has_started() { (($(starts "$1") > $2)); } # NODE EARLIER-STARTS
is_dead() { ! on "$1" pgrep -x cfs-migrated >/dev/null; } # NODE
has_no_record() { [[ -z $(on "$1" find /var/lib/cfs/migrate/moves -type f) ]]; } # NODE

stop_migrated() # NODE
{
	on "$1" pkill -KILL -x cfs-migrated || true
	eventually 5 "cfs-migrated on $1 ends" is_dead "$1"
}

restart_migrated() # NODE [CFS_FAULT]
{
	local before
	stop_migrated "$1"
	touch "$work/migrated.$1"
	before=$(starts "$1")
	on "$1" env CFS_FAULT="${2:-}" setsid -f "$build/migrate/cfs-migrated" --cfs-type "$work_type" \
		</dev/null >>"$work/migrated.$1" 2>&1
	eventually 5 "cfs-migrated on $1 is ready" has_started "$1" "$before"
}

start_nodes() # COUNT
{
	local i states=()
	lab up "$1" --no-start
	for ((i = 1; i <= $1; i++)); do states+=("$lab_dir/node$i/state"); done
	"$build/tests/migrate/cluster_state" "${states[@]}"
	for ((i = 1; i <= $1; i++)); do
		on "node$i" setsid -f "$build/tests/migrate/cluster_state" --serve /var/lib/cfs \
			</dev/null >>"$work/cfsd.node$i" 2>&1
		restart_migrated "node$i"
	done
}
