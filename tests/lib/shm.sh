# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests of shared memory. Their processes signal each other by files in $work, which is
# outside the cluster.
# shellcheck source=tests/lib/functions.sh
. "$(dirname "${BASH_SOURCE[0]}")/functions.sh"
requires_lab
linux_is_at_least 5.19 || skip "needs Linux 5.19, to write-protect shared memory"
ulimit -c 0
work=$(mktemp -d -p /var/tmp)
chmod 777 "$work"
remove_work() { local status=$?; rm -rf "$work"; return "$status"; }
trap 'remove_work && :; lab_cleanup' EXIT

start_lab() # OPTION...
{
	lab up 3 "$@"
	eventually 30 "three replicas are in sync" copies_in_sync node1 3
	on node1 mkdir -m 1777 /cluster/s
}

# Runs COMMAND as the user $uid, an ordinary one by default.
as_user() # NODE COMMAND...
{
	on "$1" setpriv --reuid "${uid:-1001}" --regid "${uid:-1001}" --clear-groups env -C /cluster/s \
		SHM_LIBRARY="$CFS_BUILDDIR/shm/libcfs-shm.so.1" SHM_MARKS="$work" PYTHONPATH="$CFS_SRCDIR/tests/lib" \
		"${@:2}" </dev/null
}

py() { as_user "$1" python3 -B -c "from shm import *"$'\n'"$2"; } # NODE CODE
await_mark() { eventually 10 "the mark $1" test -s "$work/$1"; } # NAME

must_end_by() # SIGNAL COMMAND...
{
	local status=0
	"${@:2}" || status=$?
	must_be "the exit status" "$status" $((128 + $(kill -l "$1")))
}

listed() # NODE SEGMENT FIELD
{
	as_user "$1" cfs shm list --json "$2" | python3 -c "import json, sys; print(json.load(sys.stdin)[0]['$3'])"
}

rounds_of() { grep -c ^round "$work/$segment.$1" || true; } # RANK
has_rounds() { (($(rounds_of "$1") >= $2)); } # RANK COUNT
must_progress() { eventually 30 "rank $1 goes on" has_rounds "$1" $(($(rounds_of "$1") + 10)); } # RANK

# One shm_worker for each NODE. Rank 0 is on the manager's node.
start_workers() # SEGMENT NODE...
{
	local node rank=0
	segment=$1 workers=()
	shift
	for node; do
		as_user "$node" "$CFS_BUILDDIR/tests/lib/shm_worker" "$segment" "$rank" $# "$work/$segment.stop" \
			>"$work/$segment.$rank" &
		workers[rank++]=$!
		eventually 10 "rank 0 has opened the segment" grep -qs open "$work/$segment.0"
	done
	must_progress 0
	must_be "the manager" "$(listed "$1" "$segment" manager)" "$1"
}

# The segment must count every round that a worker has reported. A dead one may have done one more.
finish_workers() # [DEAD-RANK]
{
	local rank other result extra
	touch "$work/$segment.stop"
	for rank in "${!workers[@]}"; do
		[[ $rank != "${1:-}" ]] || continue
		wait "${workers[rank]}" || fail "rank $rank ended with status $?"
		read -ra result < <(tail -n 1 "$work/$segment.$rank")
		must_be "the verdict and deaths of rank $rank" "${result[*]:0:2}" "exact $#"
		for other in "${!workers[@]}"; do
			extra=$((result[other + 2] - $(rounds_of "$other")))
			[[ $other:$extra == "${1:-}:1" ]] || must_be "the unreported rounds of rank $other" "$extra" 0
		done
	done
}

is_idle() { ! on "$1" pgrep -r D,R,S -x cfs-shmd >/dev/null; } # NODE
