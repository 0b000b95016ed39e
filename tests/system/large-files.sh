#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Files spread in place and come back, and always equal a twin on a local disk.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/large-files.sh"
exec </dev/null
trap lab_cleanup EXIT
nodes=(node1 node2 node3 node4)
must_equal() { must_be "$1" "$(sums node2 "$1")" "$(sums node4 "$2")"; } # DIR TWIN

# The first scene needs a file that was written before spreading began.
CFS_SPREAD=off lab up 4 --disk 2g
eventually 60 "three replicas are in sync" copies_in_sync node1 3
on node4 mkdir /cluster/d /tmp/twin

step "an existing file spreads in place"
large node4 write /cluster/old 24
on node1 cfs fs set root spread-after=1s spread=on
eventually 60 "the file has left the root's replicas" holds own_mib -le 3
eventually 60 "the cluster is healthy" is_healthy
must_hold objects_mib -ge 69
large node2 read /cluster/old 24

step "a bulk write bypasses the primary"
on node1 cfs fs set root spread-after=1h
large node4 write /cluster/new 48
must_hold own_mib -le 12
large node3 read /cluster/new 48

step "a copy and a snapshot share objects"
before=$(stored_mib)
on node2 cp /cluster/old /cluster/clone
on node1 cfs snapshot create root shared
on node2 truncate -s 0 /cluster/old
must_hold stored_mib -le $((before + 7))
large node3 read /cluster/clone 24
on node2 rm /cluster/clone /cluster/new
large node3 read /cluster/.snapshots/shared/old 24
on node1 cfs snapshot remove root shared
eventually 60 "the objects are deleted" holds objects_mib -eq 0
end_if_short

step "a bulk write fills whole objects, and outlives the mount's daemon"
large node4 write /cluster/steady 32
(($(stored_mib ! -path '*/fs/1/*' -size 4096k) >= 24)) || fail "the objects are smaller than 4 MiB"
large node4 write /cluster/killed 96 &
eventually 30 "the write has begun" on node4 sh -c 'find /cluster/killed -size +8M 2>/dev/null | grep -q .'
on node4 pkill -KILL -x mount.fuse.cfs
wait $!
large node3 read /cluster/killed 96
on node2 rm /cluster/steady /cluster/killed

step "idle mounts give back the memory of their transfers"
mount_mib() { on "$1" sh -c 'awk "/^RssAnon/ { print int(\$2 / 1024) }" /proc/$(pgrep -x mount.fuse.cfs)/status'; }
for node in node3 node4; do eventually 60 "the mount of $node is small" holds "mount_mib $node" -le 10; done

step "random changes, with snapshots and new primaries"
on node1 cfs fs set root spread-after=1s
for round in 1 2 3; do
	large node4 change /cluster/d /tmp/twin "$round" 120 &
	on node1 cfs fs move root "node$round"
	wait $!
	on node1 cfs snapshot create root "s$round"
	on node4 cp -r /tmp/twin "/tmp/s$round"
	must_equal /cluster/d /tmp/twin
	sleep 2 # for the mover
done
must_hold objects_mib -ge 60
on node1 cfs snapshot remove root s2

step "a stream and a rollback have whole files"
on node1 bash -ec 'set -o pipefail; cfs fs create far --at /cluster/far; cfs snapshot send root s1 | cfs snapshot receive far
	cfs snapshot send root s3 --since s1 | cfs snapshot receive far'
must_equal /cluster/far/d /tmp/s3
on node1 cfs fs destroy far --force --yes
on node1 cfs snapshot rollback root s1
must_equal /cluster/d /tmp/s1

step "the objects follow the number of replicas"
# The files of the rollback may still be spreading, so an earlier size is no measure.
is_stored_twice()
{
	local twice
	twice=$(on node1 cfs fs show root --json | python3 -c 'import json, sys
s = json.load(sys.stdin)["spreading"]
print(0 if s["leaving"] else 2 * s["bytes"] >> 20)') &&
		((twice >= 40)) && holds objects_mib -ge "$twice" && holds objects_mib -le $((twice * 11 / 10))
}
on node1 cfs fs set root copies=2
eventually 120 "each object is stored twice" is_stored_twice

step "the data comes back while it is changed"
on node1 cfs fs set root spread=off &
large node4 change /cluster/d /tmp/s1 4 60
wait $!
eventually 120 "no object is left" holds objects_mib -eq 0
must_equal /cluster/d /tmp/s1
must_equal /cluster/.snapshots/s3/d /tmp/s3
on node1 cfs scrub --rate 1G root
eventually 60 "the cluster is healthy" is_healthy

step "the objects of a destroyed filesystem are deleted"
on node1 cfs fs create doomed --at /cluster/doomed
on node1 cfs fs set doomed spread=on
large node4 write /cluster/doomed/file 32
on node1 cfs fs destroy doomed --force --yes
eventually 60 "no object is left" holds objects_mib -eq 0

step "cfs fs create warns of one replica, and does not ignore --spread when it is repeated"
said=$(on node1 cfs fs create lone --at /cluster/lone --on node1 --spread on 2>&1)
[[ $said == *"spreads with one replica"* ]] || fail "it said: $said"
must_fail "spreads in another way" on node1 cfs fs create lone --at /cluster/lone --spread off
