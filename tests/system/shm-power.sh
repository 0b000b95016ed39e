#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# What an unlock has published is in the segment after all nodes have lost power.
# shellcheck source=tests/lib/shm.sh
. "$(dirname "$0")/../lib/shm.sh"
losetup -f >/dev/null 2>&1 || skip "needs a free loop device"
start_lab --disk ext4:512m
start_workers power node1 node2 node3
# With seed 0 only synced data survives.
lab lose-power node1 node2 node3 --seed 0
for node in node1 node2 node3; do lab crash "$node"; done
wait
for node in node1 node2 node3; do lab start "$node" & done
wait

# shm_worker has each rank's rounds in its second page.
py node2 "
s = Segment('power')
s.deaths(expect=3), s.barrier(0, 1)
for rank, reported in enumerate([$(rounds_of 0), $(rounds_of 1), $(rounds_of 2)]):
    assert s.words[PAGE + rank] - reported in (0, 1), (rank, reported, s.words[PAGE + rank])
s.close()"
must_be "the deaths" "$(listed node3 power deaths)" 3
