#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A cluster of the last release is upgraded node by node as docs/upgrading.md says, downgraded, and
# upgraded again. Then `cfs upgrade` raises its level, if this version has a higher one. All the while
# programs write, keep files open and hold locks, some of them away from their home nodes. Each keeps a
# journal of its acknowledged writes outside the cluster. No write may be lost, and no program may see an error.
# At the end a large file of the old release spreads in place.
#
# Servers with a TCP socket, a Unix socket and local files take part. The old release
# moves them, and the new one moves them again. It also restarts the old release's checkpoints.
#
# The cluster has an added disk, a tier and declared jobs. After each step, the node
# writes spread and cold data and takes a snapshot, and another node reads those of the step before.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/damage.sh"
. "$CFS_SRCDIR/tests/lib/releases.sh"
. "$CFS_SRCDIR/tests/lib/s3.sh"
. "$CFS_SRCDIR/tests/lib/spreading.sh"
. "$CFS_SRCDIR/tests/lib/level9.sh"
requires_lab
requires_program python3
linux_is_at_least 6.9 || skip "needs Linux 6.9, to replace a mount's daemon"

release=9da5e179 level=10	# also upgrade_releases in tests/Makemodule.am
lack=$(requires_level_9) || skip_scene "the disk, the tier, snapshots and declared jobs" "${lack#skipped: }"
uses_storage() { [[ -z $lack ]]; }
nodes=(node1 node2 node3)
diary=$CFS_SRCDIR/tests/lib/diary.py
journal=$CFS_SRCDIR/tests/lib/journal.py
line_server=$CFS_SRCDIR/tests/lib/line_server.py
export ON_LIMIT=1800
declare -A diaries journals	# the pid of each program's `on`, by name
declare -A homes server_pids server_ports
out=$(mktemp -d -p /var/tmp)	# every node sees it
trap 'remove_after_lab "$out"' EXIT
stage_release "$release" "$out/old"
stage_build "$CFS_BUILDDIR" "$out/new"

# ---- the programs ----

start_diary() # NODE
{
	on "$1" "$diary" work "/cluster/$1" "$out/$1.diary" --meet "$out/meet" --limit 600 \
		</dev/null >/dev/null 2>"$out/$1.err" &
	diaries[$1]=$!
}

pid_of() { on "${homes[$1]}" cat "/cluster/$1/pid"; }
has_lines() { (($(grep -c '' "$out/$1.journal") > $2)); }

start_journal() # NAME NODE COMMAND...
{
	: >"$out/$1.journal"
	on "$2" bash -o pipefail -c '"$@" </dev/null 2>&1 | cat >>"$0"' "$out/$1.journal" "${@:3}" &
	journals[$1]=$! homes[$1]=$2
	eventually 30 "$1 writes" goes_on "$1" 0
}

goes_on() # NAME LINES
{
	! grep -qv '^[0-9]*$' "$out/$1.journal" && kill -0 "${journals[$1]}" ||
		fail "$1 has failed: $(tail "$out/$1.journal")"
	has_lines "$1" "$2"
}

diary_position() { stat -c %i.%s "$out/$1.diary" 2>/dev/null || true; }
diary_goes_on() # NODE POSITION
{
	[[ ! -s $out/$1.err ]] && kill -0 "${diaries[$1]}" ||
		fail "the program on $1 has failed: $(cat "$out/$1.err")"
	[[ $(diary_position "$1") != "$2" ]]
}

move() # NAME NODE
{
	local lines
	on "${homes[$1]}" cfs migrate "$(pid_of "$1")" "$2" || fail "$1 did not move to $2"
	lines=$(grep -c '' "$out/$1.journal")
	eventually 30 "$1 writes on $2" goes_on "$1" "$lines"
}

