#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# One random bit flips in a LevelDB table, log or manifest of a server or a standby. The damaged node is asked to serve, a
# listing and reads follow, and another node copies the filesystem anew, in either order. One copy is always good, so no
# result may be wrong, missing or an error.
#
# Then bits flip in file data, at rest or being written, while two programs write and read. No read may return a flipped
# bit, and a read or a scrub must repair each.
#
#   flips.sh [--flips N] [--data-flips N] [--load] [--seed S]
#
# By default 4 flips in metadata and 12 in data, with seed 7. With --load the programs run during the flips in metadata, too.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"

# The fourth flip of this seed hits the committed position in the last record of a server's log.
flips=4 data_flips=12 seed=7 load=
while [[ $# -gt 0 ]]; do
	case $1 in
	--flips) flips=${2:-} ;;
	--data-flips) data_flips=${2:-} ;;
	--load) load=1; shift; continue ;;
	--seed) seed=${2:-} ;;
	*) echo "flips.sh: $1 is unknown" >&2; exit 2 ;;
	esac
	[[ ${2:-} =~ ^[0-9]+$ ]] || { echo "flips.sh: $1 needs a number" >&2; exit 2; }
	shift 2
done

requires_lab
requires_program python3
trap lab_cleanup EXIT

copy=/var/lib/cfs/fs/1
helper() { on "$1" python3 "$CFS_SRCDIR/tests/lib/flips.py" "${@:2}"; }
count_in_log() { lab log "$1" | grep -cE "$2" || true; }	# NODE PATTERN
has_logged() { (($(count_in_log "$1" "$2") > $3)); }		# NODE PATTERN COUNT-BEFORE
has_three() { [[ $(on "$good" cfs fs list) =~ node.,node.,node. ]]; }
in_sync() { eventually 60 "three copies are in sync" has_three; }
damage_lines() { count_in_log "$1" ' error (meta|store): '; }

# A node that finds damage at once never becomes the server. Then no wish of it shall be left.
try_to_serve() # NODE
{
	on "$good" cfs fs move root "$1" >/dev/null 2>&1 || on "$good" cfs fs move root --cancel >/dev/null
}

serve() # NODE
{
	in_sync
	on "$good" cfs fs move root "$1" >/dev/null
}

# The configuration has a node in sync for a while after its death, so only its log tells that it is back.
restart() # NODE COMMAND...: runs COMMAND while its cfsd is down
{
	local node=$1 back='root: (standby|serving) at epoch' before
	lab kill "$node" cfsd
	before=$(count_in_log "$node" "$back")
	"${@:2}"
	lab start "$node"
	eventually 60 "$node is back" has_logged "$node" "$back" "$before"
	in_sync
}

flip()
{
	local where
	where=$(helper "$victim" flip $copy/meta "$kind" "$bit_seed")
	step "flip $round: $kind of $victim, a $role: $where"
}

# Mounts drop their caches when another node begins to serve.
look() { helper "$good" check /cluster/tree "$round" || fail "flip $round with seed $seed: $1"; }

resync()
{
	local before
	before=$(count_in_log "$fresh" 'complete at')
	restart "$fresh" on "$fresh" rm -r $copy
	eventually 60 "$fresh has a new copy" has_logged "$fresh" 'complete at' "$before"
	in_sync
}

# ---- file data ----

data_helper() { on "$1" python3 "$CFS_SRCDIR/tests/lib/flip_data.py" "${@:2}"; }
scrub() { eventually 60 "a scrub reads all replicas" scrub_is_clean "$good"; }
byte_at() { on "$1" od -An -tu1 -j "$3" -N 1 "$2" | tr -d ' '; }	# NODE FILE OFFSET
read_uncached() { on "$1" sh -c 'dd if="$1" iflag=nocache count=0 status=none && md5sum <"$1"' sh "$2"; }

start_load()
{
	local node
	for node in node1 node2; do
		ON_LIMIT=86400 data_helper "$node" load "$seed$node" "/cluster/busy-$node" /tmp/stop >/dev/null </dev/null &
		loads+=($!)
		eventually 30 "the program on $node has begun" on "$node" test -e "/cluster/busy-$node"
	done
}

stop_load()
{
	local node pid
	for node in node1 node2; do on "$node" touch /tmp/stop; done
	for pid in "${loads[@]}"; do wait "$pid" || fail "a program got an error or wrong bytes, with seed $seed"; done
}

