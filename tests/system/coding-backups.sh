#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Power losses, cfs export and cfs recover give coded files whole, and more faults than the code
# survives are reported.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/disks.sh"
. "$CFS_SRCDIR/tests/lib/storage.sh"
exec </dev/null
trap lab_cleanup EXIT

nodes=(node1 node2 node3 node4)
copy_state() { on "$1" tar -C /var/lib/cfs --sparse -c fs node | on node1 sh -ec 'mkdir "/tmp/$0"; tar -C "/tmp/$0" -x' "$1"; }
exported_sums() { on node1 sh -ec 'rm -rf /tmp/x; mkdir /tmp/x; tar -C /tmp/x -xf /tmp/a.tar 2>/dev/null; cd /tmp/x/d; find . -type f -exec md5sum {} + | sort -k 2'; }

lab up 4 --disk ext4:500m
cfs fs create home --at /cluster/home --on node1,node2,node3 --spread on
write_samples node2 /cluster/home/d
sums=$(sums_of node2 home/d)
must_say "auto (now 2+2)" cfs fs set home spread-after=1s pack=on pack-after=1s code=auto code-after=1s
eventually 180 "all data is coded" is_coded home 13000000
await_health

step "all nodes lose power while data is coded, and then two disks are damaged"
on node2 sh -ec 'head -c 40M /dev/urandom >/cluster/home/large; cfs sync'
large=$(on node2 cksum /cluster/home/large)
eventually 90 "coding has begun" holds home 'f["data"]["coded"] > 15000000'
lab lose-power "${nodes[@]}" --seed 1
for node in "${nodes[@]}"; do lab start "$node"; done
eventually 180 "all data is coded" is_coded home 54000000
must_be "the large file" "$(on node3 cksum /cluster/home/large)" "$large"
on node3 sh -ec 'rm /cluster/home/large; cfs sync'
eventually 90 "its shards are deleted" holds home 'f["data"]["coded"] < 14000000 and not f["spreading"]["busy"]'
damage_shards node1
damage_shards node2
must_have_sums node4 home/d "$sums"
eventually 120 "a scrub is clean" cfs scrub home >/dev/null
await_health

step "an export needs the directories of two nodes"
for node in "${nodes[@]}"; do stop_cfsd "$node"; done
must_fail "any 2 of" on node1 sh -c 'cfs export home >/tmp/a.tar'
copy_state node4
on node1 sh -c 'cfs export --objects /tmp/node4 home >/tmp/a.tar'
must_be "the exported files" "$(exported_sums)" "$sums"

step "so does a recovery"
on node1 umount -R /cluster
plan=$(on node1 cfs recover --dry-run)
must_contain "$plan" "LACKS A PART: d/f5000"
shown=$(on node1 python3 -c 'import pty; pty.spawn(["cfs", "recover", "--dry-run"])')
must_be "the files on a terminal" "$(grep -c "LACKS A PART" <<<"$shown")" 20
must_contain "$shown" "and $(($(grep -c "LACKS A PART" <<<"$plan") - 20)) more"
# Scripts written for version 0.4.0 take the word behind this text for a node's name.
must_contain "$plan" "absent here; it was in sync on node4 "
must_fail "has no state directory" on node1 cfs recover --collect /tmp/x
must_fail "was not copied" on node1 prlimit --fsize=1000000 cfs recover --collect /tmp/node4
must_contain "$(on node1 cfs recover --dry-run)" "LACKS A PART: d/f5000"
plan=$(on node1 cfs recover --collect /tmp/node4)
[[ $plan == Copying* && $plan != *LACKS* ]] || fail "$plan"
plan=$(on node1 cfs recover --yes)
[[ $plan != *LACKS* ]] || fail "$plan"
lab start node1
eventually 120 "the files can be read" sums_of node1 home/d >/dev/null
must_have_sums node1 home/d "$sums"
must_be "the lost files" "$(cfs fs lost-files home)" ""

step "one node cannot hold the code, so code=auto gives the data replicas"
eventually 180 "no data is coded" holds home 'f["data"]["coded"] == 0'
must_have_sums node1 home/d "$sums"
