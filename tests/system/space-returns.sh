#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Spread data that a snapshot has is shared by a rollback and by cp. The space of punched and
# overwritten bytes comes back. Each file is compared with a twin in /tmp.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
. "$CFS_SRCDIR/tests/lib/spreading.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

spread_mib() { echo $(($(spread_bytes node1 root) >> 20)); }
has_between() { local mib; mib=$(spread_mib); ((mib >= $1 && mib <= $2)); } # MIB MIB
must_equal_twin() { on node1 bash -o pipefail -c "dd if=/cluster/$1 iflag=direct bs=1M status=none | cmp - /tmp/$2"; }

# Without BYTES, it punches.
scatter() # FILE-LIST PIECE-KIB COUNT [BYTES]
{
	on node1 python3 - "$@" <<-'END'
		import ctypes, os, random, sys
		files = [os.open(path, os.O_WRONLY) for path in sys.argv[1].split()]
		size, count, places = int(sys.argv[2]) << 10, int(sys.argv[3]), random.Random(1)
		nr = os.fstat(files[0]).st_size // size
		for at in places.choices(range(nr), k=count) if sys.argv[4:] else places.sample(range(nr), count):
		    piece = places.randbytes(size)
		    for fd in files:
		        if sys.argv[4:]:
		            assert os.pwrite(fd, piece, at * size) == size
		        else:
		            assert ctypes.CDLL(None).fallocate(fd, 3, ctypes.c_long(at * size), ctypes.c_long(size)) == 0
		for fd in files:
		    os.fsync(fd)
	END
}

lab up 1 --spread --disk 300M
# A writer that stalls between smaller writes leaves pieces that are not worth an object.
on node1 sh -ec 'head -c 160M /dev/urandom >/tmp/image; fallocate -p -o 50M -l 3M /tmp/image
	dd if=/tmp/image of=/cluster/image bs=1M conv=sparse status=none; cfs sync'
eventually 30 "the image has spread" has_between 156 156

step "a rollback and a copy of more than the free space"
on node1 cfs snapshot create root before >/dev/null
scatter /cluster/image 64 100 bytes
# Older versions of cp do not call copy_file_range(2) for a sparse file, but cat does.
on node1 sh -ec 'cat /cluster/.snapshots/before/image >/cluster/copy; truncate -s 30M /cluster/image'
must_equal_twin copy image
on node1 cfs snapshot rollback root before >/dev/null
must_equal_twin image image
on node1 sh -ec 'rm /cluster/image; cfs snapshot rollback root before >/dev/null'
must_equal_twin image image

step "a copy onto the file that the snapshot was taken of"
on node1 cfs snapshot create root again >/dev/null
on node1 python3 - <<-'END'
	import os
	with open("/tmp/image", "r+b") as twin:
	    old = twin.read()
	    source, target = os.open("/cluster/.snapshots/again/image", os.O_RDONLY), os.open("/cluster/image", os.O_WRONLY)
	    for start, to, length in (8 << 20, 8 << 20, 9 << 20), (20 << 20, (21 << 20) + 7, 6 << 20), (49 << 20, 0, 5 << 20):
	        os.pwrite(twin.fileno(), old[start:start + length], to)
	        done = 0
	        while done < length:
	            done += os.copy_file_range(source, target, length - done, start + done, to + done)
END
must_equal_twin image image
on node1 sh -ec 'cfs snapshot remove root $(ls /cluster/.snapshots) >/dev/null'

step "reserved space costs nothing in a snapshot, a stream or a scrub"
on node1 sh -ec 'cfs fs create plain --at /cluster/plain --spread off >/dev/null
	for file in /tmp/reserved /cluster/plain/file; do
		fallocate -l 70M $file
		echo some bytes | dd of=$file bs=1M seek=40 conv=notrunc,fsync status=none
	done
	cat /cluster/plain/file >/dev/null
	cfs snapshot create plain first >/dev/null'
(($(on node1 cfs snapshot send plain first | wc -c) < 1 << 20)) || fail "the stream has the reserved space"
scrub_is_clean node1 plain
lab log node1 | grep -q 'plain: finished: [01] MiB read' || fail "the scrub has read the reserved space"
on node1 sh -ec 'truncate -s 0 /cluster/plain/file; head -c 50M /dev/urandom >/cluster/plain/file'
must_equal_twin plain/.snapshots/first/file reserved
on node1 sh -ec 'cfs snapshot rollback plain first >/dev/null'
must_equal_twin plain/file reserved
on node1 cfs fs destroy --force plain >/dev/null

step "overwrites of more than the free space"
scatter "/cluster/image /tmp/image" 256 700 bytes
must_equal_twin image image

step "punched bytes"
scatter "/cluster/image /tmp/image" 64 1126
eventually 60 "no more than a third is added to the 90 MiB that are left" has_between 80 120
must_equal_twin image image
scrub_is_clean node1 root
