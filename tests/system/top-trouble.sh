#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs top answers keys while a move hangs, the mount hangs or a node fails, and summarises a
# thousand nodes.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
. "$CFS_SRCDIR/tests/lib/screen.sh"
trap screen_cleanup EXIT

is_stopped() { on "$1" pgrep -x -r T cfs-migrated >/dev/null; }
signal_daemon() { on "$1" sh -c "kill -$2 \$(pidof $3)"; }	# NODE SIGNAL PROGRAM
runs_on() { [[ $(on node1 cat "/cluster/proc/$pid/where") == "$1" ]]; }
must_answer_keys()
{
	press '?'
	shows 'Any key returns'
	press x
	shows 'q quit'
}

lab up 3 --no-start
lab start node1
for node in node2 node3; do CFS_FAULT=move_target_restored:stop lab start "$node"; done
eventually 60 "three replicas are in sync" copies_in_sync node1 3
pid=$(on node1 sh -c 'cd /; setsid sleep 7001 >/dev/null 2>&1 </dev/null & echo $((4194304 + $!))')

step "a move that hangs can be cancelled"
screen_start cfs top --delay 1 --filter "$pid sleep" --sort pid
shows "^> *$pid node1"
press m node3 Enter
eventually 30 "cfs-migrated stops on node3" is_stopped node3
shows "Moving $pid to node3: [1-9][0-9]*% sent"
must_answer_keys
press c
shows "Cannot move $pid to node3: .*cancel"
signal_daemon node3 CONT cfs-migrated

step "a move goes on after q"
press m node2 Enter
eventually 30 "cfs-migrated stops on node2" is_stopped node2
press q
shows "the move of $pid to node2 has not ended yet"
signal_daemon node2 CONT cfs-migrated
eventually 30 "the process arrives" runs_on node2

step "the obstacles of a move"
on node1 sh -c 'cd /; setsid sleep 7002 >/dev/null 2>&1 </dev/null 3>/etc/in-use &'
screen_start cfs top --delay 1
press / "sleep 7002" Enter
shows '^>.*sleep 7002'
press m node2 Enter
shows 'local-file .*/etc/in-use'
press 2
shows '\[2 Nodes\]'
shows 'local-file .*/etc/in-use'
press 1 m Enter
shows 'Cannot move [0-9]+ to best: local-file|now runs on node1'
press '='

step "an external filesystem is no problem"
on node1 cfs fs create data --type shared --source bind:/usr/share/man --at /cluster/data
press 3
shows '^.data +external'
press 1

step "the mount hangs"
signal_daemon node1 STOP mount.fuse.cfs
shows 'Not current: waiting for /cluster/proc'
must_answer_keys
signal_daemon node1 CONT mount.fuse.cfs
hides 'Not current'

step "a node fails and returns"
lab cut node3
must_answer_keys
shows '^!node3 +down +- ' -S 3 -E 3
shows '2 of 3 nodes up'
shows '^!.* 1 degraded \(root\)'
lab heal node3
shows '3 of 3 nodes up'
press q

step "a thousand nodes, as plain files in the place of /cluster/proc"
on node1 python3 -c '
from pathlib import Path
top = Path("/tmp/many")
(top / "cluster/cfs").mkdir(parents=True)
(top / "cluster/name").write_text("many\n")
with open(top / "cluster/members", "w") as members:
    for i in range(1, 1001):
        print(i, f"n{i}", "DOWN" if i == 777 else "UP", "127.0.0.1", 7480, file=members)
        if i != 900:
            (top / f"nodes/n{i}").mkdir(parents=True)
            (top / f"nodes/n{i}/stat").write_text("cpu 1 0 0 1\ncpu0 1 0 0 1\n")
            (top / f"nodes/n{i}/meminfo").write_text("MemTotal: 4096 kB\nMemAvailable: 1024 kB\n")'
screen_start unshare --mount sh -c 'mount --bind /tmp/many /cluster/proc && exec cfs top'
shows '^ total +998/1000 up +998 .* 75% '
shows '^!n777 +down' -S 3 -E 3
shows '^!n900 +no-answer' -S 4 -E 4
shows '995 more nodes'
press 2 End
shows '^>n1000 +up'
