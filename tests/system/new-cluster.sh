#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A new cluster has every feature at once. One that starts at an older level refuses the newer
# features, and is raised one level at a time; cfs status and cfs doctor say what is left to do.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
requires_lab
requires_program python3
requires_program setfacl
trap lab_cleanup EXIT

level_of() { says "$1" 's["level"]'; }
must_say() # TEXT COMMAND...
{
	local said
	said=$("${@:2}" 2>&1) || fail "${*:2} failed: $said"
	[[ $said == *"$1"* ]] || fail "${*:2} said: $said; expected to see: $1"
}
level_findings() # the nodes of the doctor's findings, and their results
{
	{ on node1 cfs doctor --json || true; } | python3 -c 'import json, sys
print(*["%s:%s" % (f["node"], f["result"]) for f in json.load(sys.stdin)["findings"] if f["check"] == "level"])'
}
has_started_again() { [[ $(on node2 pgrep -x mount.fuse.cfs | xargs) != *"$1"* ]]; } # PID

# node1 to node3 are one cluster, and node4 is another.
lab up 4 --level 7 --no-start

step "bad levels"
for level in 6 $((newest_level + 1)) x ''; do
	for verb in init up upgrade; do
		must_fail "from 7 to $newest_level" on node4 cfs $verb --level "$level"
	done
done
must_fail "--level is for a new cluster" on node4 cfs up --level 8 token

step "cfs up makes a complete cluster"
said=$(on node4 sh -c 'cfs up && cfs status && { cfs doctor || true; }' 2>&1) || fail "$said"
[[ $said != *"cfs upgrade"* ]] || fail "a new cluster asks for an upgrade: $said"
must_be "the level" "$(level_of node4)" "$newest_level"
on node4 sh -ec 'cd /cluster; echo text >file; chmod 600 file
	setfacl -m u:2001:r file; setpriv --reuid 2001 --regid 2001 --clear-groups cat file
	chattr +a file
	python3 -c "import os; os.open(\".\", os.O_TMPFILE | os.O_RDWR)"
	cfs token --uses 2; cfs token --revoke all; cfs balance off
	cfs ip add 10.99.0.100; cfs service add web --address 10.99.0.101' >/dev/null
must_say 3600 on node4 cfs fs rebuild-after --json
must_say "at level $newest_level already" on node4 cfs upgrade
on node4 cfs up --level "$newest_level" >/dev/null
must_fail "a level cannot be lowered" on node4 cfs up --level 7
must_say "version 0.2.0 can join" on node4 cfs init --state-dir /tmp/other --address 10.99.0.4:7500 --level 8

step "level 7 refuses what is newer"
lab start node1
lab start node2
must_be "the level" "$(level_of node2)" 7
must_fail "raise the level with cfs upgrade" on node1 cfs up --level 8
must_fail "cfs upgrade" on node1 cfs ip add 10.99.0.100
must_fail "cfs upgrade" on node1 cfs run --ip auto true
must_fail "cfs upgrade" on node1 cfs service add web --address 10.99.0.100
must_fail "cfs upgrade" on node1 env -C /cluster cfs run --pair true
must_fail "cfs upgrade" on node1 cfs balance off

step "cfs status and cfs doctor name the higher level"
# node3 only mounts. The mounts that name acl or noacl have what they asked for.
on node3 cfs join 10.99.0.1 "$(on node1 cfs token)" --name node3 --address 10.99.0.3 >/dev/null
on node3 sh -ec 'mkdir /run/acl /run/noacl; mount -t fuse.cfs cfs /cluster
	for option in acl noacl; do mount -t fuse.cfs -o $option cfs /run/$option; ls /run/$option; done' >/dev/null 2>&1
eventually 30 "two replicas are in sync" copies_in_sync node1 2
verdict=$(says node1 's["health"]')
must_say "can be raised from level 7 to $newest_level" on node1 cfs status
must_be "the JSON" "$(says node1 's["available_level"], s["outdated_mounts"]')" "$newest_level []"
must_be "the doctor's findings" "$(level_findings)" None:warning

step "from 7 to 8"
must_say "can be raised from level 7 to 8" on node1 cfs upgrade --level 8 --dry-run
said=$(on node1 cfs upgrade --level 8 --wait)
[[ $said == *"is raised to level 8"*"MOUNT AGAIN"*"node2: /cluster"* ]] || fail "cfs upgrade said: $said"
must_be "the level" "$(level_of node2)" 8
must_be "a second run" "$(on node1 cfs upgrade --level 8)" "cluster cfs is at level 8 already"
must_fail "a level cannot be lowered" on node1 cfs upgrade --level 7
on node1 cfs balance off

step "they name each mount from level 7, also with a new daemon and a new server"
all="node1:/cluster node2:/cluster node3:/cluster"
eventually 10 "the mounts are listed" outdated_mounts_are node2 "$all"
must_say "node3: /cluster" on node1 cfs status
must_say "node3: /cluster" on node1 setpriv --reuid 65534 --regid 65534 --clear-groups cfs status
must_be "the doctor's findings" "$(level_findings)" "None:warning node1:warning node2:warning node3:warning"
must_be "the verdict" "$(says node1 's["health"]')" "$verdict"
daemon=$(on node2 pgrep -x mount.fuse.cfs)
on node2 sh -c "kill -HUP $daemon"
eventually 10 "the daemon is replaced" has_started_again "$daemon"
on node1 cfs fs move root node2 >/dev/null
eventually 10 "the new server knows them" outdated_mounts_are node1 "$all"
for node in node1 node2 node3; do
	on $node sh -c 'umount /cluster && mount -t fuse.cfs cfs /cluster && ls /cluster' >/dev/null 2>&1
	all=${all#"$node:/cluster"} all=${all# }
	eventually 10 "the mount of $node leaves the list" outdated_mounts_are node1 "$all"
done

step "from 8 to the newest"
must_say "is raised to level $newest_level" on node2 cfs upgrade --wait
must_be "the level" "$(level_of node1)" "$newest_level"
must_be "the JSON" "$(says node1 's["available_level"], s["outdated_mounts"]')" "None []"
must_be "the doctor's findings" "$(level_findings)" ""
