#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Real daemons, programs on every node, and everything that can break, at random.
#
#   torture.sh [--minutes M] [--seed S] [--nodes N] [--filesystems F] [--ack copies] [--disk ext4|xfs] [--fault NAME]...
#   torture.sh --crossed [--minutes M] [--seed S] [--disk ext4|xfs] [--pair FAULT/EVENT[/REPLICAS]]...
#
# With --spread, or CFS_LAB_SPREAD=1, the filesystems of either form spread, and have large files too.
# With CFS_LAB_CODE=K+M as well, those of the first form are packed and coded.
#
# The second form crosses disk faults with events, one pair at a time (tests/lib/crossed.sh).  The rest is about the first.
#
# By default: half a minute, 3 nodes, 3 filesystems, all faults. Each filesystem has a program, and they are dealt out to the nodes; all
# meet in the root filesystem.
# Each program keeps a diary outside of the cluster (tests/lib/diary.py).  What was acknowledged must be there, each change
# once; after a loss of power of all nodes what was synced.  No call fails, none takes a minute, and what one node was told
# another has written, it reads.  The exception is a program whose own node dies, or is cut off or stands still for over a second: it may
# get errors then, and is left with a clean beginning of what it did, in which is all that was synced or seen by others.  With --ack copies
# there is no exception.  The seed decides which faults come when; what they meet depends on the machine.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
. "$CFS_SRCDIR/tests/lib/spreading.sh"

minutes='' seed=$RANDOM count=3 trees=3 ack=node faults=() disks=() pairs=() crossed=''
spreads=''
[[ ${CFS_LAB_SPREAD:-} != 1 ]] || spreads=yes
unset CFS_LAB_SPREAD
while [[ $# -gt 0 ]]; do
	case $1 in
	--minutes) minutes=$2 ;;
	--seed) seed=$2 ;;
	--nodes) count=$2 ;;
	--filesystems) trees=$2 ;;
	--ack) ack=$2 ;;
	--fault) faults+=("$2") ;;
	--disk) disks+=("$2") ;;
	--pair) pairs+=("$2") crossed=yes ;;
	--crossed) crossed=yes; shift; continue ;;
	--spread) spreads=yes; shift; continue ;;
	*) echo "torture.sh: $1 is unknown" >&2; exit 2 ;;
	esac
	shift 2
done

requires_lab
requires_program python3

# Into a variable: in $( ) bash draws other numbers each time, whatever the seed.
pick() { printf -v "$1" '%s' "${@:RANDOM % ($# - 1) + 2:1}"; }	# VARIABLE CHOICE...

if [[ -n $crossed ]]; then
	. "$CFS_SRCDIR/tests/lib/crossed.sh"
	crossed_main
	exit
fi

minutes=${minutes:-0.5}
trap torture_cleanup EXIT
export ON_LIMIT=600
copies=$((count < 3 ? count : 3))	# as many as the cluster makes by itself
diary=$CFS_SRCDIR/tests/lib/diary.py
out=$(mktemp -d -p /var/tmp)	# every node sees it, and no fault touches it
mkdir "$out/meet"
mapfile -t nodes < <(seq -f 'node%g' "$count")
filesystems=(root) drained='' changed=''
# Programs and their directories are called as their node is, the further ones with a letter behind: node1, node2, node1b.
programs=("${nodes[@]}") letters=({a..z})
for ((i = count; i < trees; i++)); do programs+=("${nodes[i % count]}${letters[i / count]}"); done
programs_on() { printf '%s\n' "${programs[@]}" | grep -x "$1[a-z]\?"; }	# NODE
flipped=0
COLD_BYTES=6000000
declare -A workers=() met=()
RANDOM=$seed

