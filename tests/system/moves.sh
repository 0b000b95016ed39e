#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Programs of 15 kinds, started by a shell on node1, move among three nodes at random while they work, and daemons die, links are cut and
# disks are full.
#
#   moves.sh [--moves N] [--fault-every N] [--seed S] [--kind KIND]...
#
# By default there are 20 moves, of all kinds that are installed, and a fault strikes every 10th.
#
# Each writes a line for each piece of work, and checks its own results.  In the end there is one of each, no line is missing or there twice, and the
# shell is told the exit status that each of them chose.  Six kinds are servers (tests/lib/moves-servers.sh): no client of theirs may see an
# error, and there is one copy of each after every move.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/moves-servers.sh"

moves=${CFS_MOVES:-20} fault_every=10 seed=$RANDOM kinds=()
while [[ $# -gt 0 ]]; do
	case $1 in
	--moves) moves=$2 ;;
	--fault-every) fault_every=$2 ;;
	--seed) seed=$2 ;;
	--kind) kinds+=("$2") ;;
	*) echo "moves.sh: $1 is unknown" >&2; exit 2 ;;
	esac
	shift 2
done

requires_lab
# lab_cleanup does not come back, and asks how the test ended.
trap 'tell_ends || lab_cleanup; lab_cleanup' EXIT
RANDOM=$seed
nodes=(node1 node2 node3)
all_kinds=(shell pipeline make git xz python node java memory {redis,nginx,postgres}{,-ip})
servers=()
declare -A at=() moved=() refused=() remarks=() met=() cluster_pid=() needs=(
	[shell]=sh [pipeline]=awk [make]=gcc [git]=git [xz]=xz [python]=python3 [node]=node [java]=javac [memory]=python3
	[redis]=redis-server [nginx]=nginx [postgres]=initdb)
pick() { printf -v "$1" '%s' "${@:RANDOM % ($# - 1) + 2:1}"; }	# VARIABLE CHOICE...

# ---- the programs: NAME.sh is run in /cluster/m/NAME, until there is a file ../stop, and ends with its status ----

