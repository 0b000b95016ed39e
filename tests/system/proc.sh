#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# /cluster/proc on three real nodes: 300 processes on each, moves, a node that dies, one that is cut off.
. "$(dirname "$0")/../lib/functions.sh"

requires_lab
requires_program ps
trap lab_cleanup EXIT

node=4194304
procs=300
work=$(mktemp -d)

ms() { date +%s%3N; }
ps_on() { on "$1" globalview ps -eo pid=,args=; }
# what is expected of node N's sleepers, one cluster pid a line
expected() { local n; for n in "$@"; do awk -v base=$((n * node)) '{ print base + $1 }' "$work/pids.$n"; done | sort; }
shown() { ps_on "$1" | awk '/[s]leep 9000[.]25$/ { print $1 }' | sort; }
# ps leaves out a node that is slow to answer, so one look is not enough.
shows_expected() { shown "$1" >"$work/shown" && cmp -s "$work/expected" "$work/shown"; }

step "a cluster, $procs processes on each node"
lab up 3
for n in 1 2 3; do
	on "node$n" bash -c "for ((i = 0; i < $procs; i++)); do setsid sleep 9000.25 </dev/null >/dev/null 2>&1 & echo \$!; done" \
		>"$work/pids.$n"
done
eventually 10 "the sleepers" bash -c "[[ \$('$CFS_SRCDIR/tests/lab' exec node3 -- pgrep -fc 'sleep 9000[.]25') -ge $procs ]]"

step "ps sees them from every node"
expected 1 2 3 >"$work/expected"
for n in 1 2 3; do
	eventually 3 "ps on node$n" shows_expected "node$n"
done
best=999999
for _ in 1 2 3; do
	took=$(on node2 bash -c 'start=$(date +%s%3N); globalview ps aux >/dev/null; echo $(($(date +%s%3N) - start))')
	((took >= best)) || best=$took
done
step "globalview ps aux takes $best ms"
time_bound "ms of globalview ps aux" "$best" 3000
top_counts_all() { [[ $(on node2 globalview top -b -n1 | awk '/^Tasks:/ { print $2 }') -gt $((3 * procs)) ]]; }
pgrep_counts_all() { [[ $(on node3 globalview pgrep -fc 'sleep 9000[.]25') == $((3 * procs)) ]]; }
eventually 3 "top counts all" top_counts_all
eventually 3 "pgrep counts all" pgrep_counts_all

step "single files"
pid=$(head -1 "$work/pids.1")
cpid=$((node + pid))
proc=/cluster/proc
must_be where "$(on node3 cat $proc/$cpid/where)" node1
must_be "where by plain pid" "$(on node1 cat "$proc/$pid/where")" node1
must_be home "$(on node2 cat $proc/$cpid/home)" node1
must_be exe "$(on node2 readlink $proc/$cpid/exe)" "$(on node1 readlink "/proc/$pid/exe")"
must_be cmdline "$(on node2 cat $proc/$cpid/cmdline | tr '\0' ' ')" "sleep 9000.25 "
must_be self "$(on node2 sh -c "cut -d' ' -f1 $proc/self/stat; echo" | head -1 | awk -v n=$node '{ print int($1 / n) }')" 2
must_be '$$' "$(on node3 sh -c 'cat /cluster/proc/$$/where')" node3
must_be members "$(on node1 cut -d' ' -f2,3 $proc/cluster/members)" $'node1 UP\nnode2 UP\nnode3 UP'
one_node=$(awk '/^MemTotal/ { print $2 }' /proc/meminfo)
must_be MemTotal "$(on node1 awk '/^MemTotal/ { print $2 }' $proc/meminfo)" $((3 * one_node))

