#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Away from home, a job can add its local files to an epoll set. It returns home and restarts from
# a checkpoint without the entries that are spent. With any other entry both are refused.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 3
on node1 cfs balance off

reason="/tmp/file: epoll can wait for this file only away from home"
add_as_go_does() { does 'e.register(f, EPOLLET | EPOLLIN | EPOLLOUT | EPOLLRDHUP)'; }
only_the_fifo_is_left()
{
	gives 'os.write(fifo, b"x"), e.poll(0) == [(fifo, EPOLLIN)], os.read(fifo, 1)' "(1, True, b'x')"
	gives 'os.pread(f, 9, 0)' "b'text'"
}

start_driven job env -C /tmp
does 'from select import *
save("file", "text"); os.mkfifo("fifo")
e, f, fifo = epoll(), os.open("file", os.O_RDWR), os.open("fifo", os.O_RDWR)
e.register(fifo, EPOLLIN | EPOLLET)'
move_to node2

step "an entry that still reports events stays away from home"
does 'e.register(f, EPOLLIN)'
must_fail "$reason" on node1 cfs migrate --dry-run "$pid" home
must_fail "$reason" on node1 cfs migrate "$pid" home
must_fail "$reason" on node1 cfs checkpoint "$pid" /cluster/refused
move_to node3
gives 'e.poll(0) == [(f, EPOLLIN)]' True

step "an edge-triggered one returns after its event, also under another number"
does 'e.modify(f, EPOLLIN | EPOLLET); old, f = f, os.dup(f); os.close(old)'
must_fail "$reason" on node1 cfs migrate --dry-run "$pid" home
gives 'len(e.poll(0))' 1
move_to home
only_the_fifo_is_left

step "Go's entries return at once"
move_to node2
add_as_go_does
on node1 cfs migrate --dry-run "$pid" home
move_to home
only_the_fifo_is_left

step "and restart from a checkpoint"
move_to node2
add_as_go_does
on node1 cfs checkpoint "$pid" /cluster/saved
on node1 kill "$pid"
eventually 30 "the original ends" has_ended
on node1 sh -c 'setsid -f cfs restart /cluster/saved </dev/null >/dev/null 2>&1'
only_the_fifo_is_left
