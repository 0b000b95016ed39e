#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Whatever removes a replica first repairs the others from it, also of damage that nobody has met.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

members() { says node1 '" ".join(s["filesystems"][1]["members"])'; }
has_members() { [[ $(members) == "$1" ]]; }
damage() { for node; do flip_byte "$node" "$file" 8192; done; }
has_scrubbed_again() { (($(lab log node1 | grep -c "kept: finished") > nr_scrubs)); }
must_be_intact()
{
	must_be "the file" "$(on node1 sh -c 'dd if=/cluster/kept/file bs=1M iflag=direct status=none | md5sum')" "$sum"
}

# The damage is in the replicas of the filesystem itself, so its data must stay there.
lab up 3
on node1 cfs fs create kept --at /cluster/kept --copies 3 --spread off >/dev/null
on node1 cfs fs set kept copies=3 >/dev/null
on node1 cfs fs move kept node1 >/dev/null
sum=$(on node1 sh -ec 'seq 99999 | tee /cluster/kept/file | md5sum; cfs sync')
file=$(backing_file node1 /cluster/kept/file)

step "cfs fs copies remove"
damage node1 node2
on node1 cfs fs copies remove kept node3 >/dev/null
must_be_intact

step "a lower number of copies"
damage node1
on node1 cfs fs set kept copies=1 >/dev/null
must_be "the replicas" "$(members)" node1
must_be_intact

step "the replica of a node that is down stays while it may be needed"
on node1 cfs fs copies add kept node2 >/dev/null
lab kill node2 cfsd
damage node1
nr_scrubs=$(lab log node1 | grep -c "kept: finished")
on node1 cfs fs copies remove kept node2 --no-wait >/dev/null
eventually 60 "the primary has scrubbed" has_scrubbed_again
sleep 2
must_be "the replicas" "$(members)" "node1 node2"
lab start node2
eventually 60 "the replica goes" has_members node1
must_be_intact

step "a drain of the primary, without a node to take its replica"
on node1 cfs fs set kept copies=3 >/dev/null
damage node2 node3
on node1 cfs node drain node1 >/dev/null
must_be_intact

step "a block that no replica has holds nothing up"
damage node2 node3
on node1 timeout 120 cfs fs set kept copies=1 >/dev/null
must_fail "Input/output error" on node1 dd if=/cluster/kept/file of=/dev/null bs=1M iflag=direct
