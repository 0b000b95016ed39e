#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The file server dies, or is cut off, while two nodes write.  No call fails, no record is lost or
# doubled, the stall stays under two seconds, and the node that comes back is in sync again.
# CFS_ROUNDS (4) rounds; each second one cuts the network instead of killing.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/spreading.sh"
requires_lab
trap lab_cleanup EXIT
rounds=${CFS_ROUNDS:-$(short_or_full 1 4)}
recorder=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/lib/recorder
out=$(mktemp -d)

field() { sed -n "s/.*\"$1\": \([0-9.]*\).*/\1/p" "$2"; }
large() { on "$1" python3 "$CFS_SRCDIR/tests/lib/large_files.py" "$2" "/cluster/large.$3" 32 "${@:4}" >/dev/null; } # NODE read|write ROUND [SECONDS]

lab up 3
! is_spread_run || large node1 write 0
longest=0
for ((i = 1; i <= rounds; i++)); do
	server=$(says node1 'f["server"]')
	mapfile -t clients < <(printf 'node%d\n' 1 2 3 | grep -vx "$server")
	eventually 60 "all nodes are in sync" copies_in_sync "${clients[0]}" 3
	spread_if_asked "${clients[0]}" root
	how='kill'
	((i % 2)) || how='cut'
	step "round $i: $how $server, which serves"
	pids=()
	for c in "${clients[@]}"; do
		on "$c" "$recorder" --until "/run/stop.$i" "/cluster/$c.$i" >"$out/$c" 2>"$out/$c.err" &
		pids+=($!)
	done
	for c in "${clients[@]}"; do eventually 10 "$c writes" on "$c" test -s "/cluster/$c.$i"; done
	if is_spread_run; then
		large "${clients[0]}" write "$i" 3 &
		pids+=($!)
		large "${clients[1]}" read $((i - 1)) 3 &
		pids+=($!)
	fi
	sleep 0.5
	lab "$how" "$server"
	sleep 3
	for c in "${clients[@]}"; do on "$c" touch "/run/stop.$i"; done
	for pid in "${pids[@]}"; do
		wait "$pid" || { cat "$out"/*.err; fail "a program saw an error"; }
	done
	for c in "${clients[@]}"; do
		n=$(field records "$out/$c")
		stall=$(field longest_stall_ms "$out/$c")
		step "   $c: $n records, longest stall $stall ms"
		longest=$(awk -v a="$longest" -v b="$stall" 'BEGIN { print (a > b ? a : b) }')
		# Read back on the other client: it is the cluster's answer, not a cache's.
		other=$(printf '%s\n' "${clients[@]}" | grep -vx "$c")
		on "$other" "$recorder" --verify "/cluster/$c.$i" "$n" || fail "records of $c"
	done
	if [[ $how == kill ]]; then lab start "$server"; else lab heal "$server"; fi
	eventually 90 "$server is in sync again" copies_in_sync "${clients[0]}" 3
	for c in "${clients[@]}"; do
		on "$server" "$recorder" --verify "/cluster/$c.$i" "$(field records "$out/$c")" || fail "records of $c, read on $server"
	done
	! is_spread_run || large "$server" read "$i"
done
rm -rf "$out"
step "longest stall of all: $longest ms"
time_bound "longest stall of a failover, in ms" "$longest" 2000
