# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests that move tests/migrate/move_memory. It starts on node1, and is $pid there.
program=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/migrate/move_memory

output() { on node1 cat /run/memory.out; }
has_said() # WORD TIMES
{
	local said
	said=$(output)
	[[ $said != *FAIL* ]] || fail "$(grep FAIL <<<"$said")"
	(($(grep -c "^$1" <<<"$said") >= $2))
}

start() # ARGUMENT...
{
	# The pipe and the shell stay on node1, so its output and its exit status arrive there.
	on node1 sh -c "cd /; : >/run/memory.out; setsid -f sh -c '{ $program $*; echo status \$?; } 2>&1 | cat >>/run/memory.out' </dev/null >/dev/null 2>&1"
	eventually 10 "it is ready" has_said ready 2
	# The stub of an earlier run's child can still be there, so take the parent of the newest.
	pid=$(on node1 sh -c 'ps -o ppid= $(pgrep -nx move_memory)' | tr -d ' ')
	checks=0
}

# Both of its processes check all their pages after each move.
is_intact()
{
	checks=$((checks + 2))
	eventually 10 "it has checked its memory" has_said checked "$checks"
}

runs_on() { [[ -n $(running "$1" -x move_memory) ]]; }
has_no_helper() { ! on "$1" pgrep -x cfs-pages >/dev/null; }
last_move() { lab log "$1" | grep 'moved pid' | tail -n 1; }
image_mb() { last_move "$1" | sed 's/.* ms, \([0-9]*\) MB.*/\1/'; } # NODE: of CRIU's images in its last move
progress_of() { on node1 cat "/cluster/proc/$pid/progress"; }
is_in_phase() { [[ $(progress_of) == *"$1"* ]]; }

finish()
{
	on node1 kill "$pid"
	eventually 10 "it ends" has_said status 1
	must_be "its last words" "$(output | tail -n 2 | paste -sd ' ')" "PASS status 0"
}

# slow_link NODE RATE, fast_link NODE: for what NODE sends
slow_link() { on "$1" tc qdisc replace dev eth0 root tbf rate "$2" burst 64kb latency 50ms; }
fast_link() { on "$1" tc qdisc del dev eth0 root; }
