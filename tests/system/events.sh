#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The events of nodes and filesystems, and what readers and hooks get when daemons and nodes fail.
# shellcheck disable=SC2016  # The nodes' shells expand these.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/events.sh"
requires_lab
trap lab_cleanup EXIT

followed() { await_line node1 /run/followed "$1"; }
count() { on node1 grep -cE "$1" /run/followed; }
agree() { [[ $(on node2 cat $events) == "$(on node3 cat $events)" ]]; }
data_is_in_sync() { [[ $(says node1 'len(s["filesystems"][1]["in_sync"])') == 3 ]]; }
run_true() { as_user node1 "$1" env -C /cluster cfs run --node "$2" true; }	# UID NODE
signal_daemon() { on "$1" sh -c 'kill "-$1" $(pgrep -x "$2")' sh "$2" "$3"; }	# NODE SIGNAL NAME

lab up 3
eventually 60 "all replicas are in sync" copies_in_sync node1 3
on node1 sh -c 'cd /; for how in "--follow >/run/followed" "--new --json >/run/json"; do
	setsid sh -c "exec setpriv --reuid=1000 cfs events $how" >/dev/null 2>&1 </dev/null &
done'
followed "node-up +node=node3"

step "a read never waits; poll and epoll do"
on node2 python3 - $events <<'END'
import select, subprocess, sys
for poller in select.poll(), select.epoll():
    with open(sys.argv[1], "rb", buffering=0) as f:
        poller.register(f, select.POLLIN)
        assert b"log-start node=node1" in f.read()
        assert not poller.poll(0) or f.read()
        job = subprocess.Popen("cfs run --node node3 true".split(), cwd="/cluster", stdin=subprocess.DEVNULL)
        text = b""
        while b"job-exit node=node3" not in text:
            assert poller.poll()
            more = f.read(7)
            assert more
            text += more
        assert job.wait() == 0 and text.count(b"job-start") == 1, text
with open("/cluster/proc/uptime") as f:
    assert select.select([f], [], [], 0)[0]
END
on node2 grep -rs "job-exit" /cluster/proc/cluster >/dev/null
on node2 sh -c 'cfs events --follow | grep -m1 job-exit'

step "one user cannot take all opens"
on node2 python3 - $events <<'END'
import errno, os, sys
from concurrent.futures import ThreadPoolExecutor
os.seteuid(1000)
with ThreadPoolExecutor(64) as pool:
    opens = [pool.submit(os.open, sys.argv[1], os.O_RDONLY) for _ in range(140)]
assert {o.exception().errno for o in opens if o.exception()} == {errno.EMFILE}
os.seteuid(0)
os.seteuid(1001)
assert open(sys.argv[1]).read()
END

step "filesystems"
on node1 cfs fs create data --at /cluster/data --server node1
eventually 60 "data is in sync" data_is_in_sync
on node1 cfs fs move data node3
followed "fs-created +fs=data"
followed "fs-moved +fs=data from=node1 to=node3"
eventually 10 "two nodes show the same events" agree

step "hidepid hides other users' jobs"
on node2 mount -o remount,hidepid=2 /proc
run_true 1001 node2
run_true 1000 node2
on node2 mount -o remount,hidepid=0 /proc
followed "job-exit +node=node2 .*uid=1000"
await_event node1 "job-exit node=node2 .*uid=1001"
must_be "the number of hidden events shown" "$(count uid=1001)" 0

step "a restart from a checkpoint is a start, and a checkpoint is no move"
pid=$(start_sleeper node1 0)
on node1 cfs checkpoint "$pid" /cluster/saved
on node1 sh -c "echo KILL >/cluster/proc/$pid/signal
	setsid cfs restart --force --node node2 /cluster/saved >/dev/null 2>&1 </dev/null &"
followed "job-start +node=node2 .*command=sleep"
pid=$(on node1 sed -n 's/.*job-start .* pid=\([0-9]*\) .*command=sleep.*/\1/p' /run/followed)
must_be "the restarted job's name" "$(on node1 cat "/cluster/proc/$pid/comm")" sleep
must_be "the number of moves" "$(count ' (pre|post)-move')" 0

step "a job's exit is reported once, after two moves and a restart of cfs-migrated"
pid=$(start_sleeper node1 1000)
on node1 cfs migrate "$pid" node3
on node1 cfs migrate "$pid" node2
followed "post-move +node=node2 pid=$pid"
signal_daemon node2 KILL cfs-migrated
followed "lost +node=node2 reason=cfs-migrated was restarted"
eventually 10 "node2 starts jobs" run_true 0 node2
on node1 sh -c "echo TERM >/cluster/proc/$pid/signal"
followed "job-exit +node=node2 pid=$pid uid=1000 command=sleep .*signal=15"
must_be "the number of exits" "$(count "job-exit .*pid=$pid")" 1

step "a node dies; the hook of a daemon that missed it runs afterwards"
for node in node1 node2; do
	add_hook $node 'echo $CFS_EVENT $CFS_NODE $CFS_FS on $CFS_THIS_NODE >>/run/hooks.log' \
		{node-up,node-down,fs-failover}/log
done
signal_daemon node2 STOP cfs-migrated
lab kill node3
followed "node-down +node=node3"
followed "fs-failover +fs=data from=node3"
followed "replica-lost +fs=data node=node3"
followed "unreachable +node=node3"
await_event node2 "unreachable node=node3"
signal_daemon node2 KILL cfs-migrated
for node in node1 node2; do
	await_line $node /run/hooks.log "^node-down node3 on $node"
	await_line $node /run/hooks.log "^fs-failover data on $node"
done

step "it returns, and reports nothing twice"
lab start node3
await_line node1 /run/hooks.log "^node-up node3"
followed " reachable +node=node3"
eventually 60 "data is in sync" data_is_in_sync
must_be "the number of failovers" "$(count 'fs-failover +fs=data from=node3')" 1
must_be "the number of node3's starts" "$(count 'log-start +node=node3')" 2

step "a node that hangs does not hang a reader"
signal_daemon node3 STOP cfsd
on node2 cfs events | grep -E "unreachable +node=node3"
signal_daemon node3 CONT cfsd

step "hooks in /cluster; a flood of events is counted, and spares those of filesystems"
eventually 30 "node3 is up" is_state node3 UP
on node3 sh -ec "mkdir -p /etc/cfs /cluster/hooks/job-start; ln -s /cluster/hooks $hooks
	cd $hooks/job-start; seq 300 | xargs touch"
overflows() { run_true 0 node3 && has_line node2 $events "lost node=node3 count=[0-9]+ reason=only"; }
eventually 30 "node3's log overflows" overflows
has_line node2 $events "fs-created fs=data"

step "a follower outlives the mount's daemon"
signal_daemon node1 HUP mount.fuse.cfs
followed "lost +reason=the mount's daemon was restarted"
on node1 cat $events >/dev/null
on node1 cfs fs rename data other
followed "fs-renamed +fs=other old_name=data"
must_be "the number of creations" "$(count fs-created)" 1
on node1 cat /run/json | python3 -c '
import json, sys
kinds = [json.loads(line)["event"] for line in sys.stdin]
assert "fs-failover" in kinds and "node-joined" not in kinds, kinds'
