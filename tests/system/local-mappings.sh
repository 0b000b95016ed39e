#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A moved process that stores into a mapped local file changes only those bytes at home, and the
# file's locks carry the stores from one holder to the next.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/driven.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
lab up 2

# other FILE PYTHON: a process at home, with the mapping m of the descriptor f.
other()
{
	on node1 python3 -c 'import fcntl, mmap, os, sys
f = os.open(sys.argv[1], os.O_RDWR); m = mmap.mmap(f, 0); exec(sys.argv[2])' "$@"
}
start_driven mapper env -C /tmp
move_to node2
does 'def map_of(name): global f, m; f = os.open(name, os.O_RDWR); m = mmap.mmap(f, 0)'

step "alternate bytes, in pages that were cached before the file was opened for writing"
on node1 truncate -s 20001 /tmp/bytes
does 'reader = open("bytes", "rb"); reader.read(); map_of("bytes"); m[0::2] = b"j" * 10001'
other /tmp/bytes 'm[1::2] = b"h" * 10000'
does 'm.flush()'
other /tmp/bytes 'assert m[:] == b"jh" * 10000 + b"j"'

step "a byte goes home once, and again if it gets its first value back"
other /tmp/bytes 'm[0:1] = b"H"'
does 'm[2] = 0; m.flush()'
other /tmp/bytes 'assert m[:4] == b"Hh\0h", m[:4]'

step "pages that write(2) has filled or changed, or that a hole has emptied"
does 'save("written", ""); f = os.open("written", os.O_RDWR); os.write(f, b"w" * 8192)
m = mmap.mmap(f, 0); m[0]; os.pwrite(f, b"p", 1)
assert not ctypes.CDLL(None).fallocate(f, 3, ctypes.c_long(4096), ctypes.c_long(2)); m[4096]'
other /tmp/written 'm[1:3] = b"hh"; m[4096:4097] = b"h"'
does 'm[0:1] = b"j"; m[4097:4098] = b"w"; m.flush()'
other /tmp/written 'assert (m[:4], m[4096:4099]) == (b"jhhw", b"hww"), (m[:4], m[4096:4099])'

step "a store does not extend a file that was cut at home"
does 'm[8000] = 1'
on node1 truncate -s 100 /tmp/written
does 'm.flush()'
at_home 'stat -c %s /tmp/written' 100

step "a counter under each kind of lock, without msync"
on node1 truncate -s 4096 /tmp/counter
does 'map_of("counter"); fcntl.lockf(f, fcntl.LOCK_SH, 1, 100)'
for lock in 'fcntl.flock(f, how)' 'fcntl.lockf(f, how, 1)'; do
	add="how = fcntl.LOCK_EX; $lock; m[0] += 1; how = fcntl.LOCK_UN; $lock"
	for _ in 1 2; do
		does "$add"
		other /tmp/counter "$add"
	done
done
other /tmp/counter 'assert m[0] == 8, m[0]'

step "a file that is larger than the memory for clean copies"
on node2 sh -c 'echo "MemAvailable: 1000 kB" >/run/meminfo; mount --bind /run/meminfo /proc/meminfo'
on node1 truncate -s 80M /tmp/large
does 'map_of("large"); m[::4096]'
other /tmp/large 'm[1::4096] = b"h" * 20480'
does 'm[::4096] = b"j" * 20480; m.flush()'
other /tmp/large 'assert m[::4096] + m[1::4096] == b"j" * 20480 + b"h" * 20480'
holds_little() { (($(on node2 sh -c 'awk "/^RssAnon/ { print \$2 }" /proc/$(pgrep -of "^cfs-home .* files ")/status') < 72000)); }
eventually 30 "cfs-home frees them" holds_little
on node2 umount /proc/meminfo
stop_driven