stop_journal() # NAME
{
	local tmp_node=${homes[$1]}
	if [[ $1 == run-* ]]; then
		on "${homes[$1]}" pkill -TERM -f "^cfs run .*/$1\$"
		tmp_node=node3
	else
		on "${homes[$1]}" sh -c "kill -TERM $(pid_of "$1")"
	fi
	wait "${journals[$1]}" || fail "$1 has failed: $(tail "$out/$1.journal")"
	unset "journals[$1]"
	on node3 cmp "/cluster/$1/log" "$out/$1.journal" || fail "the log of $1 differs from its journal"
	must_be "the file of $1 in /tmp" "$(on "$tmp_node" cat "/tmp/$1")" "$(tail -n 1 "$out/$1.journal")"
}

locks_are_held() # NODE
{
	on "$1" python3 - "${!journals[@]}" <<-'END'
		import fcntl, sys
		for name in sys.argv[1:]:
		    if name.startswith("client-"):
		        continue
		    for kind, lock in ("flock", fcntl.flock), ("posix", fcntl.lockf):
		        with open(f"/cluster/{name}/{kind}", "r+") as file:
		            try:
		                lock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
		                sys.exit(f"got the lock of {file.name}")
		            except BlockingIOError:
		                pass
	END
}

all_go_on()
{
	local name
	for name in "${!diaries[@]}"; do
		eventually 30 "the program on $name goes on" diary_goes_on "$name" "$(diary_position "$name")"
	done
	for name in "${!journals[@]}"; do
		eventually 30 "$name goes on" goes_on "$name" "$(grep -c '' "$out/$name.journal")"
	done
}

# ---- servers and checkpoints ----

server_answers() { on node1 "$line_server" where "/run/$1" &>/dev/null; }

# Its home is node1. Each of its two clients keeps one connection, and a journal of the answers.
start_server() # NAME PORT
{
	on node1 env -C / setsid -f sh -c 'exec "$0" serve "$1" "$2" </dev/null >/dev/null 2>&1' "$line_server" "$@"
	eventually 30 "$1 answers" server_answers "$1"
	server_pids[$1]=$(on node1 pgrep -f "line_server.py serve $1 ") server_ports[$1]=$2
	start_journal "client-$1.tcp" node3 "$line_server" count "10.99.0.1:$2"
	start_journal "client-$1.unix" node1 "$line_server" count "/run/$1"
}

server_runs_on() # NAME NODE
{
	local name
	must_be "the node of $1, by TCP" "$(on node3 "$line_server" where "10.99.0.1:${server_ports[$1]}")" "$2"
	must_be "the node of $1, by its Unix socket" "$(on node1 "$line_server" where "/run/$1")" "$2"
	for name in "client-$1".{tcp,unix}; do
		eventually 30 "$name goes on" goes_on "$name" "$(grep -c '' "$out/$name.journal")"
	done
}

move_server() # NAME NODE
{
	on node1 cfs migrate "${server_pids[$1]}" "$2" || fail "$1 did not move to $2"
	server_runs_on "$@"
}

stop_server() # NAME
{
	local kind name
	on node3 pkill -TERM -f "^python3 $line_server count 10.99.0.1:${server_ports[$1]}\$"
	on node1 pkill -TERM -f "^python3 $line_server count /run/$1\$"
	for kind in tcp unix; do
		name=client-$1.$kind
		wait "${journals[$name]}" || fail "$name has failed: $(tail "$out/$name.journal")"
		unset "journals[$name]"
		on node1 cmp "/tmp/$1.$kind" "$out/$name.journal" ||
			fail "the local file of $1 differs from the journal of $name"
	done
	on node1 sh -c "kill -TERM ${server_pids[$1]}"
}

