#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Restores after which no node can repair the others: the only voter from a time when it had no
# vote, and all nodes at once under mounts that keep running.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program mkfs.ext4
trap lab_cleanup EXIT

stop() # NODE
{
	on "$1" pkill -TERM -x cfsd
	eventually 60 "cfsd has ended on $1" on "$1" sh -c '! pgrep -x cfsd >/dev/null'
}
# The voter comes last, so that the other node is there when it compares the copies.
start_both()
{
	lab start node1
	lab start node2
}
back_up() # NODE, without the files that its mount may be writing
{
	on "$1" sh -ec 'rm -rf /tmp/backup; mkdir /tmp/backup; cd /var/lib/cfs
		for f in *; do case $f in config.l*) ;; *) cp -a "$f" /tmp/backup ;; esac; done'
}
restore() { on "$1" sh -ec 'rm -rf /var/lib/cfs/*; cp -a /tmp/backup/. /var/lib/cfs'; }
put() { on "$1" sh -ec "echo $2 >/cluster/$2; sync /cluster/$2 /cluster"; } # NODE NAME
# A wait for a server can be interrupted only by SIGKILL.
lists() { [[ $(on "$1" timeout -s KILL 250 ls /cluster | xargs) == "$2" ]]; } # NODE NAMES
logged() { lab log "$1" "$2" | grep "$3" >/dev/null; }			     # NODE FILE TEXT
settled() { [[ $(says node1 "len(f['in_sync']), s['leader']" 2>/dev/null) == "2 $1" ]]; } # LEADER

lab up 2 --disk ext4:300m
eventually 60 "two copies" settled node1

step "the only voter, from a backup in which the other node votes"
put node1 first
stop node2
back_up node2
lab start node2
eventually 60 "two copies" settled node1
stop node1
lab start node1
eventually 60 "node2 has the vote" settled node2
put node1 second
lab lose-power node1 node2
restore node2
start_both
eventually 60 "two copies" settled node2
for node in node1 node2; do
	lists "$node" "first second" || fail "$node does not list both files"
done
eventually 60 "two copies" settled node2
logged node2 cfsd.log "went back in time: another node has" || fail "node2 does not say so"

step "a loss of power alone, which no log may take for a restore"
lab lose-power node1 node2
start_both
put node1 third
eventually 60 "two copies" settled node2
must_fail "changes were lost" on node1 cfs sync

step "all nodes, under running mounts"
stop node1
stop node2
back_up node1
back_up node2
start_both
eventually 60 "two copies" settled node2
# The copies have been compared, although node1 leaves again at once. The last step reads the logs.
stop node1
sleep 3
lab start node1
eventually 60 "two copies" settled node2
# Each move takes the lost history further than the restored cluster gets by itself.
for _ in 1 2 3 4 5 6; do
	on node1 sh -ec 'cfs fs move root node1; cfs fs move root node2' >/dev/null
done
on node1 cfs fs create later --at /cluster/later >/dev/null
on node1 sh -ec 'echo lost >/cluster/later/file; cfs sync'
on node1 sh -c 'exec 3</cluster/later/file
	(until test -e /tmp/go; do sleep 0.1; done; cat <&3; touch /tmp/ended) >/tmp/read 2>&1 &'
on node1 cfs fs move root node1 >/dev/null
for node in node1 node2; do put "$node" lost; done
for node in node2 node1; do
	! logged "$node" mount.log "went back in time" || fail "the mount of $node sees a restore"
	lab kill "$node" cfsd
done
restore node1
restore node2
start_both
for node in node1 node2; do
	lists "$node" "first second third" || fail "the mount of $node does not show the backup"
	eventually 60 "the mount of $node says why" logged "$node" mount.log "went back in time"
done
on node1 touch /tmp/go
eventually 60 "a read in a filesystem that the backup lacks ends" on node1 test -e /tmp/ended
on node1 grep -q "Stale file handle" /tmp/read || fail "it gave: $(on node1 cat /tmp/read)"
must_fail "changes were lost" on node1 cfs sync
put node2 fourth
lists node1 "first fourth second third" || fail "node1 does not see a new file"

step "the only copy in sync says that nothing confirms it while the other member is down"
eventually 60 "two copies" settled node2
for node in node1 node2; do
	! logged "$node" cfsd.log "nothing confirms" || fail "$node doubts a copy that was compared"
done
stop node1
stop node2
lab start node2
eventually 60 "node2 says so" logged node2 cfsd.log "nothing confirms"
