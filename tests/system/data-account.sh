#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The status, the scrub and the commands that wait for or remove data count every byte, also in
# snapshots and on data volumes.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/data-account.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

fill() # FILESYSTEM
{
	on node1 dd if=/dev/urandom of="/cluster/$1/file" bs=1M count=49 conv=fsync status=none
	eventually 90 "the file has spread" holds "$1" 'f["spreading"]["bytes"] >> 20 >= 48'
}

lab up 4
await_health

step "snapshots keep a filesystem from being destroyed"
cfs fs create home --at /cluster/home
on node1 sh -ec 'cd /cluster/home; echo thesis >t; cfs snapshot create home kept --hold; rm t'
must_fail "snapshots: kept; held: 1" cfs fs destroy home
must_be "the old file" "$(on node2 cat /cluster/home/.snapshots/kept/t)" thesis

step "a refused command changes nothing"
cfs fs set home tier=none spread=off
must_fail "no tier" cfs fs set home copies=1 rate=5M tier=typo
must_fail "needs a tier" cfs fs set home spread=on cold-after=1d
must_fail "exists already" cfs fs create home --at /cluster/other --spread on
must_be "the settings" "$(field home 'f["copies"], f["rate"], f["spread"]')" "3 None off"
must_say "snapshots: kept" cfs fs destroy home --force

step "a name that is used again means the new filesystem at once"
must_be "the paths" "$(on node1 sh -ec 'for at in a b c; do
	cfs fs create again --at /cluster/$at --on node1 >&2
	cat /cluster/proc/cluster/cfs/again/path
	cfs fs destroy again >&2
done' | xargs)" "/a /b /c"

step "a killed creation leaves all of a filesystem or nothing"
for ms in 005 010 015 020 030 045 070 100; do
	on node1 timeout -s KILL "0.$ms" cfs fs create cut --at /cluster/cut --on node1 || true
	eventually 30 "the command has ended" on node1 sh -c '! pgrep -f "^cfs fs create"'
	cfs fs show cut >/dev/null 2>&1 || continue
	must_be "after $ms ms" "$(field cut 'f["path"], f["spread"]')" "/cut auto"
	eventually 30 "it is destroyed" cfs fs destroy cut
done

step "more copies count when the spread data has them"
cfs fs create two --at /cluster/two --copies 2
cfs fs set two spread=on spread-after=1s
fill two
cfs fs set two copies=3 rate=1M --no-wait
eventually 30 "the filesystem has its own replicas" holds two 'f["data"]["own_replicas"] == 3'
must_say "two has .* with fewer than 3 replicas" cfs status --check
must_say "^two .* 2/3 " cfs fs list
must_say 'under_replicated_bytes{.*"two"} [1-9]' cfs metrics
must_say "two has .* with fewer than 3 replicas" cfs doctor
cfs fs set two copies=3 rate=none
must_be "after the wait" "$(field two 'f["data"]["to_move"], f["data"]["fewest_replicas"] >= 3')" "0 True"
cfs fs copies remove two "$(field two 'f["in_sync"][0]')"
must_be "what is left to move" "$(field two 'f["data"]["to_move"]')" 0
cfs fs destroy --force two

step "a replica that is only being relocated leaves the scrub complete"
cfs fs create moving --at /cluster/moving --on node1,node2
on node1 dd if=/dev/urandom of=/cluster/moving/file bs=1M count=40 conv=fsync status=none
cfs fs set moving rate=1M copies=2
cfs fs move moving node3 --no-wait
eventually 30 "the third replica is begun" holds moving 'len(f["members"]) == 3'
cfs scrub moving
cfs fs destroy --force moving

step "lost parts count until no file or snapshot needs them"
cfs fs create one --at /cluster/one --on node1
cfs fs set one spread=on spread-after=1s
fill one
await_health
eventually 60 "the scrub is clean" cfs scrub one
# A copy shares its objects, so the snapshot "cut" has the same ones as old blocks.
on node1 mv /cluster/one/file /cluster/one/first
cfs snapshot create one cut
on node1 sh -ec 'cd /cluster/one; cp first file; : >first; cfs sync'
cfs snapshot create one old
for volume in $(says node1 '*[v["name"] for v in s["data_volumes"] if len(v["members"]) == 1]'); do
	[[ $(cfs fs destroy "$volume" 2>&1) != *"of filesystem one"* ]] || break
done
must_say "$volume holds .* of filesystem one" cfs fs destroy --force "$volume"
eventually 30 "the loss is reported" status_says "one has a loss"
must_say "one still lacks" cfs fs acknowledge-loss one
must_fail "Input/output error" on node2 dd if=/cluster/one/file of=/dev/null bs=1M iflag=direct
must_say "filesystem one lacks" cfs status --check
must_fail "/cluster/one/file" cfs scrub one
on node1 sh -ec 'rm /cluster/one/file; cfs sync'
must_fail "MISSING" cfs scrub one
cfs snapshot create one new
names() { [[ $(cfs fs lost-files one 2>&1 | sed -n 's/.*snapshot \(.*\) keeps.*/\1/p' | xargs) == "$*" ]]; }
eventually 30 "lost-files names the snapshots" names cut old
cfs snapshot remove one old
eventually 30 "lost-files names the snapshot with the old blocks" names cut
cfs snapshot remove one cut
eventually 60 "nothing is missing" holds one 'f["data"]["missing"] == 0'
eventually 60 "the scrub is clean" cfs scrub one
await_health