# The job logs the hash of its memory before the checkpoint, and again when the file `go` exists.
save_job() # NAME NODE
{
	local dir=/cluster/$1 pid
	on node1 mkdir "$dir"
	on node1 tee "$dir/job.py" >/dev/null <<-'END'
		import hashlib, os, sys, time
		memory = os.urandom(1 << 20)
		with open("log", "w", buffering=1) as log:
		    print(hashlib.sha256(memory).hexdigest(), file=log)
		    while not os.path.exists("go"):
		        time.sleep(0.1)
		    print(hashlib.sha256(memory).hexdigest(), file=log)
		sys.exit(7)
	END
	on node1 env -C "$dir" setsid -f sh -c 'exec python3 job.py "$0" </dev/null >/dev/null 2>&1' "$1"
	eventually 30 "$1 runs" on node1 test -s "$dir/log"
	pid=$(on node1 pgrep -fx "python3 job.py $1")
	[[ $2 == node1 ]] || on node1 cfs migrate "$pid" "$2"
	on node1 cfs checkpoint "$pid" "$dir/checkpoint"
	on node1 touch "$dir/go"
	eventually 30 "$1 ends" on node1 test ! -e "/proc/$pid"
}

restart_job() # NAME NODE
{
	local dir=/cluster/$1 hash status=0
	hash=$(on node1 head -n 1 "$dir/log")
	on node1 truncate -s 0 "$dir/log"
	on "$2" cfs restart "$dir/checkpoint" </dev/null || status=$?
	must_be "the exit status of $1" "$status" 7
	must_be "the log of $1" "$(on node1 cat "$dir/log")" "$hash"$'\n'"$hash"
}

# ---- snapshots, spread data and the tier ----

round=0

# Each round replaces the file, so the earlier contents stay only in snapshots.
write_round() # NODE
{
	local fs
	round=$((round + 1))
	head -c 3M /dev/urandom >"$out/round$round"
	for fs in spread cold; do
		on "$1" cfs fs move "$fs" "$1" >/dev/null
		on "$1" rm -f "/cluster/$fs/file"
		on "$1" dd if="$out/round$round" of="/cluster/$fs/file" bs=3M conv=fsync status=none
	done
	eventually 60 "the file has spread" has_spread_more_than "$1" spread $((round * (2 << 20) - 1))
	eventually 60 "the file is in the tier" tier_has_at_least $((round * (2 << 20)))
	for fs in spread cold; do on "$1" cfs snapshot create "$fs" "round$round" >/dev/null; done
}

read_round() # NODE ROUND
{
	local fs
	for fs in spread cold; do must_read_as "$1" "/cluster/$fs/.snapshots/round$2/file" "$out/round$2"; done
}

use_storage_and_jobs() # NODE
{
	write_round "$1"
	read_round "${nodes[${1#node} % 3]}" $((round - 1))
	added_disk_is_used || fail "the added disk has no replica"
	job_of_owner restart --wait yearly >/dev/null
	eventually 30 "the scheduled job has run" job_has_run yearly "$round"
	eventually 60 "the declared server runs" declared_server_runs
}
declared_server_runs() { [[ $(for node in "${nodes[@]}"; do running "$node" -u "$JOB_OWNER" -x sleep; done | wc -l) == 1 ]]; }

# ---- the upgrade ----

