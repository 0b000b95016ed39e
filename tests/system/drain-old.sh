#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A drain warns of a node that is too old or down. A reboot then does the harm.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
requires_lab
requires_program pgrep
stage=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$stage"' EXIT
stage_release 7b423747 "$stage/0.2.0"
stage_release 19acdda "$stage/0.1.0"
trap 'remove_after_lab "$stage"' EXIT

runs() { on "$1" pgrep -fx "sh $2" >/dev/null; } # NODE NAME
has_ended() { ! runs "$@"; }
send_away() # NODE NAME SCRIPT REDIRECTION
{
	on node2 sh -c 'echo "$1" >/cluster/w/$0' "$2" "$3"
	on node2 setsid -f setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/w \
		sh -c "exec </dev/null >/dev/null 2>&1; sh $2 $4"
	eventually 30 "$2 runs" runs node2 "$2"
	on node2 cfs migrate "$(on node2 pgrep -ofx "sh $2")" "$1"
}
drain_warns() # TEXT
{
	said=$(on node1 cfs drain --processes --dry-run node2 2>&1) && fail "the drain sees no risk: $said"
	[[ $said == *"warning: $1"* ]]
}

lab up 3 --level 7 --no-start
install_programs node2 "$stage/0.2.0"
install_programs node3 "$stage/0.1.0"
for node in node1 node2 node3; do lab start $node; done
eventually 60 "three replicas are in sync" copies_in_sync node1 3
on node2 sh -c 'install -d -o 1234 /cluster/w; echo input >/tmp/input; chown 1234 /tmp/input'
sleep 0.2 # A file that is as young as the job counts as its own, and would survive the reboot.
send_away node1 reader 'until [ -e go ]; do sleep 1; done; cat /tmp/input 2>&1' '>>result'
send_away node3 writer 'while echo more; do sleep 1; done' '| cat >written'

step "one node is too old to save /tmp, and another to list its jobs"
drain_warns "the CFS on node2 is too old to save the jobs' files in /tmp" || fail "$said"
drain_warns "cannot check the processes on node3: its CFS is too old" || fail "$said"
[[ $said != *SIGPIPE* ]] || fail "the drain knows of the writer: $said"

step "a node that is down still runs its job"
lab kill node3 cfsd cfs-migrated
eventually 60 "node3 is down" on node1 grep -q 'node3.*DOWN' /cluster/proc/cluster/members
said=$(on node1 cfs drain --processes --dry-run node3 2>&1) && fail "the drain sees no risk: $said"
[[ $said == *"warning: cannot check the processes on node3: it is down"* ]] || fail "$said"
runs node3 writer || fail "the job has ended with the daemons"
lab start node3
eventually 60 "three replicas are in sync" copies_in_sync node1 3
runs node3 writer || fail "the job has ended before the reboot"
size=$(on node1 stat -c %s /cluster/w/written)
eventually 60 "the writer's output arrives again" on node1 sh -c '[ "$(stat -c %s /cluster/w/written)" -gt $((10 + $0)) ]' "$size"

step "node2 shuts down and boots: the unlisted job ends, and the other misses its file"
on node2 sh -c ': >/run/cfs/shutting-down; pkill -STOP -x cfsd; pkill -x cfs-migrated'
eventually 30 "cfs-migrated has stopped" on node2 sh -c '! pgrep -r R,S,D -x cfs-migrated >/dev/null'
lab crash node2
eventually 60 "node2 is down" on node1 grep -q 'node2.*DOWN' /cluster/proc/cluster/members
on node2 sh -c 'rm /tmp/input /run/cfs/shutting-down; cat /proc/sys/kernel/random/uuid >/run/boot
	mount --bind /run/boot /proc/sys/kernel/random/boot_id'
lab start node2
on node1 touch /cluster/w/go
eventually 90 "the reader has tried" on node1 test -s /cluster/w/result
said=$(on node1 cat /cluster/w/result)
[[ $said == *"No such file"* ]] || fail "the reader does not miss its file: $said"
eventually 120 "the writer ends" has_ended node3 writer
