#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What a move can neither keep nor refuse, it says: in its output, in that of a dry run, and in the
# log. A process that loses nothing moves without a word.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program ionice
requires_program cc
trap lab_cleanup EXIT

lab up 2
on node1 tee /cluster/hold >/dev/null <<'END'
echo $$ >/cluster/pid
exec sleep 600
END

move_says() # COMMAND WARNING
{
	local pid said
	on node1 sh -c "cd /cluster; rm -f pid; setsid -f sh -c '$1' </dev/null >/dev/null 2>&1"
	eventually 30 "the program runs" on node1 test -s /cluster/pid
	pid=$(on node1 cat /cluster/pid)
	eventually 30 "it has replaced the shell" on node1 grep -qvx sh "/proc/$pid/comm"
	said=$(on node1 sh -c "cfs migrate --dry-run $pid node2 2>&1 >/dev/null")
	must_be "what the dry run says" "${said#* can move, but }" "$2"
	said=$(on node1 cfs migrate "$pid" node2 2>&1)
	must_be "what the move says" "${said#* has moved, but }" "$2"
	[[ -z $2 || $(lab log node1) == *"has moved, but $2"* ]] || fail "the log lacks: $2"
	on node1 kill "$pid"
}

move_says "sh hold" ""
move_says "ulimit -t 1000; sh hold" "its limit of processor time (ulimit -t) starts again"
move_says "ionice -c idle sh hold" "it loses its I/O priority (ionice)"
move_says "exec 3</tmp; sh hold" "/tmp gets a new device number, which matters if sleep compares it"
# Nothing is known of this program. sleep, in the same places, is known not to compare the numbers.
on node1 sh -c 'cp /usr/bin/sleep /cluster/unknown; : >/tmp/input'
move_says "cd /tmp; echo \$\$ >/cluster/pid; exec /cluster/unknown 600" \
	"/tmp gets a new device number, which matters if unknown compares it"
move_says "exec 3</tmp/input; echo \$\$ >pid; exec ./unknown 600" \
	"/tmp/input gets a new device number, which matters if unknown compares it"
move_says "exec sh hold 3</tmp/input" ""
move_says "cd /tmp; sh /cluster/hold" ""
on node1 cc -static -x c -o /cluster/static - <<<'int pause(void); int main(void) { return pause(); }'
may_fork=${HAS_CHILDREN#*, but }
move_says "echo \$\$ >pid; exec ./static" "the processor time that static reads of itself starts again; $may_fork"
move_says "echo \$\$ >pid; CFS_CLOCK_HOOK=0 exec ./static" "$may_fork"
# Any program of that name counts.
on node1 cp /usr/bin/timeout /cluster/time
move_says "./time 600 sh hold" "time(1) will show only a part of its processor time"

step "one warning does not replace another"
on node1 sh -c "cd /cluster; rm pid; setsid -f sh -c 'ulimit -t 1000; { sleep 600 & sh hold; :; } | cat' </dev/null >/dev/null 2>&1"
eventually 30 "the program runs" on node1 test -s /cluster/pid
said=$(on node1 sh -c 'cfs migrate --dry-run "$(cat /cluster/pid)" node2' 2>&1)
[[ $said == *"(ulimit -t) starts again"*"writes to the same pipe"* ]] || fail "the dry run says: $said"
