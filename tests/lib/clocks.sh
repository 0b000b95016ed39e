# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests that move tests/migrate/move_clocks. It starts on node1, and is $pid there.
# shellcheck disable=SC2034
clocks=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests/migrate/move_clocks

has_printed() # WORD TIMES
{
	! on node1 grep FAIL /cluster/w/out >&2 || fail "the program has found a wrong clock"
	(($(on node1 grep -c "$1" /cluster/w/out) >= $2))
}

start() # COMMAND...
{
	on node1 sh -c 'rm -rf /cluster/w; mkdir -m 777 /cluster/w; cd /cluster/w; umask 0
		exec setsid -f "$@" </dev/null >>out 2>&1' sh "$@"
	eventually 60 "it is ready" has_printed ready 2
	pid=$(on node1 pgrep -nx move_clocks)
}

has_checked() { has_printed ready 2 && on node1 test ! -e /cluster/w/check; }
check_clocks() { on node1 touch /cluster/w/check; eventually 60 "it has checked its clocks" has_checked; }
finish() { on node1 touch /cluster/w/moved; eventually 60 "it has passed" has_printed PASS 1; }

# Prints the start time and the four CPU times of the process and of each thread, oldest first.
times_shown()
{
	on node1 sh -c 'cd "/cluster/proc/$1" && cat stat task/*/stat' sh "$pid" |
		awk '{ print $22, $14, $15, $16, $17 }' | sort -s -n -k 1,1
}

must_continue() # EARLIER-TIMES
{
	local both
	both=$(paste <(echo "$1") <(times_shown))
	awk 'NF != 10 || $1 != $6 || $4 + $5 < 30 { exit 1 }
		{ for (i = 2; i <= 5; i++) if ($(i + 5) < $i) exit 1 }
		END { if (NR != 3) exit 1 }' <<<"$both" || fail "its times before and after: $both"
}

move() # NODE [OPTION]
{
	local before
	before=$(times_shown)
	on node1 cfs migrate "${@:2}" "$pid" "$1"
	check_clocks
	must_continue "$before"
}
