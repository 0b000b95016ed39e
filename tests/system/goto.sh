#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Processes move between real nodes: programs that check themselves go round three nodes, a job keeps its pid, output,
# input and exit status over CFS_MOVES (20) moves, and what cannot be moved is refused with its reason and runs on.  How long
# a process stands still: frozen.sh; more moves: moves.sh.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT
moves=${CFS_MOVES:-$(short_or_full 3 20)}
bin=${CFS_BUILDDIR:-$CFS_SRCDIR/build}/tests
out=$(mktemp -d)

cpid() { echo $((${1#node} * 4194304 + $2)); } # NODE PID
goto() { on "$1" sh -c "echo $3 >/cluster/proc/$2/goto"; } # ASKED CPID TARGET
where() { on "$1" cat "/cluster/proc/$2/where"; }
pid_of_job() { sed -n 's/^pid //p' "$1"; }
has_pid() { [[ -n $(pid_of_job "$1") ]]; }
round() { echo "node$((($1 % 3) + 1))"; } # 1 -> node2, 2 -> node3, 3 -> node1

move_programs() # MOVES-OF-EACH
{
	for program in move_file move_threads move_tree move_signals move_fds move_maps move_attrs move_rings; do
		if [[ $program == move_rings && $(on node1 "$bin/migrate/$program" 0) == *io_uring_setup* ]]; then
			skip_scene "$program" "needs a kernel with io_uring"
			continue
		fi
		step "$program: $1 moves"
		on node1 cfs run -- sh -c "cd /cluster/w; echo pid \$\$; exec $bin/migrate/$program 300" >"$out/$program" &
		job=$!
		eventually 10 "$program has started" has_pid "$out/$program"
		pid=$(pid_of_job "$out/$program")
		for ((i = 1; i <= $1; i++)); do
			goto node1 "$(cpid node1 "$pid")" "$(round "$i")" || fail "move $i of $program"
		done
		on node1 touch /cluster/w/moved
		wait "$job" || fail "$program: $(cat "$out/$program")"
		must_be "its verdict" "$(tail -n 1 "$out/$program")" PASS
		on node1 rm /cluster/w/moved
	done
}

lab up 3
on node1 mkdir /cluster/w

step "a job of cfs run: $moves moves with input and output"
{ i=0; until [[ -e $out/moved ]]; do echo "line $((++i))"; sleep 0.03; done; echo "$i" >"$out/lines"; } |
	ON_LIMIT=1200 on node2 cfs run --node node1 -- sh -c \
		'cd /cluster/w; echo pid $$; while read -r l; do n=$((n + 1)); echo "$l by $$"; done; echo "read $n" >&2; exit 42' \
	>"$out/run" 2>"$out/run.err" &
job=$!
eventually 10 "the job has started" has_pid "$out/run"
pid=$(pid_of_job "$out/run")
job_cpid=$(cpid node1 "$pid")
for ((i = 1; i <= moves; i++)); do
	goto node3 "$job_cpid" "$(round "$i")" || fail "move $i to $(round "$i")"
done
must_be "the job's place" "$(where node2 "$job_cpid")" "$(round "$moves")"
touch "$out/moved"
status=0
wait "$job" || status=$?
must_be "its exit status" "$status" 42
lines=$(cat "$out/lines")
for ((i = 1; i <= lines; i++)); do echo "line $i by $pid"; done >"$out/expected"
sed 1d "$out/run" | cmp - "$out/expected" || fail "its output is not what it was given"
must_be "its stderr" "$(cat "$out/run.err")" "read $lines"
! is_short || move_programs 1
end_if_short "$out"

step "signals to cfs run are the job's, but for those it was told to ignore"
run_and_signal() # COMMAND...: the exit status of a cfs run that got SIGHUP, and of the job when it ignores that
{
	on node1 bash -c 'rm -f /cluster/w/up; "$@" cfs run --node node3 -- sh -c "trap \"exit 5\" TERM; : >/cluster/w/up; while :; do sleep 0.1; done" &
		until [ -e /cluster/w/up ]; do sleep 0.1; done
		kill -HUP $!; sleep 1; kill -TERM $!; wait $!; echo $?' bash "$@" 2>/dev/null
}
must_be "the exit status after SIGHUP" "$(run_and_signal)" 129
must_be "the exit status under nohup" "$(run_and_signal nohup)" 5

step "a cfs run is killed, and so is its job; when its node dies, that hears of it in a minute, looked at below"
on node2 cfs run --node node1 -- sleep 12345 &
orphan() { on "$1" pgrep -f '^sleep 12345' >/dev/null; }
eventually 10 "the job has started" orphan node1
not_orphan() { ! orphan node1; }
on node2 pkill -KILL -f '^cfs run .*12345'
eventually 5 "it ends with its cfs run" not_orphan
on node2 cfs run --node node1 -- sleep 12345 &
eventually 10 "the job has started" orphan node1
orphaned=$SECONDS
on node2 pkill -KILL -x cfs-deputy

step "a job killed by a signal, after a move"
on node1 cfs run -- sh -c 'echo pid $$; exec sleep 1000' >"$out/killed" &
job=$!
eventually 10 "the job has started" has_pid "$out/killed"
pid=$(pid_of_job "$out/killed")
goto node1 "$pid" node2
on node2 pkill -9 -x sleep
status=0
wait "$job" || status=$?
must_be "its exit status" "$status" 137

step "nobody reads a job's output any more: it ends as in a pipe, also after a move"
must_be "what is said and the exit status" \
	"$(on node1 bash -c 'timeout 200 cfs run --node node3 yes | head -n 1; echo "${PIPESTATUS[0]}"')" $'y\n141'
must_be "its own status when only its stderr is closed" \
	"$(on node1 bash -c 'timeout 200 cfs run -- sh -c "yes >&2; echo on; exit 3" 2> >(head -n 1 >&2); echo $?' 2>/dev/null)" $'on\n3'
: >"$out/piped"
{
	on node1 cfs run -- sh -c 'echo pid $$; while ! [ -e /cluster/w/piped ]; do sleep 0.1; done; exec yes' || echo $? >"$out/status"
} | { read -r line; echo "$line" >"$out/piped"; read -r line; } &
job=$!
eventually 10 "the job has started" has_pid "$out/piped"
goto node1 "$(pid_of_job "$out/piped")" node2
on node1 touch /cluster/w/piped
wait "$job"
ended_with() { [[ $(cat "$out/status" 2>/dev/null) == "$1" ]]; }
eventually 10 "it ends by SIGPIPE" ended_with 141

step "a slow reader keeps no signal back, and our standard streams stay as they were"
must_be "what the reader saw" "$(on node1 bash -c '{ timeout 200 cfs run sh -c "trap \": >/cluster/w/ended\" TERM; : >/cluster/w/traps; yes" &
	until [ -e /cluster/w/traps ]; do sleep 0.1; done; sleep 1; kill $!; wait; } | {
	for i in {1..1200}; do [ -e /cluster/w/ended ] && echo ended && break; sleep 0.1; done; }')" ended
on node1 sh -c 'mkdir /cluster/w/bin && ln -s /bin/echo /cluster/w/bin/hostname'
must_be "a program in the job's PATH, and one in the node's" \
	"$(on node1 sh -c 'cfs=$(command -v cfs); export PATH=/cluster/w/bin; $cfs run hostname own; $cfs run uname -n')" $'own\nnode1'
must_be "the sum of much output" "$(on node1 bash -c 'cfs run seq 200000 | { sleep 1; md5sum; }')" "$(seq 200000 | md5sum)"
must_be "O_NONBLOCK of its stdin" "$(sleep 3 | on node1 bash -c 'cfs run true
	python3 -c "import fcntl, os; print(fcntl.fcntl(0, fcntl.F_GETFL) & os.O_NONBLOCK)"')" 0

move_programs 6

ended() { ! on node1 pgrep -x "$1" >/dev/null; }
counts_or_ended() { on node1 test -s /cluster/w/count || ended 'setsid|refuse'; }
has_reason() { cantmove=$(on node1 cat "/cluster/proc/$pid/cantmove") && [[ -n $cantmove ]]; }
counts_on() { [[ $(on node1 cat /cluster/w/count) > "$before" ]]; }

for kind in io_uring device tty socket socket.icmp local-file pidfd shared-offset shared-map ext-unix-socket ptraced vfork \
	zombie-leader; do
	step "refused: $kind"
	on node1 sh -c "cd /cluster/w && umask 0; rm -f count; : >count; setsid -f $bin/migrate/refuse $kind /cluster/w/count </dev/null >/dev/null 2>&1"
	eventually 5 "it counts, or has given up" counts_or_ended
	pid=$(on node1 pgrep -xo refuse) || { skip_scene "the refusal of $kind" "needs a kernel that offers it"; continue; }
	eventually 5 "cantmove has a reason" has_reason
	must_be "the number of reasons in $cantmove" "$(grep -c . <<<"$cantmove")" 1
	[[ $cantmove == "${kind%.*} "* ]] || fail "cantmove says: $cantmove"
	must_fail "${kind%.*}" on node1 cfs migrate "$pid" node2
	before=$(on node1 cat /cluster/w/count)
	eventually 5 "it runs on" counts_on
	on node1 kill -TERM "$pid"
	eventually 5 "it ends" ended refuse
done

step "the job whose cfs run is gone"
orphan node1 || ((SECONDS - orphaned > 50)) || fail "it ended after $((SECONDS - orphaned)) s: a link may be cut for longer"
eventually 80 "it gets SIGHUP" not_orphan

step "the number of a process that left is not given away"
number_is_kept() { [[ $(on node1 readlink "/proc/$1/exe") == */cfs-stub ]]; }
number_is_free() { ! on node1 test -e "/proc/$1"; }
new_pid() { on node1 sh -c "echo $(($1 - 1)) >/proc/sys/kernel/ns_last_pid; sh -c 'echo \$\$'"; }
on node1 sh -c "cd /cluster/w && setsid -f sh -c '$bin/lib/ticker 1 /cluster/w/gap.n; :' </dev/null >/dev/null 2>&1"
eventually 5 "the ticker runs" on node1 test -e /cluster/w/gap.n
pid=$(on node1 pgrep -xn ticker)
parent=$(on node1 ps -o ppid= -p "$pid" | tr -d ' ')	# has a stub in its place
goto node1 "$parent" node3
eventually 5 "node1 keeps number $pid" number_is_kept "$pid"
[[ $(new_pid "$pid") != "$pid" ]] || fail "another process got number $pid"
must_be "its lines in ps" "$(on node2 globalview ps -eo pid,comm | grep -c "^ *$(cpid node1 "$pid") ")" 1
on node1 pkill -KILL -x cfs-migrated
eventually 10 "its successor keeps it, too" number_is_kept "$pid"
eventually 10 "the successor takes it back" goto node2 "$(cpid node1 "$parent")" node1
must_be "its lines in ps" "$(on node2 globalview ps -eo pid,comm | grep -c "^ *$(cpid node1 "$pid") ")" 1
number_is_kept "$pid" || fail "number $pid is not kept while the process is back"
on node1 pkill -TERM -x ticker
eventually 5 "the number is free again" number_is_free "$pid"

step "unknown and unreachable nodes"
on node1 sh -c "cd /cluster/w && setsid -f $bin/lib/ticker 1 /cluster/w/gap </dev/null >/dev/null 2>&1"
eventually 5 "the ticker runs" on node1 test -e /cluster/w/gap
pid=$(on node1 pgrep -xn ticker)
must_fail "no node node9" on node1 cfs migrate "$pid" node9
must_fail "no such process" on node1 cfs migrate 999999 node2
lab kill node3
must_fail node3 on node1 cfs migrate "$pid" node3
must_be "its place" "$(where node1 "$pid")" node1
on node1 kill -TERM "$pid"
rm -rf "$out"
