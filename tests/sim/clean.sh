#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The simulated cluster, all rules kept: nothing may be found.  CFS_SIM_SEEDS=N for more than the usual.
set -eu
sim=$CFS_BUILDDIR/tests/sim/cfs-sim
timeout 1200 "$sim" --seeds "1-${CFS_SIM_SEEDS:-2000}"
# Faults, events and numbers of replicas have hundreds of combinations.
timeout 1200 "$sim" --seeds "1-$((${CFS_SIM_SEEDS:-2000} / 2))" --scenario crossed
# A miscounted hold shows in few seeds even of these scenarios, and the seeds above have only a handful of them.
timeout 1200 "$sim" --seeds 1-60 --scenario moves-split/names
timeout 1200 "$sim" --seeds 1-100 --scenario relapse/names
# The only copy in sync is repaired while stale ones are left. The leader must settle on one of them.
timeout 1200 "$sim" --seed 2120 --scenario moves-kill/looks
timeout 1200 "$sim" --seed 3948 --scenario storm/files
# An open outlasts several mount daemons, and its file is removed meanwhile.
timeout 1200 "$sim" --seed 950000133
# The replay of a write waits for a mount whose READ waits for the writer.
timeout 1200 "$sim" --seed 912921238
# The mount daemon dies while the answer to a write waits for the kernel to drop its pages.
timeout 1200 "$sim" --seed 136011935
# A file with a damaged last block is removed while a snapshot has it.
timeout 1200 "$sim" --seed 11141
# Two nodes lose power with a record that the third, whose cfsd is killed, has not received.
timeout 1200 "$sim" --seed 4779
timeout 1200 "$sim" --seed 14822
# A repaired replica has a later file under a name, from a primary whose clock is behind.
timeout 1200 "$sim" --seed 17542
# A repaired replica has more than a restored backup, but its note of what is committed is older.
timeout 1200 "$sim" --seed 151465213
# A repair meets bytes that no snapshot reads: a shadow's padding, and a removed file's first block.
timeout 1200 "$sim" --seed 151477400
timeout 1200 "$sim" --seed 151488350
# A repair brings back a removed file without its data, and a program writes a part of a block.
timeout 1200 "$sim" --seed 82560288
# A repair brings back the former name of a file that was written later, and another file has that name.
timeout 1200 "$sim" --seed 816264420
# A repair brings back a removed file as it was before its first write.
timeout 1200 "$sim" --seed 816277472
# A cut holds up an open, while another machine creates and removes its name.
timeout 1200 "$sim" --seed 816262737
# A node restarts and discards its damaged metadata for a resync, whose source is then restored.
timeout 1200 "$sim" --seed 39 --scenario crossed/manifest,old-backup
# A write changes a part of a block that only one replica has intact, and all lose power.
timeout 1200 "$sim" --seed 81 --scenario crossed
timeout 1200 "$sim" --seed 877 --scenario crossed
timeout 1200 "$sim" --seed 200
timeout 1200 "$sim" --seed 672265864
timeout 1200 "$sim" --seeds "1-$((10 + ${CFS_SIM_SEEDS:-2000} / 20))" --scenario bit-rot-blackout/contents
# Only a backup with a damaged block keeps a truncation, and the file grows before the repair.
timeout 1200 "$sim" --seed 901427050
# The served backup and the former primary have a damaged block, and only the third replica has not.
timeout 1200 "$sim" --seed 793904653
# A name is renamed under another number of its directory than it was lent under.
timeout 1200 "$sim" --seed 756690142
# A backup has repaired a block and lost the new checksum, and then the other replicas rot.
timeout 1200 "$sim" --seed 962326595
# A second blackout takes back the decision on a block that the first has torn.
timeout 1200 "$sim" --seed 879829813
# A power loss takes a write's record and leaves its bytes, and a mount still has the older bytes as a patch.
timeout 1200 "$sim" --seed 274 --scenario objects+bit-rot-blackout/contents
# A read of several pages waits for a tier that is down.
timeout 1200 "$sim" --seed 672266380
# All replicas lose power while a mount has only an access time to write back.
timeout 1200 "$sim" --seed 61974577
timeout 1200 "$sim" --seed 61975885
# Two nodes lose power with records that the third, which is cut off, has not received.
timeout 1200 "$sim" --seeds "1-$((${CFS_SIM_SEEDS:-2000} / 20 + 6))" --scenario cut-and-power/files
# No seed picks these scenarios by itself. Short runs leave them out.
((${CFS_SIM_SEEDS:-2000} < 2000)) || timeout 1200 "$sim" --seeds 1-200 --scenario slow-drops/contents
((${CFS_SIM_SEEDS:-2000} < 2000)) || timeout 1200 "$sim" --seeds 1-50 --scenario corosync
((${CFS_SIM_SEEDS:-2000} < 2000)) || timeout 1200 "$sim" --seeds 1-50 --scenario corosync-storm
((${CFS_SIM_SEEDS:-2000} < 2000)) || timeout 1200 "$sim" --seeds 1-200 --scenario late-sizes/contents
((${CFS_SIM_SEEDS:-2000} < 2000)) || timeout 1200 "$sim" --seeds 1-100 --scenario snapshot-ambush/contents
# A program writes into a bad sector of the only replica.
timeout 1200 "$sim" --seed 15084171
# A server stops while a member returns from a snapshot, whose last report is from before that.
timeout 1200 "$sim" --seed 15086103
# A failover holds up an open, and the last close of the file, whose name another machine has removed.
timeout 1200 "$sim" --seed 504417018
# The only replica has garbage in its last synced log record, and then loses power.
timeout 1200 "$sim" --seed 315655283
# A filesystem returns to a node shortly before that node's old lease ends.
timeout 1200 "$sim" --seed 821339899
# A block rots on two replicas, and the third loses an unsynced append to it.
timeout 1200 "$sim" --seed 1068572326
# A second program opens a file before the first opener has dropped its stale pages.
timeout 1200 "$sim" --seed 882805828
# A program takes an older size so late that the kernel ignores the newer one.
timeout 1200 "$sim" --seed 882807005
# A rebuild asks a shard volume that has just been made anew, and still counts as whole.
timeout 1200 "$sim" --seed 971601377