write_programs()
{
	on node1 bash -c 'mkdir /cluster/m; cd /cluster/m; for k; do mkdir "$k"; done' - "${kinds[@]}"
	program shell <<-'END'
		i=0
		until [ -e ../stop ]; do i=$((i + 1)); [ "$(echo $i | sed 's/$/ is it/')" = "$i is it" ] || exit 1; echo $i; sleep 0.02; done
		exit 41
	END
	# The member that moves is in the middle.
	program pipeline <<-'END'
		(i=0; until [ -e ../stop ]; do i=$((i + 1)); echo $i; sleep 0.005; done) | (sh -c 'echo $PPID >../pipeline.pid'; stdbuf -oL tr 0-9 a-j | cat) |
			stdbuf -oL tr a-j 0-9
		exit 42
	END
	program make <<-'END'
		for j in 1 2 3 4 5 6; do echo "int f$j(int a) { return a + $j; }" >$j.c; done
		echo 'int f5(int); int main(void) { return f5(1) - 6; }' >main.c
		printf '%s\n' 'prog: $(patsubst %.c,%.o,$(wildcard *.c))' '	gcc -o $@ $^' '%.o: %.c' '	gcc -O2 -c -o $@ $<' >Makefile
		i=0
		until [ -e ../stop ]; do i=$((i + 1)); rm -f *.o prog; make -s -j4 && ./prog || exit 1; echo $i; done
		exit 43
	END
	program git <<-'END'
		export HOME=$PWD
		git init -q . && git config user.name a && git config user.email a@b && git config gc.auto 20 && git config gc.autoDetach false || exit 1
		i=0
		until [ -e ../stop ]; do i=$((i + 1)); echo $i >>file; git add file && git commit -qm $i || exit 1; echo $i; done
		git fsck --strict >&2 && [ $(git rev-list --count HEAD) = $i ] && exit 44
	END
	program xz <<-'END'
		seq 300000 >data
		i=0
		until [ -e ../stop ]; do i=$((i + 1)); xz -2 -c data >data.xz && xz -dc data.xz | cmp - data || exit 1; echo $i; done
		exit 45
	END
	program python <<-'END'
		exec python3 -c '
		import hashlib, os, sys, threading, time
		memory = bytearray(os.urandom(4 << 20)); first = hashlib.sha256(memory).digest()
		def check():
		    while True:
		        assert hashlib.sha256(memory).digest() == first; time.sleep(0.01)
		threading.Thread(target=check, daemon=True).start()
		i = 0
		while not os.path.exists("../stop"):
		    i += 1; print(i, flush=True); time.sleep(0.01)
		os._exit(46)'
	END
	program node <<-'END'
		exec node -e '
		const fs = require("fs"), kept = []; let i = 0;
		setInterval(() => {
			if (fs.existsSync("../stop")) process.exit(kept.every((v, k) => v.n === k + 1) ? 47 : 1);
			kept.push({ n: ++i }); fs.writeSync(1, i + "\n");
		}, 10);'
	END
	program java <<-'END'
		cat >Main.java <<J
		public class Main {
			public static void main(String[] args) throws Exception {
				java.util.List<Integer> kept = new java.util.ArrayList<>();
				for (int i = 1; !new java.io.File("../stop").exists(); i++) {
					kept.add(i); System.out.println(i); Thread.sleep(10);
				}
				for (int i = 0; i < kept.size(); i++) if (kept.get(i) != i + 1) System.exit(1);
				System.exit(48);
			}
		}
		J
		javac Main.java && exec java -Xmx64m Main
	END
	# It writes to its 64 MB while they are pre-copied. A write that a move has lost shows at the next visit to that page.
	program memory <<-'END'
		exec python3 -c '
		import mmap, os, sys, time
		pages, visit, i = 16384, 0, 0
		words = memoryview(mmap.mmap(-1, pages * 4096, mmap.MAP_PRIVATE)).cast("q")
		def visit_pages(count):
		    global visit
		    for visit in range(visit + 1, visit + 1 + count):
		        at = visit * 4099 % pages * 512
		        assert words[at] == max(visit - pages, 0), (visit, words[at])
		        words[at] = visit
		visit_pages(pages)
		while not os.path.exists("../stop"):
		    visit_pages(64); i += 1; print(i, flush=True); time.sleep(0.02)
		visit_pages(pages)
		sys.exit(49)'
	END
	((${#servers[@]} == 0)) || write_servers "${servers[@]}"
}
program() { on node1 test ! -d "/cluster/m/$1" || on node1 tee "/cluster/m/$1.sh" >/dev/null; }	# NAME, on stdin

# The shell that has them as its jobs, and is told how they end.
start_programs()
{
	on node1 tee /cluster/m/home >/dev/null <<-'END'
		exec </dev/null
		for k; do
			(cd /cluster/m/$k; echo $BASHPID >../$k.pid; exec sh ../$k.sh >../$k.log 2>../$k.err) & jobs[$!]=$k
		done
		for p in "${!jobs[@]}"; do wait $p; echo "${jobs[$p]} $?"; done >/cluster/m/ended
	END
	on node1 setsid -f bash /cluster/m/home "${kinds[@]}" >/dev/null 2>&1 </dev/null
}

# When something went wrong: what the shell was told, what they said last, and what they wait for.
tell_ends()
{
	local status=$? n
	[[ $status == 0 ]] || for n in "${nodes[@]}"; do on "$n" ps -eHo pid,stat,etimes,time,wchan:24,args --width 160 || true; done
	# shellcheck disable=SC2016
	[[ $status == 0 ]] || on node2 sh -c 'cd /cluster/m && cat ended; for f in *.err */hs_err* */out; do ! test -s "$f" || tail -vn 15 "$f"; done' || true
	return "$status"
}

lines() { on node2 sh -c 'wc -l </cluster/m/'"$1.log" 2>/dev/null || echo 0; }
has_more() { (($(lines "$1") > $2)) || { no_client_has_failed; false; }; }

work() # KIND...
{
	local k log
	local -A before=()
	for k; do
		if is_server "$k"; then
			eventually 60 "there is one copy of $k" has_one_copy "$k"
			for log in "${client_nodes[@]/#/$k.}"; do before[$log]=$(lines "$log"); done
		else
			before[$k]=$(lines "$k")
		fi
	done
	for log in "${!before[@]}"; do
		eventually 60 "$log goes on after line ${before[$log]}" has_more "$log" "${before[$log]}"
	done
}

find_pid() # KIND
{
	if [[ $1 == *-ip ]]; then pid_of_address "$1"; else echo $(((1 << 22) + $(on node1 cat "/cluster/m/$1.pid"))); fi
}

# ---- what happens to them -----------------------------------------------------------------------

# Why not is only asked for afterwards: what was in the way may be gone.
move() # KIND NODE
{
	local said from
	pick from "${nodes[@]}"
	if said=$(on "$from" cfs migrate "${cluster_pid[$1]}" "$2" 2>&1); then
		[[ -z $said ]] || remarks[$said]=$((${remarks[$said]:-0} + 1))
		moved[$1]=$((${moved[$1]:-0} + 1))
		return 0
	fi
	refused[$said]=$((${refused[$said]:-0} + 1))
	return 1
}

all_logs() { local n; for n in "${nodes[@]}"; do lab log "$n"; done; }
# A line for each move of KIND: the pause in ms, and the size of CRIU's images in MB.
logged_moves() { all_logs | sed -n "s/.*moved pid ${cluster_pid[$1]} to .*: frozen \([0-9]*\) ms, \([0-9]*\) MB.*/\1 \2/p"; }	# KIND

fault_daemon() { local n; pick n "${nodes[@]}"; on "$n" pkill -KILL -x cfs-migrated || true; }
fault_server() { local n; pick n "${nodes[@]}"; lab kill "$n" cfsd cfs-migrated; sleep "$((RANDOM % 3))"; lab start "$n"; }
fault_link() { lab cut "$1" "$2"; sleep "$((RANDOM % 4))"; lab heal "$1" "$2"; }
fault_cut() { local a=$((RANDOM % 3)); fault_link "${nodes[a]}" "${nodes[(a + 1) % 3]}"; }
# Neither the record of a move nor its images find room.
fault_full()
{
	local n
	pick n "${nodes[@]}"
	on "$n" sh -c 'mount -t tmpfs -o size=4k none /var/lib/cfs/migrate/moves; head -c 4096 /dev/zero >/var/lib/cfs/migrate/moves/ballast; sleep 2
		umount /var/lib/cfs/migrate/moves' 2>/dev/null || true
}

# Each fault strikes while a move is on its way.
disturb() { sleep "0.$((RANDOM % 6))"; "fault_$1" >/dev/null; }

move_about()
{
	local i kind node tries deadline fault disturber
	for ((i = 1; i <= moves; i++)); do
		pick kind "${kinds[@]}"
		kind=${kinds[i - 1]:-$kind}	# A short run moves each kind too.
		at[$kind]=$(((${at[$kind]:-0} + 1 + RANDOM % 2) % 3))
		node=${nodes[at[$kind]]}
		disturber=
		if ((i % fault_every == 0)); then
			pick fault daemon server cut full
			met[$fault]=$((${met[$fault]:-0} + 1))
			step "move $i, of $kind to $node, meets the fault: $fault"
			disturb "$fault" &
			disturber=$!
		fi
		deadline=$((SECONDS + 180))
		for ((tries = 1; ; tries++)); do
			! move "$kind" "$node" || break
			((tries < 60 || SECONDS < deadline)) || fail "move $i, of $kind to $node: $(printf '%s\n' "${!refused[@]}" | tail -n 3)"
			sleep 0.2
		done
		time_bound "tries of a move" "$tries" 60
		if [[ -n $disturber ]]; then
			wait "$disturber"
			work "${kinds[@]}"
		elif is_server "$kind"; then
			work "$kind"
		fi
		((i % 100 != 0)) || step "$i moves"
	done
}

# Pre-copy keeps the 64 MB of the kind `memory` out of CRIU's images. A move may do without it, but must say why.
count_precopied() { logged_moves memory | awk '$2 < 32' | wc -l; }
check_precopy()
{
	local tries unexplained
	for ((tries = 0; $(count_precopied) == 0; tries++)); do
		((tries < 20)) || fail "no move of memory has used pre-copy: ${!remarks[*]}"
		at[memory]=$(((${at[memory]:-0} + 1) % 3))
		move memory "${nodes[at[memory]]}" || sleep 1
	done
	unexplained=$(($(logged_moves memory | wc -l) - $(count_precopied) -
		$(all_logs | awk "/pid ${cluster_pid[memory]} is stopped while memory is copied/" | wc -l)))
	((unexplained <= 0)) || fail "$unexplained moves of memory did without pre-copy, and did not say why"
	step "memory: $(count_precopied) of $(logged_moves memory | wc -l) moves used pre-copy"
}

check_ends()
{
	local k
	on node3 touch /cluster/m/stop
	for k in "${servers[@]}"; do stop_server "$k"; done
	eventually 120 "all have ended" on node1 test -s /cluster/m/ended
	eventually 60 "all have ended" all_ended
	for k in "${kinds[@]}"; do
		! is_server "$k" || continue
		on node2 sh -c 'cat "$1"; wc -l <"$1" | xargs seq | cmp - "$1"' - "/cluster/m/$k.log" >/dev/null || fail "$k: a line is missing, or there twice"
		step "$k: ${moved[$k]:-0} moves, $(lines "$k") lines"
	done
	must_be "how they ended" "$(on node2 sort /cluster/m/ended)" "$(statuses | sort)"
}
all_ended() { (($(on node1 cat /cluster/m/ended | wc -l) == ${#kinds[@]})); }
statuses()
{
	local k n=41
	for k in "${all_kinds[@]}"; do
		! is_server "$k" || n=0
		[[ " ${kinds[*]} " != *" $k "* ]] || echo "$k $n"
		n=$((n + 1))
	done
}

main()
{
	local k needed
	[[ ${#kinds[@]} -gt 0 ]] || kinds=("${all_kinds[@]}")
	for k in "${!kinds[@]}"; do
		[[ " ${all_kinds[*]} " == *" ${kinds[k]} "* ]] || fail "there is no kind ${kinds[k]}: use some of ${all_kinds[*]}"
		needed=${needs[${kinds[k]%-ip}]}
		path_of "$needed" >/dev/null || { skip_scene "${kinds[k]}" "needs $needed (./install-deps --programs)"; unset "kinds[k]"; }
	done
	kinds=("${kinds[@]}")
	((${#kinds[@]} > 0)) || skip "needs one of the programs"
	for k in "${kinds[@]}"; do ! is_server "$k" || servers+=("$k"); done
	step "seed $seed, $moves moves"
	lab up 3
	write_programs
	start_programs
	for k in "${servers[@]}"; do start_clients "$k"; done
	work "${kinds[@]}"
	for k in "${kinds[@]}"; do cluster_pid[$k]=$(find_pid "$k"); done
	move_about
	[[ -z ${cluster_pid[memory]:-} ]] || check_precopy
	for k in "${!remarks[@]}"; do step "${remarks[$k]} times with a remark: ${k:0:200}"; done
	for k in "${!refused[@]}"; do step "${refused[$k]} times not at once: ${k:0:200}"; done
	step "faults:$(for k in "${!met[@]}"; do printf ' %s %s' "${met[$k]}" "$k"; done)"
	check_ends
}

main
