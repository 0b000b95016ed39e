#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A move that fails while memory is copied, or later, leaves the original as it was.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/memory.sh
. "$(dirname "$0")/../lib/memory.sh"
requires_lab
requires_program tc
trap lab_cleanup EXIT

is_untracked() { ! on node1 grep -q '^VmFlags:.* uw' "/proc/$pid/smaps"; }
is_untouched()
{
	eventually 5 "its writes are no longer tracked" is_untracked
	must_be "its descriptors" "$(on node1 ls "/proc/$pid/fd" | paste -sd ' ')" "0 1 2"
	on node1 pkill -USR1 -x move_memory
	is_intact
	eventually 5 "cfs-pages has ended" has_no_helper node2
}
is_sending() { on node2 pgrep -x cfs-pages >/dev/null && ! is_untracked; }
answers() { on node1 cfs migrate --dry-run "$pid" node2 >/dev/null 2>&1; }

# Each fault strikes once in each cfs-migrated.
CFS_FAULT=move_source_pages:fail=5:20,move_target_pages:fail=28:60,move_source_frozen:fail=5,move_target_restored:fail=5,move_source_voted:fail=5,move_source_decided:kill \
	lab up 3
start 16

step "five moves fail, each at another point"
for reason in "sending to node2 failed: Input/output error" "sending to node2 failed: No space left" \
	"fault point" "cannot record the restored job" "fault point"; do
	must_fail "$reason" on node1 cfs migrate "$pid" node2
	is_untouched
done

step "the sixth is committed, and completes although the source's cfs-migrated dies then"
must_fail "does not answer" on node1 cfs migrate "$pid" node2
is_intact
runs_on node2 || fail "it does not run on node2"
finish

start 16
for victim in "node2 cfs-pages" "node2 cfs-migrated" "node1 cfs-migrated"; do
	step "$victim is killed during the first round"
	# Slow enough that a new cfs-migrated does not reach its faults.
	slow_link node1 1mbit
	on node1 cfs migrate "$pid" node2 &
	eventually 10 "pages are on their way" is_sending
	on "${victim% *}" pkill -KILL -x "${victim#* }"
	fast_link node1
	! wait $! || fail "the move said it worked"
	is_untouched
	eventually 10 "cfs-migrated is back" answers
done
finish