step "what a node hides from its users is hidden from those of other nodes"
hidden=$((2 * node + $(head -1 "$work/pids.2")))
as_nobody() { on node1 setpriv --reuid=65534 --regid=65534 --clear-groups "$@"; }
of_node2() { as_nobody ls $proc | awk -v n=$node '$1 >= 2 * n && $1 < 3 * n' | wc -l; }
(($(of_node2) > procs)) || fail "nobody sees $(of_node2) processes of node2"
on node2 mount -o remount,hidepid=2 /proc
must_be "processes of node2 that nobody sees" "$(of_node2)" 0
must_fail "No such file" as_nobody cat "$proc/$hidden/cmdline"
must_fail "No such file" as_nobody stat "$proc/$hidden"
must_be "what root sees" "$(on node1 cat "$proc/$hidden/cmdline" | tr '\0' ' ')" "sleep 9000.25 "
on node2 mount -o remount,hidepid=1 /proc
# What a reader's mount was told of a process it believes for a moment.
eventually 3 "hidepid=1 hides no more that it is there" as_nobody stat "$proc/$hidden" >/dev/null 2>&1
must_fail "Permission denied" as_nobody cat "$proc/$hidden/cmdline"
on node2 mount -o remount,hidepid=0 /proc

step "moves"
must_be "a dry run" "$(on node1 cfs migrate --dry-run "$pid" node3 | sed -n 1p)" "$pid can move to node3"
must_be "a job that root starts under globalview" "$(on node1 globalview cfs run --node node2 hostname)" node2
must_be "a dry run under globalview" "$(on node1 globalview cfs migrate --dry-run "$cpid" node3 | sed -n 1p)" "$cpid can move to node3"
must_be "where, after it" "$(on node1 cat $proc/$cpid/where)" node1
on node1 bash -c "echo node3 >$proc/$pid/goto" || fail "goto: $(on node1 cat $proc/$cpid/cantmove)"
for n in 1 2 3; do must_be "where, from node$n" "$(on "node$n" cat $proc/$cpid/where)" node3; done
must_be "where by plain pid, at home" "$(on node1 cat "$proc/$pid/where")" node3
must_be goto "$(on node2 cat $proc/$cpid/goto)" node3
must_be nmigs "$(on node2 cat $proc/$cpid/nmigs)" 1
eventually 3 "ps after a move" shows_expected node2
on node2 bash -c "echo 2 >$proc/$cpid/goto"
must_be where "$(on node1 cat $proc/$cpid/where)" node2
on node2 bash -c "echo home >$proc/$cpid/goto"
must_be where "$(on node2 cat $proc/$cpid/where)" node1
eventually 3 "ps after the return" shows_expected node3

step "signals from another node, and the node in ps"
victim=$((2 * node + $(on node2 sh -c '{ setsid sleep 999 >/dev/null 2>&1 </dev/null & echo $!; }')))
is_gone() { ! on node1 test -e "$proc/$victim"; }
must_be "its node by ps -o lxc" "$(on node1 globalview ps -o lxc= -p "$victim")" node2
must_fail "Permission denied" as_nobody bash -c "echo TERM >$proc/$victim/signal"
must_fail "Invalid argument" on node1 bash -c "echo NOTHING >$proc/$victim/signal"
on node1 bash -c "echo 0 >$proc/$victim/signal" || fail "signal 0"
on node1 bash -c "echo TERM >$proc/$victim/signal" || fail "SIGTERM"
eventually 5 "it has ended" is_gone

