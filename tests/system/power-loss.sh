#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# All nodes lose power at once, and with it whatever part of /var/lib/cfs was not synced: consensus, configuration and the
# copies.  What was synced is there, the cluster serves again and comes into sync by itself, and a mount that outlived it
# says of what it had not synced that it may be gone.
#
#   power-loss.sh [FILESYSTEM SEED...]    only the part with seeds, on disks with ext4 or xfs
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/spreading.sh"
requires_lab
requires_program python3
requires_program mkfs.xfs
requires_program mkfs.ext4
trap lab_cleanup EXIT

nodes=(node1 node2 node3)
in_sync() { copies_in_sync node1 3; }
in_sync_after() { [[ $(says node1 'len(f["in_sync"]) == 3 and f["epoch"] > '"$1") == True ]]; }
everywhere()
{
	local n pids=()
	for n in "${nodes[@]}"; do
		"$@" "$n" &
		pids+=($!)
	done
	for n in "${pids[@]}"; do wait "$n" || fail "$*"; done
}

start_all()
{
	SECONDS=0
	everywhere lab start
	# Nobody's word from before counts.
	eventually 60 "all nodes are in sync, later than epoch $1" in_sync_after "$1"
	step "   in sync again after $SECONDS s, served by $(says node1 'f["server"]')"
}

# The mounts live on: they are on machines that kept their power.
lose_power() # SEED
{
	local epoch
	step "all nodes lose power, seed $1"
	epoch=$(says node1 'f["epoch"]')
	lab lose-power "${nodes[@]}" --seed "$1"
	start_all "$epoch"
}

write_synced() { on "$1" python3 -c 'import os, sys
f = os.open(sys.argv[1], os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o644)
os.write(f, sys.argv[2].encode())
os.fsync(f)' "$2" "$3"; }
content() { on "$1" cat "$2"; }
survivors() # NODE write|check SEED
{
	# The large file comes first, because its fsync would also save the unsynced changes.
	if is_spread_run; then
		on "$1" python3 "$CFS_SRCDIR/tests/lib/large_files.py" "${2/check/read}" "/cluster/large$3" 12 >/dev/null || return
		[[ $2 == check ]] || spread_if_asked "$1" root
	fi
	on "$1" python3 "$CFS_SRCDIR/tests/lib/survivors.py" "$2" "/cluster/seed$3" "$3"
}

# Whatever the kernel and the disks had written by then: looked at from each of the three nodes.
any_subset() # SEED...
{
	local seed n
	for seed; do
		survivors node2 write "$seed"
		lose_power "$seed"
		for n in "${nodes[@]}"; do survivors "$n" check "$seed" || fail "seed $seed, read on $n"; done
	done
}

# The same from another copy.
another_copy() # SEED...
{
	local server other seed
	server=$(says node1 'f["server"]')
	step "kill $server, which serves"
	lab kill "$server" cfsd cfs-migrated
	other=$(printf '%s\n' "${nodes[@]}" | grep -vx "$server" | head -n 1)
	for seed; do survivors "$other" check "$seed" || fail "seed $seed, another copy"; done
}

# Each node's disk was synced at another moment, and has nothing later.
the_longest()
{
	local said
	# An application that outlives it: its last write is not synced.
	coproc APP { ON_LIMIT=1800 on node1 python3 -u -c 'import os, sys
f = os.open("/cluster/app", os.O_CREAT | os.O_WRONLY, 0o644)
os.write(f, b"synced ")
os.fsync(f)
print("ready")
sys.stdin.readline()
os.write(f, b"not synced")
print("written")
sys.stdin.readline()
for i in range(2):
    try:
        os.fsync(f)
        print("synced")
    except OSError as e:
        print(e.strerror)
os.write(f, b" and on")
os.fsync(f)
print("goes on")'; }
	app() { printf '\n' >&"${APP[1]}"; }
	heard() { local line; read -r -t 300 line <&"${APP[0]}" || fail "the application says nothing"; must_be "what the application says" "$line" "$1"; }

	heard ready
	write_synced node2 /cluster/synced 'all of it'
	on node2 sh -c 'mkdir /cluster/d && for i in 1 2 3; do echo $i >/cluster/d/$i; done; sync /cluster/d/*'
	# A second after the last fsync the primary syncs all replicas once more.
	sleep 4
	on node2 sh -c 'echo two >/cluster/two'
	on node2 sync -f /var/lib/cfs
	on node2 sh -c 'echo three >/cluster/three'
	on node3 sync -f /var/lib/cfs
	on node2 sh -c 'echo none >/cluster/none'
	app
	heard written
	lose_power 0
	must_be "the server" "$(says node1 'f["server"]')" node3
	for n in "${nodes[@]}"; do
		must_be "what was synced, read on $n" "$(content "$n" /cluster/synced)" 'all of it'
		must_be "what was synced, read on $n" "$(on "$n" sh -c 'cat /cluster/d/*' | tr -d '\n')" 123
		must_be "what the longest copy had, read on $n" "$(content "$n" /cluster/three)" three
		on "$n" test ! -e /cluster/none || fail "a file is there that no copy had, on $n"
	done
	app
	heard 'Input/output error'
	heard synced
	heard 'goes on'
	step "the application was told once"
	# What node2 wrote last is lost, too.
	must_fail "changes were lost" on node2 cfs sync
	# That loss in /cluster is no failure of the next command that syncs the directory.
	said=$(on node2 cfs fs create after --at /cluster/after --copies 1 2>&1) || fail "$said"
	[[ $said == *"earlier changes"*"after is at /cluster/after"* ]] || fail "$said"
	on node2 cfs fs destroy after >/dev/null
}

# It is synced now, but a disk can damage anything.
no_configuration()
{
	local epoch
	step "the configuration is damaged on all nodes"
	epoch=$(says node1 'f["epoch"]')
	# The same loss of power shows that cfs sync is as good as an fsync of each file.
	on node2 sh -c 'mkdir /cluster/all && for n in 1 10 100 100000; do seq $n >/cluster/all/$n; done && cfs sync'
	lab lose-power "${nodes[@]}" --seed 0
	for n in "${nodes[@]}"; do on "$n" sh -c ': >/var/lib/cfs/config'; done
	start_all "$epoch"
	for n in "${nodes[@]}"; do on "$n" test -s /var/lib/cfs/config || fail "$n has no configuration on file"; done
	on node3 sh -c 'for n in 1 10 100 100000; do seq $n | cmp - /cluster/all/$n || exit; done' || fail "cfs sync has left something out"
}

up() # FILESYSTEM
{
	lab up 3 --disk "$1:320m"
	eventually 60 "all nodes are in sync" in_sync
}

! is_short || (($#)) || set -- ext4 4
if [[ $# -gt 0 ]]; then
	up "$1"
	shift
	any_subset "$@"
	another_copy "$@"
	exit
fi
up ext4
the_longest
no_configuration
any_subset 4
lab down
up xfs
any_subset 1 2
another_copy 1 2
