#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The simulated cluster with one rule broken at a time: each must be found, or the simulation proves nothing.
# A rule's scenario shows it within a few dozen seeds, and the first that does ends the search.
# With CFS_SIM_RULE=N, only one rule is broken: number N, from 0 and modulo the number of rules.
set -eu
sim=$CFS_BUILDDIR/tests/sim/cfs-sim
rules=$("$sim" --rules)
[[ -z ${CFS_SIM_RULE:-} ]] || rules=$(sed -n "$((CFS_SIM_RULE % $(wc -l <<<"$rules") + 1))p" <<<"$rules")
status=0
while read -r rule _; do
	echo "rule broken: $rule"
	timeout 1200 "$sim" --jobs 1 --seeds "1-${CFS_SIM_RULE_SEEDS:-300}" --break "$rule" --expect-failure || status=1
done <<<"$rules"
exit $status