summary()
{
	local fault
	step "faults:$(for fault in "${!met[@]}"; do printf ' %s %s' "${met[$fault]}" "${fault//_/ }"; done | sort)"
	step "$flipped bits were flipped in file data"
	find "$out" -name '*.out' -exec cat {} + | awk '{ calls += $3 } $8 >= most { most = $8; longest = $0 } END { print calls + 0 " calls were answered; " longest }'
	step "the programs owned their folders for $(owned_share) % of their calls, and lost $(cat "$out"/*.out 2>/dev/null | awk '{ n += $(NF - 2) } END { print n + 0 }') changes"
}

owned_share() { find "$out" -name '*.out' -exec cat {} + | awk '{ owned += $(NF - 6); looks += $(NF - 4) } END { print looks ? int(100 * owned / looks) : 0 }'; }

torture_cleanup()
{
	local status=$?
	summary
	[[ $status == 0 ]] || step "this was seed $seed; the diaries are in $out"
	[[ $status != 0 ]] || rm -rf "$out"
	set +e
	(exit "$status")
	lab_cleanup
}

pick_other() # VARIABLE NODE
{
	local others=() node
	for node in "${nodes[@]}"; do [[ $node == "$2" ]] || others+=("$node"); done
	pick "$1" "${others[@]}"
}
pause() { sleep "$((RANDOM % $1)).$((RANDOM % 10))"; }	# up to $1 seconds

ask_any() { local n; for n in "${nodes[@]}"; do ON_LIMIT=60 says "$n" "$1" 2>/dev/null && return; done; return 1; }
server() { ask_any "[f['server'] for f in s['filesystems'] if f['name'] == '$1'][0]"; }	# FILESYSTEM
leader() { ask_any "s['leader']"; }
in_sync() { [[ $(ask_any '{len(f[k]) for f in s["filesystems"] for k in ("in_sync", "members")}') == "{$copies}" ]]; }
volumes_in_sync() { [[ $(ask_any 'all(v["server"] and len(v["in_sync"]) == len(v["members"]) for v in s.get("data_volumes", []))') == True ]]; }
order() { eventually 120 "cfs $*" on node1 cfs "$@" >/dev/null; }

# What the last drain or change of copies has asked for is taken back.
undo_placing()
{
	[[ -z $drained ]] || order drain --undo "$drained" --no-wait
	[[ -z $changed ]] || order fs set "$changed" "copies=$copies" --no-wait
	drained='' changed=''
}
all_in_sync()
{
	undo_placing
	eventually 120 "all copies are in sync" in_sync
	eventually 120 "all data volumes are in sync" volumes_in_sync
}

# Failovers gather the filesystems on few nodes: each gets a server of its own again, or they are balanced.
spread()
{
	local i
	all_in_sync
	if ((${#filesystems[@]} > count)); then
		step "the filesystems are balanced"
		order fs balance --apply
		return
	fi
	[[ $(ask_any 'len({f["server"] for f in s["filesystems"]})') != "${#filesystems[@]}" ]] || return 0
	step "the filesystems are spread"
	for i in "${!filesystems[@]}"; do
		eventually 120 "${nodes[i]} serves ${filesystems[i]}" on node1 cfs fs move "${filesystems[i]}" "${nodes[i]}" >/dev/null
	done
}

# ---- the programs ------------------------------------------------------------------------------

start_worker() # PROGRAM [--lost | --died]
{
	"$CFS_SRCDIR/tests/lab" exec "${1%[a-z]}" -- "$diary" work "/cluster/$1" "$out/$1.diary" --meet "$out/meet" --seed "$RANDOM" --limit 600 "${@:2}" \
		${spreads:+--large} >>"$out/$1.out" 2>>"$out/$1.err" </dev/null &
	workers[$1]=$!
}

signal_worker() # PROGRAM SIGNAL
{
	on "${1%[a-z]}" pkill "-$2" -f "^python3 $diary work /cluster/$1 " || true
	wait "${workers[$1]}" 2>/dev/null || [[ $2 == KILL ]] || return 1
}

workers_are_well()
{
	local n
	for n in "${programs[@]}"; do
		kill -0 "${workers[$n]}" 2>/dev/null && [[ ! -s $out/$n.err ]] || { cat "$out"/*.err >&2; fail "the program on $n ended"; }
	done
}

written() { stat -c %i.%s "$1"; }	# another one after each change
has_moved() { workers_are_well; [[ $(written "$1") != "$2" ]]; }
all_go_on()
{
	local n before
	for n in "${programs[@]}"; do
		before=$(written "$out/$n.diary")
		eventually 60 "the program on $n goes on" has_moved "$out/$n.diary" "$before"
	done
}

# These nodes may be fenced from now on, until all_are_back.
may_lose() # NODE...
{
	local n p
	[[ $ack == node ]] || return 0
	for n; do for p in $(programs_on "$n"); do : >"$out/meet/$p.away"; done; done
}

is_back() { workers_are_well; [[ ! -e $out/meet/$1.back ]]; }
all_are_back()
{
	local n
	for n in "${programs[@]}"; do
		[[ -e $out/meet/$n.away ]] || continue
		: >"$out/meet/$n.back"
		eventually 60 "the program on $n is back" is_back "$n"
	done
}

# A mount leaves alone for a while what it had to give back, so the fault before may still be in the way.
owns_soon() # NODE SECONDS
{
	on "$1" timeout "$2" python3 -c 'import os, sys, time
while not all(os.getxattr(d, "system.cfs.owned") == b"1" for d in sys.argv[1:]):
    time.sleep(0.02)' "/cluster/$1/a" "/cluster/$1/b"
}
pick_owner() # VARIABLE
{
	pick "$1" "${nodes[@]}"
	[[ $ack == copies ]] || owns_soon "${!1}" 5 || true
}

# Another node needs what NODE owns.  It may be unable to get it, when there is no quorum.
needed_by_another() # NODE
{
	local other
	pick_other other "$1"
	on "$other" timeout -s KILL 15 ls "/cluster/$1/a" >/dev/null 2>&1 || true
}

# ---- the faults --------------------------------------------------------------------------------
# Each breaks something, waits, and mends it.

kill_nodes() # NODE...
{
	local n
	for n; do lab kill "$n" cfsd cfs-migrated & done
	wait_jobs
	pause 6
	for n; do lab start "$n" & done
	wait_jobs
}

# Waits for what was started just now, not for the programs.
wait_jobs()
{
	local pid
	for pid in $(jobs -pr); do
		[[ " ${workers[*]} " == *" $pid "* ]] || wait "$pid" || fail "a step of the lab"
	done
}

fault_server() { local n fs; pick fs "${filesystems[@]}"; n=$(server "$fs"); step "kill $n, which serves $fs"; kill_nodes "$n"; }
fault_kill() { local n; pick n "${nodes[@]}"; step "kill $n"; kill_nodes "$n"; }
fault_two()
{
	local a b
	pick a "${nodes[@]}"
	pick_other b "$a"
	step "kill $a and $b"
	kill_nodes "$a" "$b"
}
fault_server_and_leader()
{
	local both fs
	pick fs "${filesystems[@]}"
	both=$(printf '%s\n' "$(server "$fs")" "$(leader)" | sort -u | xargs)
	step "kill $both: server and leader"
	# shellcheck disable=SC2086
	kill_nodes $both
}
fault_all() { step "kill all"; kill_nodes "${nodes[@]}"; }

fault_stop()
{
	local n
	pick n "${nodes[@]}"
	step "stop cfsd on $n, and let it go on"
	on "$n" pkill -STOP -x cfsd
	pause 4
	on "$n" pkill -CONT -x cfsd
}

fault_freeze()
{
	local n
	pick n "${nodes[@]}"
	step "stop everything on $n, and let it go on"
	may_lose "$n"
	lab freeze "$n"
	pause 4
	lab thaw "$n"
}

fault_cut()
{
	local n
	pick n "${nodes[@]}"
	step "cut $n off"
	may_lose "$n"
	lab cut "$n"
	pause 8
	lab heal "$n"
}

fault_link()
{
	local a b
	pick a "${nodes[@]}"
	pick_other b "$a"
	step "cut the link between $a and $b"
	may_lose "$a" "$b"
	lab cut "$a" "$b"
	pause 8
	lab heal "$a" "$b"
}

# Not a fault, but none may find it at a bad moment: it goes on while the next one strikes.
fault_move()
{
	local n from fs
	pick fs "${filesystems[@]}"
	pick n "${nodes[@]}"
	pick_other from "$n"
	step "$n shall serve $fs"
	on "$from" timeout -s KILL 0.5 cfs fs move "$fs" "$n" >/dev/null 2>&1 || true
}

# These two go on while the next ones strike, too. Two copies are left at least.
fault_drain()
{
	undo_placing
	((count > 2)) || return 0
	pick drained "${nodes[@]}"
	step "drain $drained"
	order drain "$drained" --no-wait
}

fault_copies()
{
	local n how
	undo_placing
	((count > 2)) || return 0
	pick changed "${filesystems[@]}"
	pick n "${nodes[@]}"
	how=$(ask_any "'remove' if '$n' in [f for f in s['filesystems'] if f['name'] == '$changed'][0]['members'] else 'add'")
	step "$how the copy of $changed on $n"
	order fs copies "$how" "$changed" "$n" --no-wait
}

fault_mount()
{
	local n
	pick_owner n
	step "kill the mount's daemon on $n"
	on "$n" sh -c 'pkill -KILL -x mount.fuse.cfs && for pause; do sleep "$pause"; pkill -KILL -x mount.fuse.cfs || true; done' \
		sh "0.0$((RANDOM % 10))" "0.$((RANDOM % 10))"
}

# The daemon stands still first, so that it sends nothing more and the program hears of no error.
fault_client()
{
	local n p
	pick_owner n
	step "$n dies, with its mount and its program"
	may_lose "$n"
	on "$n" pkill -STOP -x mount.fuse.cfs
	for p in $(programs_on "$n"); do disown "${workers[$p]}"; done
	on "$n" pkill -KILL -f "^python3 $diary work"
	lab kill "$n"
	eventually 30 "the program on $n ends" on "$n" sh -c '! pgrep -x python3 >/dev/null'
	((RANDOM % 2)) || needed_by_another "$n"
	lab start "$n"
	for p in $(programs_on "$n"); do
		if [[ $ack == node ]]; then start_worker "$p" --died; else start_worker "$p"; fi
	done
}

fault_fence()
{
	local n how
	pick_owner n
	pick how cut freeze STOP
	step "$n is away ($how) until another has taken what it owns"
	may_lose "$n"
	if [[ $how == STOP ]]; then on "$n" pkill -STOP -x mount.fuse.cfs; else lab "$how" "$n"; fi
	needed_by_another "$n"
	case $how in
	cut) lab heal "$n" ;;
	freeze) lab thaw "$n" ;;
	STOP) on "$n" pkill -CONT -x mount.fuse.cfs ;;
	esac
}

# One copy loses what was not synced; the others have it.
fault_power()
{
	local n
	all_in_sync
	pick n "${nodes[@]}"
	step "$n loses power"
	may_lose "$n"	# It stands still while the lab works on its disk.
	lab lose-power "$n" --seed "$RANDOM"
	pause 4
	lab start "$n"
}

fault_power_of_all()
{
	local n
	step "all lose power, with the programs"
	for n in "${programs[@]}"; do signal_worker "$n" KILL; done
	rm -f "$out"/meet/*
	lab lose-power "${nodes[@]}" --seed "$RANDOM"
	for n in "${nodes[@]}"; do lab kill "$n"; done
	for n in "${nodes[@]}"; do lab start "$n" & done
	wait_jobs
	on node1 rm -f /cluster/counter
	for n in "${programs[@]}"; do start_worker "$n" --lost; done
}

# It makes way for the others, where there are enough of them: with fewer copies all is as full as the fullest.
fault_full()
{
	local n
	all_in_sync
	pick n "${nodes[@]}"
	step "the disk of $n is full"
	# It fails, and keeps what there was.
	on "$n" sh -c '! fallocate -l 10G /var/lib/cfs/ballast 2>/dev/null'
	pause 8
	on "$n" rm -f /var/lib/cfs/ballast
	lab start "$n"	# as systemd does with a cfsd that cannot open its copy again
}

# Not a fault: it goes on while the next ones strike.
fault_scrub()
{
	local rate
	pick rate 1M 100M
	step "a scrub starts, at $rate"
	order scrub --no-wait --rate "$rate"
}

scrub_all() { all_in_sync; eventually 120 "a scrub reads all replicas" scrub_is_clean node1; }

# A good replica of each block must stay within reach. So the bits flip on one node, at most one other node dies, and a scrub
# repairs the rest before the next fault. The first scrub confirms the checksums after a loss of power.
fault_flip()
{
	local n other fs bits bit_seed=$RANDOM
	((copies > 1)) || return 0
	scrub_all
	pick n "${nodes[@]}"
	bits=$(on "$n" sh -c 'python3 "$1" flip "$2" 20 /var/lib/cfs/fs/*/data' sh "$CFS_SRCDIR/tests/lib/flip_data.py" "$bit_seed" | wc -l)
	flipped=$((flipped + bits))
	step "$bits bits flip in the file data on $n"
	pick fs "${filesystems[@]}"
	pick_other other "$n"
	case $((RANDOM % 3)) in
	0) step "$n shall serve $fs"; on "$other" timeout -s KILL 5 cfs fs move "$fs" "$n" >/dev/null 2>&1 || true; pause 3 ;;
	1) ((copies < 3)) || { step "kill $other"; kill_nodes "$other"; } ;;
	2) pause 3 ;;
	esac
	scrub_all
}

# ---- what holds at the end -----------------------------------------------------------------------

check_counter()
{
	local value least most
	value=$((10#$(on node1 cat /cluster/counter || echo 0)))
	least=$(sed -s 's/[?+]*!//g' "$out"/meet/*.count | tr -dc + | wc -c)
	most=$(cat "$out"/meet/*.count | tr -dc '?' | wc -c)
	step "the counter under a lock: $value, $least were acknowledged, $most begun"
	((least <= value && value <= most)) || fail "the counter is wrong"
}

check_diaries()
{
	local n other
	for n in "${programs[@]}"; do
		pick_other other "${n%[a-z]}"
		on "$other" "$diary" verify "/cluster/$n" "$out/$n.diary" || fail "the files of $n, read on $other"
	done
}

# Each program's directory gets a file that never changes, so its objects meet all faults.
write_cold_files()
{
	local n
	head -c "$COLD_BYTES" /dev/urandom >"$out/cold"
	for n in "${programs[@]}"; do
		on node1 mkdir -p "/cluster/$n"
		on node1 dd if="$out/cold" of="/cluster/$n/cold" bs=1M conv=fsync status=none
	done
}

has_objects() { (($(spread_bytes node1 "$1") >= COLD_BYTES - (1 << 20))); }	# FILESYSTEM
check_objects()
{
	local n
	for n in "${filesystems[@]}"; do
		eventually 60 "$n has objects" has_objects "$n"
		step "$n has $(spread_bytes node1 "$n") bytes in objects"
	done
	for n in "${programs[@]}"; do must_read_as "${n%[a-z]}" "/cluster/$n/cold" "$out/cold"; done
}

main()
{
	local end all n fault level=()
	mapfile -t all < <(declare -F | sed -n 's/^declare -f fault_//p')
	[[ ${#faults[@]} -gt 0 ]] || faults=("${all[@]}")
	step "seed $seed, $count nodes, $trees filesystems, $minutes minutes"
	# Half of the seeds encrypt on threads, whatever the number of processors.
	export CFS_LAB_CFSD_OPTION=--tls-threads=$((seed & 2))
	# An even seed runs at the oldest level, and so without the intent log.
	((seed % 2)) || [[ -n $spreads ]] || level=(--level 7)
	lab up "$count" --disk "${disks[0]:-ext4}:512m" "${level[@]}"
	eventually 60 "all copies are in sync" in_sync
	for n in "${programs[@]:1:trees - 1}"; do
		filesystems+=("fs${n#node}")
		on node1 cfs fs create "${filesystems[-1]}" --at "/cluster/$n"
	done
	eventually 60 "all copies are in sync" in_sync
	for n in "${filesystems[@]}"; do on node1 cfs fs set "$n" "ack=$ack" >/dev/null; done
	if [[ -n $spreads ]]; then
		write_cold_files
		for n in "${filesystems[@]}"; do start_spreading node1 "$n"; done
		check_objects
	fi
	for n in "${programs[@]}"; do on "${n%[a-z]}" mkdir -p "/cluster/$n"; start_worker "$n"; done
	for n in "${nodes[@]}"; do
		eventually 60 "the program on $n has begun" test -e "$out/meet/$n.1"
		[[ $ack == copies ]] || owns_soon "$n" 250 || fail "the program on $n owns nothing"
	done
	end=$((SECONDS + $(awk -v m="$minutes" 'BEGIN { print int(m * 60) }')))
	while ((SECONDS < end)); do
		pause 3
		workers_are_well
		pick fault "${faults[@]}"
		"fault_$fault"
		met[$fault]=$((${met[$fault]:-0} + 1))
		all_are_back
		all_go_on
		((RANDOM % 2)) || spread
	done
	all_in_sync
	for n in "${programs[@]}"; do signal_worker "$n" TERM || { cat "$out"/*.err >&2; fail "the program on $n"; }; done
	time_bound "longest call, in ms" "$(awk '$8 > most { most = $8 } END { print most + 0 }' "$out"/*.out)" 60000
	check_counter
	check_diaries
	[[ -z $spreads ]] || check_objects
	scrub_all
	[[ $ack == node ]] || must_be "the share of what was owned" "$(owned_share)" 0
}

main