step "programs that know nothing of nodes, under globalview"
start_on2() { echo $((2 * node + $(on node2 setpriv --reuid="$1" --regid="$1" --clear-groups sh -c "{ setsid sleep $2 >/dev/null 2>&1 </dev/null & echo \$!; }"))); }
victim=$(start_on2 0 997)
others=$(start_on2 65534 996)
on node1 globalview renice -n 5 -p "$victim" >/dev/null || fail renice
must_be "its nice value" "$(on node1 globalview ps -o ni= -p "$victim" | tr -d ' ')" 5
all=$(on node1 globalview taskset -p "$victim")
must_be "the processors that it may use" "${all##* }" "$(on node2 taskset -p $((victim % node)) | sed 's/.* //')"
on node1 globalview taskset -p 1 "$victim" >"$work/taskset" || fail "taskset: $(cat "$work/taskset")"
must_be "the only one now" "$(on node2 taskset -p $((victim % node)) | sed 's/.* //')" 1
must_fail "Invalid argument" on node1 globalview taskset -p 100000000000 "$victim"
must_fail "not permitted" as_nobody globalview taskset -p 1 "$victim"
must_be "its processors, for others" "$(as_nobody globalview taskset -p "$victim" | sed 's/.* //')" 1
must_fail "not permitted" as_nobody globalview kill "$victim"
must_fail "No such process" on node1 globalview kill $((3 * node + 4194303))
as_nobody globalview kill "$others" || fail "kill by its user"
on node1 globalview pkill -f 'sleep 99[7]' || fail pkill
eventually 5 "it has ended" is_gone
on node2 sh -c 'cp /bin/sleep /tmp/dozes; setsid /tmp/dozes 995 >/dev/null 2>&1 </dev/null &'
eventually 5 "dozes runs" on node3 globalview pgrep -x dozes >/dev/null
on node3 globalview killall dozes || fail killall
none_is_left() { [[ $(on node3 globalview pgrep -f 'sleep 99[67]|dozes 99[5]' || echo none) == none ]]; }
eventually 5 "those that were named have ended" none_is_left
must_be "its own by their plain pid" "$(on node1 bash -c 'sleep 900 & until grep -qx sleep /proc/$!/comm; do sleep 0.05; done
	globalview ps -q $! -o pid=,comm= | sed "s/^ *$! /it is /"; kill $!')" "it is sleep"
on node1 globalview bash -c 'sleep 90 & kill $!; wait $!; (($? == 143)) && [[ ! $(jobs) ]]' || fail "its own processes"

step "what goto refuses"
must_fail "Invalid argument" on node1 bash -c "echo nowhere >$proc/$cpid/goto"
must_fail "No such file" on node1 bash -c "echo node2 >$proc/$((node + 4194303))/goto"
must_fail "Permission denied" on node1 setpriv --reuid=65534 --clear-groups bash -c "echo node2 >$proc/$cpid/goto"
must_be where "$(on node2 cat $proc/$cpid/where)" node1

# left_out LIMIT FROM N...: at once, ps on FROM shows node N's processes and no others
left_out()
{
	local limit=$1 from=$2 start took
	shift 2
	start=$(ms)
	shown "$from" >"$work/shown"
	took=$(($(ms) - start))
	expected "$@" >"$work/expected"
	must_be "what ps shows beside nodes $*" "$(comm -13 "$work/expected" "$work/shown" | sed -n 1,5p)" ""
	cmp -s "$work/expected" "$work/shown" || eventually 0 "ps of nodes $*" shows_expected "$from"
	step "   ps without the other took $took ms"
	time_bound "ms of ps without a node" "$took" "$limit"
}

all_back() { expected 1 2 3 >"$work/expected" && shown node1 >"$work/shown" && diff -q "$work/expected" "$work/shown" >/dev/null; }

step "a node that dies"
lab kill node3
left_out 3000 node1 1 2
must_fail "No route to host" on node1 cat "$proc/$((3 * node + $(head -1 "$work/pids.3")))/where"
lab start node3
eventually 30 "node3's processes" all_back

step "a node that is cut off"
lab cut node2
left_out 4000 node3 1 3
must_fail "No route to host" on node1 bash -c "echo node2 >$proc/$cpid/goto"
lab heal node2
eventually 30 "node2's processes" all_back

step "a node that stands still"
sed -n 1,20p "$work/pids.2" | awk -v base=$((2 * node)) '{ print base + $1 }' >"$work/still"
lab freeze node2
left_out 3000 node1 1 3
start=$(ms)
on node3 bash -c 'while read -r p; do ! cat /cluster/proc/$p/{limits,maps} 2>&1; done | sort | uniq -c' <"$work/still" >"$work/said"
took=$(($(ms) - start))
must_be "what reading from a node that stands still says" "$(awk '/No route to host/ { n += $1 } END { print n }' "$work/said")" 40
time_bound "ms to read 40 files of a node that stands still" "$took" 6000
# A timeout for each file would take at least this long.
((took < 20000)) || fail "reading 40 files of a node that stands still took $took ms"
lab thaw node2
eventually 30 "node2's processes" all_back
rm -rf "$work"
