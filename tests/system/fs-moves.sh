#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The server of a filesystem changes 10 times (CFS_MOVES) while 8 programs write and 8 read, on all nodes. No call fails; nothing
# is lost, done twice, or seen as it was before; a lock that is held stays held, a file that is open stays open. How long the
# longest call of each move took is printed. The goal is a median below 100 ms and none above 250 ms, on a machine that does
# nothing else; the bounds are ten times that.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
traffic=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/lib/traffic
[[ -x $traffic ]] || skip "needs tests/lib/traffic (make)"
trap lab_cleanup EXIT
moves=${CFS_MOVES:-$(short_or_full 3 10)}
out=$(mktemp -d -p /var/tmp)	# every node sees it
install "$traffic" "$out/traffic"
export ON_LIMIT=$((moves * 30 + 600))

start() # NODE NAME MODE WORDS...
{
	on "$1" "$out/traffic" "${@:3}" >"$out/$2" 2>&1 &
	jobs+=($!)
}

complaints() { grep -h -a -v -e '^[0-9]' -e ^END -e ^held "$out"/{hold,thief,writer*,reader*}; }

lab up 3
eventually 60 "all copies are in sync" copies_in_sync node1 3
on node1 mkdir /cluster/t
jobs=()
step "8 writers, 8 readers, a lock that somebody wants"
start node2 hold hold /cluster/t/held "$out/stop"
for i in {0..7}; do start "node$((i % 3 + 1))" "writer$i" write /cluster/t "$i" "$out/stop" "$out/memory"; done
for i in {0..7}; do eventually 20 "writer $i has begun" on node3 test -e "/cluster/t/said.$i"; done
eventually 20 "the lock is held" grep -q held "$out/hold"
for i in {0..7}; do start "node$(((i + 1) % 3 + 1))" "reader$i" read /cluster/t "$i" "$out/stop-reading" "$out/memory"; done
start node3 thief steal /cluster/t/held "$out/stop-reading"

step "$moves moves"
# shellcheck disable=SC2016
on node1 bash -c 'now() { cut -d" " -f1 /proc/uptime; }
	for ((i = 0; i < $1; i++)); do
		node=node$(((i + 1) % 3 + 1)) from=$(now)
		cfs fs move root $node >/tmp/said 2>&1 || { cat /tmp/said; exit 1; }
		echo "$from $(now) $(tail -n 1 /tmp/said)"
		sleep 0.3
	done' bash "$moves" >"$out/moves" || fail "$(cat "$out/moves")"
must_be "moves" "$(grep -c "is served by" "$out/moves")" "$moves"

# Readers and the thief before those whom they watch.
touch "$out/stop-reading"
for job in "${jobs[@]:9}"; do wait "$job" || fail "$(complaints)"; done
touch "$out/stop"
for job in "${jobs[@]:0:9}"; do wait "$job" || fail "$(complaints)"; done
must_be "programs that came to their end" "$(cat "$out"/{hold,thief,writer*,reader*} | grep -c ^END)" 18
python3 - "$out" <<-'END'
	import glob, statistics, struct, sys
	out = sys.argv[1]
	calls, total = [], 0
	for name in glob.glob(out + "/writer*") + glob.glob(out + "/reader*"):
	    for line in open(name):
	        word = line.split(None, 2)
	        if word[0] == "END":
	            total += int(word[1])
	        elif word[0][0].isdigit():
	            calls.append((float(word[0]), float(word[1]), word[2].strip()))
	def longest_in(begin, end):
	    during = [c for c in calls if c[0] < end and c[0] + c[1] > begin]
	    return max(during, key=lambda c: c[1], default=(0, 0, "none was long"))
	moves = [[1e3 * float(x) for x in line.split()[:2]] for line in open(out + "/moves")]
	longest = [longest_in(begin - 10, end + 60) for begin, end in moves]
	between = [longest_in(a[1] + 100, b[0] - 20)[1] for a, b in zip(moves, moves[1:])]
	times = sorted(c[1] for c in longest)
	print(f"{total} calls; the longest during each move, in ms:")
	step = 25
	for low in range(0, int(times[-1]) + 1, step):
	    n = sum(low <= t < low + step for t in times)
	    print(f"  {low:4} - {low + step:4}  {n:3}  {'#' * n}")
	median = statistics.median(times)
	print(f"median {median:.0f}, worst {times[-1]:.0f} ({max(longest, key=lambda c: c[1])[2]})")
	print(f"between the moves: median {statistics.median(between):.0f}, worst {max(between):.0f}")
	counted = sum(struct.unpack("64q64q", open(out + "/memory", "rb").read())[64:])
	open(out + "/counted", "w").write(str(counted))
	open(out + "/times", "w").write(f"{median:.0f} {times[-1]:.0f}\n")
	END
read -r median worst <"$out/times"
time_bound "median of the longest call in each move, in ms" "$median" 1000
time_bound "longest call in any move, in ms" "$worst" 2500
must_be "the number that all have added to" "$(on node2 od -An -td8 -N8 /cluster/t/total.0 | tr -d ' ')" "$(cat "$out/counted")"
rm -rf "$out"
