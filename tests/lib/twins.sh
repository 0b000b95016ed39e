# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests that run the programs of tests/twins. They set the array "programs"; empty means all.
# shellcheck disable=SC2016 # for the nodes' shells
. "$CFS_SRCDIR/tests/lib/servers.sh"

TOOLS=/opt/cfs-test-tools
DOWN_S=40
seed=${CFS_SEED:-$RANDOM}
programs=()
twins_driver=("${with_servers[@]}" sh -c 'PATH=$PATH:$0/usr/bin:$0/usr/sbin exec python3 -B "$@"' "$TOOLS"
	"$CFS_SRCDIR/tests/twins/driver.py")

# Skips the test if a chosen program is missing. Of all programs, some may be.
requires_twins()
{
	requires_program python3
	missing=$("${twins_driver[@]}" missing "$seed" "${programs[@]}")
	[[ -z $missing ]] || echo "$missing"
	[[ -z $missing || ${#programs[@]} == 0 ]] || skip "needs ./install-deps --programs"
	step "CFS_SEED=$seed"
}

# The test defines on_node NODE COMMAND..., which passes the standard input on.
twins() # NODE COMMAND
{
	ON_LIMIT=3000 on_node "$1" "${as_ordinary_user[@]}" env "CFS_BOUNDS=${CFS_BOUNDS:-}" \
		"${twins_driver[@]}" "$2" "$seed" "${programs[@]}"
}

# The jobs that a drain names as unsafe finish before the next drain. The driver reads the messages.
drain_twins()
{
	local json round
	local drain='set -o pipefail; { cfs node drain --detached --json node1 2>&1 >&3 | tee -a /cluster/twins/drains >&2; } 3>&1'
	for round in 1 2 3 4; do
		step "drain $round"
		if json=$(ON_LIMIT=3000 on_node node1 bash -c "$drain" </dev/null); then return; fi
		twins node1 leave-out <<<"$json"
	done
	on_node node1 bash -c "$drain" </dev/null >/dev/null || fail "the drain does not succeed"
}

# What an orderly shutdown does before the power goes off.
shut_down_node1()
{
	on_node node1 sh -c ': >/run/cfs/shutting-down; kill $(pgrep -U cfs-user) 2>/dev/null
		kill -STOP $(pgrep -x cfsd); kill $(pgrep -x cfs-migrated)'
	eventually 60 "cfs-migrated ends" on_node node1 sh -c '! pgrep -r R,S,D -x cfs-migrated >/dev/null'
	# As cfsd.service does. The cfs-home that has saved /tmp stays, if it holds the jobs' locks.
	on_node node1 sh -c '[ ! -d /var/lib/cfs/tmp-files ] || flock /var/lib/cfs/tmp-files true' </dev/null
}

let_twins_miss_node1()
{
	eventually 30 "node1 is down" on_node node2 grep -q 'node1.*DOWN' /cluster/proc/cluster/members
	twins node2 advance
	sleep "$DOWN_S"
}