# A mount reads from its own node's replica if it can.
read_on_victim() # PATH
{
	local sum
	sum=$(read_uncached "$victim" "$1") || fail "data flip $round with seed $seed: the read failed"
	[[ $1 == *busy* ]] || must_be "the checksum of $1" "$sum" "$resting_sum"
}

# A busy block may be overwritten at any time, so those files are compared when the programs have stopped.
flip_data()
{
	local role=${roles[RANDOM % 2]} cure=${cures[RANDOM % 2]} path=${targets[RANDOM % ${#targets[@]}]} bit_seed=$RANDOM
	local n=$((RANDOM % 3)) where file at old
	victim=node$((n + 1)) good=node$(((n + 1) % 3 + 1))
	if [[ $role == server ]]; then serve "$victim"; else serve "$good"; fi
	where=$(data_helper "$victim" flip "$bit_seed" 1 "$(backing_file "$good" "$path")")
	read -r file at old <<<"$where"
	[[ -n $old ]] || fail "no bit of $path was flipped"
	step "data flip $round: byte $at of $path on $victim, a $role; then a $cure"
	if [[ $cure == read ]]; then
		[[ $role == server ]] || { read_on_victim "$path"; serve "$victim"; }
		read_on_victim "$path"
	else
		scrub
	fi
	[[ $path == *busy* ]] || must_be "the byte after the $cure" "$(byte_at "$victim" "$file" "$at")" "$old"
	tally["$role, $cure"]=$((${tally["$role, $cure"]:-0} + 1))
	kill -0 "${loads[@]}" || fail "data flip $round with seed $seed: a program got an error or wrong bytes"
}

replicas_are_equal()
{
	local node path file
	for path in "${targets[@]}"; do
		file=$(backing_file node1 "$path")
		must_be "the number of different replicas of $path" \
			"$(for node in node1 node2 node3; do on "$node" md5sum "$file"; done | sort -u | wc -l)" 1
	done
}

step "seed $seed"
RANDOM=$seed
lab up 3
good=node1 round=0 noticed=0
in_sync
on node1 mkdir /cluster/tree
helper node1 write /cluster/tree 0
loads=()
[[ -z $load ]] || start_load

kinds=(table table table table log log log manifest) roles=(server standby)
for ((round = 1; round <= flips; round++)); do
	n=$((RANDOM % 3)) kind=${kinds[RANDOM % ${#kinds[@]}]} role=${roles[RANDOM % 2]} bit_seed=$RANDOM resync_first=$((RANDOM % 2))
	victim=node$((n + 1)) fresh=node$(((n + 1) % 3 + 1)) good=node$(((n + 2) % 3 + 1))
	# A new copy has all its keys in its log, and a restart makes a table of that.
	[[ $kind != table ]] || on "$victim" sh -c "ls $copy/meta/*.ldb" >/dev/null 2>&1 || restart "$victim" true
	if [[ $role == server ]]; then serve "$victim"; else serve "$good"; fi
	helper "$fresh" write /cluster/tree "$round"
	on "$fresh" cfs sync

	before=$(damage_lines "$victim")
	restart "$victim" flip
	try_to_serve "$victim"
	((resync_first)) || { look "the damaged copy was to serve"; in_sync; }
	resync
	serve "$fresh"
	look "the new copy serves"
	scrub
	(($(damage_lines "$victim") == before)) || noticed=$((noticed + 1))
done
echo "$flips flips, no wrong or missing result; $noticed were noticed and logged, the others hit bytes that no result needs"

[[ -n $load ]] || start_load
on node3 sh -c 'head -c 3000000 /dev/urandom >/cluster/resting && cfs sync'
resting_sum=$(read_uncached node3 /cluster/resting)
cures=(read scrub) targets=(/cluster/resting /cluster/resting /cluster/busy-node1 /cluster/busy-node2)
declare -A tally=()
repairs() { says node1 'sum(r["blocks_repaired"] for r in f["replicas"])'; }
before=$(repairs)
for ((round = 1; round <= data_flips; round++)); do flip_data; done
stop_load
# A flip that a read or a scrub has missed would be repaired only now.
must_be "the last scrub" "$(scrub_says node1 'status, r["blocks_repaired"]')" "0 0"
replicas_are_equal
for kind in "${!tally[@]}"; do echo "$kind: ${tally[$kind]}"; done | sort
echo "$data_flips flips in data, none served; $(($(repairs) - before)) blocks were repaired"
