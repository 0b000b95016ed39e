#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A limit for the whole cluster is as exact as one in a filesystem: three nodes write against it in three filesystems while
# servers die and hand over. Then a filesystem that is made later, groups, root's chown, soft limits,
# and a filesystem that is away or destroyed.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
out=$(mktemp -d)
quota=$CFS_SRCDIR/tests/lib/quota.py

as() { on "$1" setpriv --reuid "$2" --regid "$2" --clear-groups -- "${@:3}"; }	# NODE UID COMMAND...
fill() { as "$1" "$2" dd if=/dev/zero of="$3" bs=4k count="$4" status=none; }	# NODE UID FILE BLOCKS
# sums NODE UID OPTION...: bytes used and their hard limit, as that user is told
sums() { as "$1" "$2" cfs quota show --cluster --json "${@:3}" | python3 -c 'import json, sys; b = json.load(sys.stdin)[0]["bytes"]; print(b["used"], b["hard"])'; }
boot_of() { on "$1" cat /proc/sys/kernel/random/boot_id; }
all_in_sync() { [[ $(says node1 'min(len(f["in_sync"]) for f in s["filesystems"])') == 3 ]]; }

lab up 3
on node1 sh -c 'cfs fs create a --at /cluster/a --server node2 && cfs fs create b --at /cluster/b --server node3'
on node1 mkdir -m 777 /cluster/d /cluster/a/d /cluster/b/d
dirs=(/cluster/d /cluster/a/d /cluster/b/d)
eventually 30 "all copies are in sync" all_in_sync

step "what cannot hold for the cluster is refused"
must_fail "a tree lies in one filesystem" on node1 cfs quota set --cluster --tree /cluster/d 1M
must_fail "defaults hold for one filesystem" on node1 cfs quota set --cluster --default-user 1M
must_fail "only root sets limits" as node1 1000 cfs quota set --cluster --user 1000 1M

step "three nodes against one limit in three filesystems, whose servers die and hand over"
on node2 cfs quota set --cluster --user 1000 2000k --files 30
writers=()
for n in 1 2 3; do
	for i in 0 1; do
		on node$n python3 "$quota" fill "${dirs[(n + i) % 3]}" 1000 "$(short_or_full 2 9)" $i >"$out/calls.$n.$i" &
		writers+=($!)
	done
done
sleep 1
on node1 sh -c 'cfs fs move root node2 && cfs fs move a node1'
for node in $(short_or_full "" "node2 node3"); do
	sleep 1
	lab kill $node cfsd
	lab start $node
	eventually 30 "all copies are in sync" all_in_sync
done
for pid in "${writers[@]}"; do wait "$pid" || fail "a writer saw an error"; done
if [[ $(boot_of node1) == "$(boot_of node2)" ]]; then
	cat "$out"/calls.* | python3 "$quota" judge $((2000 * 1024)) 30
else
	# Separate machines have no common clock that could order the calls, so only their sum is judged.
	must_be "whether blocks and files were refused, and are within the limit" "$(awk '
		$5 == "done" { used[$3] += $4 }
		$5 == "refused" { refused[$3] = 1 }
		END { print refused["blocks"], refused["inodes"], used["blocks"] <= 500, used["inodes"] <= 30 }' "$out"/calls.*)" "1 1 1 1"
fi

step "it ends exactly at the limit, in a filesystem that is made now, too"
on node1 sh -c 'cfs fs create c --at /cluster/c --on node3 && mkdir -m 777 /cluster/c/d && rm /cluster/d/* /cluster/a/d/* /cluster/b/d/*'
dirs+=(/cluster/c/d)
writers=()
for i in 0 1 2 3; do
	fill node$((i % 3 + 1)) 1000 "${dirs[i]}/rest" 501 2>/dev/null &
	writers+=($!)
done
for pid in "${writers[@]}"; do ! wait "$pid" || fail "a writer was not stopped"; done
must_be "what the user is told" "$(sums node3 1000 --user 1000)" "2048000 2048000"
[[ $(on node1 cfs quota report) == *"whole cluster:"*FULL*"filesystem a:"* ]] || fail "the report has no sums"
[[ $(as node1 1001 cat /cluster/proc/cluster/cfs/root/quota) != *cluster-user* ]] || fail "one user sees another's limit"
for fs in root a b c; do on node1 cfs quota check --fs $fs; done
on node1 cfs quota set --cluster --user 1000 none --files none
fill node1 1000 /cluster/a/d/more 10 || fail "a limit that has ended still holds"
end_if_short "$out"

step "a group's limit counts what was there, and what root gives"
fill node1 1001 /cluster/a/d/before 100
[[ $(on node3 cfs quota set --cluster --group 1001 1M) == *"holding 400"* ]] || fail "what was there is not counted"
must_fail "quota exceeded" fill node2 1001 /cluster/b/d/group 157
on node1 sh -c 'head -c 1M /dev/zero >/cluster/d/gift && chown 1001:1001 /cluster/d/gift'
must_be "what the group holds" "$(sums node1 1001 --group 1001)" "2097152 1048576"
on node1 rm /cluster/b/d/group
must_fail "quota exceeded" fill node2 1001 /cluster/c/d/group 1

step "a soft limit may be exceeded for a while"
on node1 sh -c 'cfs quota grace 5s && cfs quota set --cluster --user 1002 --soft 40k'
fill node1 1002 /cluster/a/d/soft 8
fill node2 1002 /cluster/b/d/soft 8
eventually 10 "the grace ends" eval '! as node2 1002 sh -c "head -c 4k /dev/zero >>/cluster/b/d/soft" 2>/dev/null'
must_fail "quota exceeded" fill node3 1002 /cluster/d/soft 1
as node2 1002 truncate -s 0 /cluster/b/d/soft
fill node3 1002 /cluster/d/soft 8 || fail "no new grace after less was used"

step "who needs what a filesystem without a server may hold waits for it; one that is destroyed holds nothing"
on node1 cfs quota set --cluster --user 1003 400k
fill node1 1003 /cluster/c/d/held 40
lab kill node3 cfsd
fill node1 1003 /cluster/a/d/small 5 || fail "what fits anyway is refused"
fill node1 1003 /cluster/a/d/large 55 &
waiting=$!
on node2 sh -c 'echo "cluster-user 1004 0 4096 0 0" >/cluster/proc/cluster/cfs/root/quota'
sleep 1.5
kill -0 $waiting || fail "it was decided without the filesystem"
is_pending() { [[ $(on node2 grep "^cluster-user 1004" /cluster/proc/cluster/cfs/root/quota) == *pending ]]; }
is_pending || fail "a limit is said to be in force that one filesystem has not heard of"
! report=$(on node2 cfs quota report) || fail "a report that lacks a filesystem is said to be whole"
[[ $report == *"filesystem a:"* ]] || fail "one filesystem without a server hides all others"
lab start node3
wait $waiting || fail "what fits is refused"
eventually 10 "the limit is in force" eval '! is_pending'
must_fail "quota exceeded" fill node1 1003 /cluster/a/d/freed 1
on node1 cfs fs destroy c --force --yes
fill node1 1003 /cluster/a/d/freed 40 || fail "a destroyed filesystem still counts"
must_fail "quota exceeded" fill node1 1003 /cluster/b/d/freed 1
rm -r "$out"
