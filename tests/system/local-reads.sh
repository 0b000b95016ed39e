#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node with a replica reads from it and not from the server. It still sees every change at once,
# and gets the right bytes when its replica is damaged or its cfsd stands still.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

# Past the kernel's cache, so that every read reaches the mount.
reads_right() { on node2 sh -c 'dd if=/cluster/file iflag=direct bs=128k status=none | cmp - /tmp/file'; }
mib_received() { on node2 awk '$1 == "eth0:" { print int($2 / 1048576) }' /proc/net/dev; }
reads_locally()
{
	local before
	before=$(mib_received)
	reads_right || fail "the data differs"
	(($(mib_received) - before < 8))
}
repairs() { lab log node2 | grep -c 'repaired 1 damaged block' || true; }
has_repaired() { reads_right && [[ $(repairs) == 1 ]]; }

lab up 3
eventually 60 "all nodes are in sync" copies_in_sync node1 3
on node1 cfs fs move root node1 >/dev/null
on node3 sh -c 'head -c 32M /dev/urandom | tee /tmp/file >/cluster/file && sync /cluster/file'
on node3 cat /tmp/file | on node2 sh -c 'cat >/tmp/file'

step "the data does not cross the network"
eventually 30 "node2 reads from its own replica" reads_locally

step "a write on another node shows at once"
for i in 1 2 3 4 5; do
	on node3 sh -c "echo $i | dd of=/cluster/file bs=1M seek=$((5 * i)) conv=notrunc status=none"
	on node2 sh -c "echo $i | dd of=/tmp/file bs=1M seek=$((5 * i)) conv=notrunc status=none"
	reads_right || fail "write $i is not seen"
done

step "a delegated file that is open with O_RDWR is read from the replica once that has its writes"
on node2 python3 -c 'import os, sys, time
def mib_received(): return next(int(line.split()[1]) >> 20 for line in open("/proc/net/dev") if "eth0:" in line)
def is_owned(): return os.getxattr(fd, "system.cfs.owned") == b"1"
def read_anew(size):
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
    assert os.pread(fd, size, 0) == expected[:size], "the data differs"
expected = bytearray(os.urandom(16 << 20))
fd = os.open("/cluster/database", os.O_RDWR | os.O_CREAT)
os.write(fd, expected)
for attempt in range(100):
    for at in range(0, 40960, 4096):
        expected[at:at + 4096] = os.urandom(4096)
        os.pwrite(fd, expected[at:at + 4096], at)
        read_anew(65536)
    os.fsync(fd)
    before = mib_received()
    read_anew(len(expected))
    if mib_received() - before < 4 and is_owned():
        sys.exit()
sys.exit("it comes from the server")'

step "a damaged block comes from the server, and is repaired"
on node2 python3 -c 'import glob, os
fd = os.open(next(f for f in glob.glob("/var/lib/cfs/fs/1/data/??/*") if os.path.getsize(f) == 32 << 20), os.O_RDWR)
os.pwrite(fd, bytes([os.pread(fd, 1, 9999999)[0] ^ 1]), 9999999)'
reads_right || fail "the damage is served"
eventually 30 "node2 repairs the block" has_repaired

step "the server answers while the node's cfsd stands still"
pid=$(on node2 pgrep -x cfsd)
on node2 kill -STOP "$pid"
status=0
reads_right || status=$?
on node2 kill -CONT "$pid"
must_be "the result of the read" "$status" 0
eventually 60 "node2 reads from its own replica again" reads_locally
