#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Others' filesystems in the tree: on every node, kept there whatever dies, never their bare junction, and found by moved processes.
# The sources are a directory that all nodes see, and one that each has for itself.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
dir=${CFS_LAB_ROOT:-/var/tmp/cfs-lab}/$CFS_LAB/shared	# It goes with the lab.

as_user() { on "$1" setpriv --reuid 1000 --regid 1000 --clear-groups sh -c "$2"; }
status_has() { [[ $(on node1 cfs status) == *"$1"* ]]; }
no_drift() { ! status_has DRIFT; }
share() { on node1 cfs fs create "$1" --type shared --at "/cluster/$1" --source "${@:2}"; }
mounts() { on "$1" grep -c "$2" /proc/self/mountinfo || true; }

lab up 3
install -d -m 1777 "$dir/data"

step "what is refused"
on node1 install -d -o 1000 /cluster/user
must_fail "only root can read" share data cifs://host/share --options user=u,password=x
must_fail "is not a valid --source" share data /dev/sda
must_fail "users can rename" on node1 cfs fs create data --type shared --source "bind:$dir/data" --at /cluster/user/data

step "a tree like any other, on all nodes"
on node1 mkdir /cluster/old
on node1 cfs run --node node2 sh -c 'touch /cluster/runs; until grep . /cluster/old/data/file 2>/dev/null; do sleep 0.1; done' >"$dir/job" </dev/null &
eventually 10 "a job runs" on node1 test -e /cluster/runs
on node1 cfs fs create data --type shared --source "bind:$dir/data" --at /cluster/old/data \
	--before "echo before >>$dir/\$(hostname)" --after "echo after >>$dir/\$(hostname)"
as_user node2 'cd /cluster/old/data && umask 077 && echo mine >file'
must_be "the file" "$(stat -c %u:%a "$dir/data/file")" 1000:600
must_be "what node3 sees" "$(as_user node3 'cd /cluster/old/data && /bin/pwd && cat file && ls ..' | xargs)" "/cluster/old/data mine data"
wait $!
must_be "what a job from before sees" "$(cat "$dir/job")" mine
must_fail "Permission denied" as_user node3 'ls /run/cfs/shared'
must_fail "source of another" share twice "bind:$dir/data"
must_fail "an external filesystem" on node1 cfs fs move data node2
must_fail "an external filesystem" on node1 cfs fs set data ack=copies
must_fail "an external filesystem" on node1 cfs quota report --fs data
must_fail "an external filesystem" on node1 cfs quota set --fs data --user 1000 1G
must_fail "an external filesystem" on node1 cfs fs copies add data node2
must_fail "exists already" on node1 cfs fs create data --type shared --source bind:/mnt --at /cluster/old/data
on node1 sh -c 'cfs quota report && cfs fs list && cfs fs show data && cfs fs balance'
must_be "its path" "$(on node1 cfs fs list | awk '$1 == "data" { print $2 }')" /old/data
must_be "the JSON" "$(on node1 cfs fs show data --json | grep -c '"mounted"')" 3
status_has "3 of 3 nodes" || fail "cfs status does not list it"
end_if_short

step "it follows its parent, and keeps its place under another name"
on node1 mv /cluster/old /cluster/new
on node2 cat /cluster/new/data/file
must_fail "No such file" on node3 ls /cluster/old/data
on node3 cat /cluster/new/data/file
on node1 cfs fs rename data nas

step "a process goes on with its directory and files, on another node and while daemons die"
cat >"$dir/data/count" <<-'END'
	exec 3>counted 4<count
	n=0
	until [ -e stop ]; do n=$((n + 1)); echo $n >&3; sleep 0.02; done
	echo "$(hostname) $(/bin/pwd)" >ended