is_healthy()
{
	[[ $(says "$1" 'all(n["state"] == "UP" for n in s["nodes"]) and
		all(len(f["in_sync"]) == 3 for f in s["filesystems"] + s.get("data_volumes", []))' 2>/dev/null) == True ]]
}
has_stopped() { ! on "$1" pidof cfsd cfs-migrated >/dev/null; }
# A process that runs a replaced file has "(deleted)" behind its path.
mounts_run_installed_program() # NODE COUNT
{
	[[ $(on "$1" sh -c 'for p in $(pgrep -x mount.fuse.cfs); do readlink "/proc/$p/exe"; done' |
		grep -c 'mount.fuse.cfs$') == "$2" ]]
}

switch_node() # NODE old|new [NUMBER OF MOUNTS THAT KEEP THEIR DAEMON]
{
	local mounts
	step "$1 gets the $2 version"
	mounts=$(on "$1" pgrep -cx cfs-holder)
	install_programs "$1" "$out/$2"
	on "$1" pkill -TERM -x cfsd
	eventually 30 "cfsd on $1 has stopped" has_stopped "$1"
	lab start "$1" --no-mount
	on "$1" pkill -HUP -x mount.fuse.cfs
	eventually 30 "the mounts of $1 run the $2 version" mounts_run_installed_program "$1" $((mounts - ${3:-0}))
	eventually 60 "all replicas are in sync" is_healthy "$1"
	all_go_on
	locks_are_held "$1" || fail "$1 does not see all locks"
	! uses_storage || use_storage_and_jobs "$1"
}

# What an administrator and a user do meanwhile, each time between an old and a new node.
use_both_versions() # NAME OLD-NODE NEW-NODE
{
	local node
	step "   commands and moves between $2 (old) and $3 (new)"
	for node in "$2" "$3"; do
		on "$node" sh -ec 'cfs status; cfs fs list; cfs quota report; cfs quota check' >/dev/null ||
			fail "a command failed on $node"
		on "$node" cfs quota set --user 2001 "$((RANDOM + 1))M" >/dev/null
	done
	must_be "a job's host" "$(on "$2" cfs run --node "$3" -- cat /etc/hostname </dev/null)" "$3"
	must_be "a job's host" "$(on "$3" cfs run --node "$2" -- cat /etc/hostname </dev/null)" "$2"
	start_journal "$1-old" "$2" "$journal" "/cluster/$1-old"
	start_journal "$1-new" "$3" "$journal" "/cluster/$1-new"
	move "$1-old" "$3"
	move "$1-new" "$2"
	move "$1-old" "$2"
	move "$1-new" "$3"
	stop_journal "$1-old"
	stop_journal "$1-new"
	on "$2" cfs fs move root "$2" >/dev/null
	on "$2" cfs fs move root "$3" >/dev/null
	on "$3" cfs fs move root "$2" >/dev/null
}

has_newest_level() { [[ $(says "$1" 's["level"]') == "$newest_level" ]]; }

raise_level()
{
	local node waiter
	must_fail "cfs-deputy" on node2 cfs upgrade
	must_be "the level" "$(says node2 's["level"]')" "$level"
	on node2 cfs upgrade --wait=5m </dev/null >"$out/wait" 2>&1 &
	waiter=$!
	eventually 30 "cfs upgrade waits" grep -qs "waiting for" "$out/wait"
	stop_journal moved-by-old
	stop_journal run-by-old
	! uses_storage || job_of_owner restart --wait server
	wait "$waiter" || fail "the level was not raised: $(cat "$out/wait")"
	for node in "${nodes[@]}"; do eventually 30 "$node knows the new level" has_newest_level "$node"; done
}

step "a cluster of $release at level $level, with three filesystems"
if uses_storage; then
	lab up 3 --no-start --disk 1500m	# smaller than the added disk, which then gets the new replicas
	prepare_level_9
else
	lab up 3 --no-start
fi
for node in "${nodes[@]}"; do
	install_programs "$node" "$out/old"
	lab start "$node" --no-mount
done
must_be "the level" "$(says node1 's["level"]')" "$level"
for node in "${nodes[@]}"; do lab start "$node"; done
eventually 60 "all replicas are in sync" is_healthy node1
on node1 mkdir /cluster/node1
on node1 cfs fs create second --at /cluster/node2 --server node2 >/dev/null
on node1 cfs fs create third --at /cluster/node3 --server node1 >/dev/null
on node1 cfs fs set third ack=copies >/dev/null
on node1 cfs quota set --cluster --user 2001 100G >/dev/null
eventually 60 "all replicas are in sync" is_healthy node1
head -c 10000000 /dev/urandom >"$out/large"
on node1 cp "$out/large" /cluster/large
if uses_storage; then
	step "the old release gets a disk, a tier, snapshots and declared jobs"
	use_level_9
	write_round node1
fi
mkdir "$out/meet"
for node in "${nodes[@]}"; do
	start_diary "$node"
	start_journal "on-$node" "$node" "$journal" "/cluster/on-$node"
done
start_journal moved-by-old node1 "$journal" /cluster/moved-by-old
move moved-by-old node2
start_journal run-by-old node2 cfs run --node node3 -- "$journal" /cluster/run-by-old
step "the old release moves two servers, and saves two jobs"
start_server hops 7000
start_server returns 7001
move_server hops node2
move_server returns node3
save_job saved-at-home node1
save_job saved-away node2
on node1 sh -c 'echo stayed >/tmp/input; cd /cluster
	sh -c "until [ -e restarted.go ]; do sleep .3; done; cp /tmp/input /tmp/output" restarted </dev/null >/dev/null 2>&1 &
	sleep 1; cfs checkpoint $! restarted && kill $!; wait
	setsid -f cfs restart --node node2 restarted </dev/null >/dev/null 2>&1'
all_go_on

switch_node node1 new
use_both_versions first node2 node1
switch_node node2 new
switch_node node3 new

step "a job and a mount that the new version starts must survive the way back, too"
start_journal moved-by-new node3 "$journal" /cluster/moved-by-new
move moved-by-new node1
on node2 sh -c 'mkdir /run/second-mount && mount -t fuse.cfs -o log=/var/log/second.log cfs /run/second-mount'
start_journal new-mount node2 "$journal" /run/second-mount/new-mount

# The old version would not serve that mount's loop device, so the new daemon stays.
daemon=$(on node2 pgrep -nx mount.fuse.cfs)
switch_node node2 old 1
eventually 30 "the mount's log says why" on node2 grep -q 'SIGHUP is ignored' /var/log/second.log
on node2 sh -ec "kill -0 $daemon; sync -f /run/second-mount" || fail "the mount of the new version has lost its daemon"
switch_node node3 old
switch_node node1 old

switch_node node3 new
switch_node node2 new
use_both_versions second node1 node2
switch_node node1 new

step "the moved jobs move on"
move moved-by-old node3
move moved-by-new node2
server_runs_on hops node2
server_runs_on returns node3
move_server hops node3
move_server hops node1
move_server returns node1
move_server returns node2
stop_server hops
stop_server returns
step "a job that the old release has restarted on copies of its local files cannot move, and loses nothing"
must_fail "end it and restart its checkpoint" on node2 sh -c 'cfs migrate $(pgrep -of "^sh -c until .* restarted$") node3'
on node1 touch /cluster/restarted.go
eventually 60 "its file comes home" on node1 grep -qs stayed /tmp/output
step "the checkpoints of the old release restart"
restart_job saved-at-home node2
restart_job saved-away node3

if ((level < newest_level)); then
	step "cfs upgrade waits for the jobs that have old helpers, and raises the level"
	raise_level
fi
all_go_on
move moved-by-new node3
switch_node node1 new
step "the old checkpoints restart a second time"
restart_job saved-at-home node1
restart_job saved-away node2

step "the large file of the old release spreads"
start_spreading node1 root
await_spread /cluster/large "${nodes[@]}"
for node in "${nodes[@]}"; do must_read_as "$node" /cluster/large "$out/large"; done

if uses_storage; then
	step "the snapshots of all steps are whole"
	for ((i = 1; i <= round; i++)); do read_round node3 "$i"; done
	eventually 60 "a scrub is clean" scrub_is_clean node1 spread cold
	eventually 60 "the cluster is healthy" on node1 cfs status --check >/dev/null
fi

step "every acknowledged write is there"
all_go_on
locks_are_held node1 || fail "node1 does not see all locks"
for name in "${!journals[@]}"; do stop_journal "$name"; done
for node in "${nodes[@]}"; do
	on "$node" pkill -TERM -f "^python3 $diary work"
	wait "${diaries[$node]}" || fail "the program on $node has failed: $(cat "$out/$node.err")"
done
for i in 0 1 2; do
	node=${nodes[i]}
	on "${nodes[i - 1]}" "$diary" verify "/cluster/$node" "$out/$node.diary" ||
		fail "the files of $node contradict its journal"
done
must_be "the counter that all nodes raise under a lock" "$((10#$(on node1 cat /cluster/counter)))" \
	"$(cat "$out"/meet/*.count | tr -dc + | wc -c)"
on node1 cfs quota check >/dev/null || fail "the usage differs from the sum of the files"
step "$(cat "$out"/*.journal | wc -l) lines in the journals"
