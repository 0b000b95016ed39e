#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Signals that are pending at a move arrive once, although the original, now a stub, has them too.
#
#   tests/system/goto-pending.sh [SIGNALS]     the length of the long queue; default: 5000
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
trap lab_cleanup EXIT

# The stub forwards the lowest number first, so 60 comes after all others.
has_received() # LIST
{
	on node1 kill -60 "$pid"
	gives 'int(signal.sigwait({60}))' 60
	gives 'sorted(s.si_signo for s in iter(lambda: signal.sigtimedwait(used, 0), None))' "$1"
}

lab up 2
start_driven pending
does 'import signal; used = {10, 12, 40, 41, 60}; signal.pthread_sigmask(signal.SIG_BLOCK, used)
for number in 12, 40, 41: signal.raise_signal(number)'
for number in 10 40 40; do on node1 kill -$number "$pid"; done
move_to node2
has_received '[10, 12, 40, 40, 40, 41]'

step "later signals with the same numbers arrive"
for number in 12 40 41; do on node1 kill -$number "$pid"; done
has_received '[12, 40, 41]'
stop_driven

step "a long queue"
count=${1:-5000}
start_driven many
does "import signal; signal.pthread_sigmask(signal.SIG_BLOCK, {40, 60})
for _ in range($count): os.kill(os.getpid(), 40)"
move_to node2
on node1 kill -60 "$pid"
gives 'int(signal.sigwait({60}))' 60
gives 'sum(1 for _ in iter(lambda: signal.sigtimedwait({40}, 0), None))' "$count"
stop_driven