END
on node1 sh -c 'cd /cluster/new/data && setsid -f sh count </dev/null >/dev/null 2>&1'
eventually 5 "it counts" test -s "$dir/data/counted"
lab kill node2 cfsd cfs-shared
on node2 pkill -KILL -x mount.fuse.cfs
on node2 cat /cluster/new/data/file
lab start node2
eventually 20 "node2 is back" is_state node2 UP
eventually 10 "it moves" on node1 sh -c 'echo node2 >/cluster/proc/$(pgrep -o -f "^sh count")/goto'
touch "$dir/data/stop"
eventually 5 "it ends" test -s "$dir/data/ended"
must_be "where it ended" "$(cat "$dir/data/ended")" "node2 /cluster/new/data"
must_be "what it counted" "$(xargs <"$dir/data/counted")" "$(seq "$(wc -l <"$dir/data/counted")" | xargs)"
must_be "the commands on node2" "$(xargs <"$dir/node2")" before
on node1 sh -c 'cd /cluster/new/data && setsid -f flock file sleep 1000 </dev/null >/dev/null 2>&1'
eventually 5 "it holds the lock" on node1 pgrep -f '^sleep 1000$' >/dev/null
must_fail foreign-lock on node1 sh -c 'cfs migrate $(pgrep -x flock) node2'
on node1 pkill -f 'sleep 1000$'

step "unmounting and mounting the cluster"
on node3 umount -R /cluster
on node3 sh -c 'mount -t fuse.cfs cfs /cluster && cat /cluster/new/data/file'

step "drift, and nobody gets below a source that is missing"
for node in node1 node2; do on $node mkdir /tmp/own; done
share own bind:/tmp/own
status_has "own on node3: not mounted: mount failed" || fail "node3 is not shown"
status_has "another filesystem than on node" || fail "node1 and node2 pass for the same"
must_fail "Host is down" on node3 touch /cluster/own/x
must_fail "Host is down" on node3 ls /cluster/own
on node3 mkdir /tmp/own
eventually 10 "node3 has it, too" on node3 touch /cluster/own/x 2>/dev/null
on node1 cfs fs destroy own
on node3 test -e /tmp/own/x
on node2 mount -o remount,bind,nosuid /run/cfs/shared/2/mount
eventually 5 "the options differ" status_has "nas on node2: other options than on node"

step "mounted again after it was taken away"
on node2 umount /run/cfs/shared/2/mount
eventually 10 "all are alike again" no_drift
must_be "the commands on node2" "$(xargs <"$dir/node2")" "before after before"

step "a command that hangs holds up nothing"
share slow bind:/mnt --before 'sleep 999' &
eventually 5 "the command runs" on node2 pgrep -f '^sleep 999' >/dev/null
eventually 5 "it is shown" status_has "slow on node2: not mounted yet"
on node1 pkill -f '^cfs fs create slow' || true
wait $! || true
from=$SECONDS
on node2 sh -c 'ls /cluster && echo x >/cluster/x && cat /cluster/new/data/file'
time_bound "seconds for three calls beside a command that hangs" $((SECONDS - from)) 3
hanging=$(on node2 pgrep -f '^sleep 999')
on node2 sh -c 'kill -KILL $(ps -o ppid= -p "$(ps -o pgid= -p "$0" | xargs)")' "$hanging"
eventually 10 "the command ends with its cfs-shared" on node2 test ! -e "/proc/$hanging"
on node1 cfs fs destroy slow

step "destroyed, also where no cfsd ran, and its files stay"
lab kill node3 cfsd cfs-shared
on node1 cfs fs destroy nas
lab start node3
for node in node1 node2 node3; do
	eventually 10 "$node has nothing of it" on $node sh -c '[ -z "$(ls /run/cfs/shared)" ] && ! pgrep -x cfs-shared >/dev/null'
	must_be "the mounts left on $node" "$(mounts $node "$dir")" 0
	must_be "what $node lists" "$(on $node ls /cluster/new)" ""
	must_be "the last command on $node" "$(tail -n 1 "$dir/$node")" after
done
must_be "the file" "$(cat "$dir/data/file")" mine

step "a node that leaves unmounts it"
share last "bind:$dir/data"
on node3 sh -c 'umount -R /cluster && pkill -x cfsd'
eventually 20 "node3 is down" is_state node3 DOWN
eventually 10 "it leaves" on node3 cfs leave
must_be "the mounts left on node3" "$(mounts node3 "$dir")" 0
