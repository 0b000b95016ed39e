#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs top for an ordinary user: its batch forms, and its screen and keys in tmux.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
. "$CFS_SRCDIR/tests/lib/screen.sh"
trap screen_cleanup EXIT

nobody=(setpriv --reuid 65534 --regid 65534 --clear-groups)
top() { on node1 "${nobody[@]}" cfs top "$@"; }
start() # NODE-ID COMMAND...: prints the cluster pid
{
	on "node$1" sh -c 'cd /; setsid "$@" >/dev/null 2>&1 </dev/null & echo $(($0 * 4194304 + $!))' "$@"
}

lab up 2
mine=$(start 1 "${nobody[@]}" sleep 7001)
roots=$(start 2 sleep 7002)
start 2 bash -c 'exec -a "$0" sleep 7003' $'odd\e]2;title\a\e[2J\n\x9b' >/dev/null
start 2 bash -c 'exec -a "$0" sleep 7004' "日本$(printf '\342\200\256')$(printf '語%.0s' {1..60})" >/dev/null
busy=$(start 2 python3 -c 'import time
memory = b"x" * (64 << 20)
for _ in range(20000): sum(range(200000)); time.sleep(0.01)')

step "the screen"
screen_start "${nobody[@]}" cfs top --delay 1
shows '2 of 2 nodes up'
shows '^ node2 +up +[0-9]+ +[0-9]+% [■·]{8}'
shows '1 filesystem: '
shows $'\e\\[44m' -e
press / python3 Enter
shows "^> *$busy node2 +root .* [7-9][0-9] MiB"

step "JSON and tables"
# On a busy machine a node can miss a sample.
json_is_right() { top --json --sort mem | python3 -c '
import json, os, sys
s = json.load(sys.stdin)
by_pid = {p["pid"]: p for p in s["processes"]}
mine, busy = (by_pid[int(pid)] for pid in sys.argv[1:])
assert (mine["node"], mine["user"], mine["command"]) == ("node1", "nobody", "sleep 7001"), mine
assert busy["cpu_seconds"] > 0 and 0 <= busy["cpu_percent"] <= 100, busy
sizes = [p["memory_bytes"] for p in s["processes"]]
assert sizes == sorted(sizes, reverse=True)
assert s["totals"]["processes"] == len(by_pid)
assert s["totals"]["cpus"] == 2 * os.cpu_count()
assert s["totals"]["memory_bytes"] == 2 * 1024 * int(open("/proc/meminfo").read().split()[1])
assert [f["name"] for f in s["filesystems"]] == ["root"]' "$mine" "$busy"; }
eventually 10 "the JSON is right" json_is_right
on node1 sh -c "echo KILL >/cluster/proc/$busy/signal"
has_table() { out=$(top --node NODE2 --filter 700) && [[ $out == *"sleep 7002"* ]]; }
eventually 10 "the table has the processes of node2" has_table
[[ $out != *"sleep 7001"* && $out == *'odd\033]2;title\007\033[2J\012\233 7003'* ]] ||
	fail "the table is: $out"
start 1 bash -c 'exec -a "$0" sleep 8001' $'größe\nzwei' >/dev/null
has_lines() { [[ $(top --filter 'größe 8001') == *'größe\012zwei 8001'* ]]; }
eventually 10 "UTF-8 beside a newline stays readable" has_lines
must_fail "there is no node node9" top --node node9
must_fail "give pid, node" top --sort size

step "names stay text, and stay in their line"
press '=' / 700 Enter N
shows 'odd\\033\]2;title'
shows '日本\?語+…$'
[[ $(screen_tmux display -p '#{pane_title}') != title ]] || fail "a process has set the terminal's title"

step "sort and filter"
press '=' / "sleep 700" Enter
shows "^> *$mine node1"
press R
shows "^> *$roots node2"

step "refusals have their reasons"
press k Enter
shows "Cannot signal $roots: the process belongs to another user"
press u nobody Enter m node9 Enter
shows "Cannot move $mine to node9: there is no node node9"
press k NOSUCH Enter
shows "Cannot signal $mine: .*NOSUCH"

step "move, details and signal"
press m node2 Enter
shows "$mine now runs on node2"
shows "^> *$mine node2 +nobody"
press Enter
shows "Home node: node1"
press k STOP Enter
shows "^> *$mine node2 +nobody +T"
press k KILL Enter
hides "sleep 7001"

step "declared jobs"
on node1 env -C / cfs job add roots --nodes node2 -- sleep 600
on node1 "${nobody[@]}" env -C / cfs job add good --count 2 -- sleep 600
on node1 "${nobody[@]}" env -C / cfs job add zero --restart no -- false
press '=' 4
shows '^[>!]zero +failed +0 +1 +0 +- +on node'
shows '^[> ]good +running +2 +2 +0 +node[12],node[12]'
shows '^!2 declared jobs: 1 down \(zero\)'
press Home Enter
shows '^ zero: on node.* it is set not to restart'
has_jobs() { [[ $(on node1 cfs top --json | python3 -c 'import json
print(*((j["name"], j["ok"], j["running"]) for j in json.load(open(0))["jobs"]))') == \
	"('roots', True, 1) ('nobody/good', True, 2) ('nobody/zero', False, 0)" ]]; }
eventually 10 "root's JSON has all jobs" has_jobs
has_own_jobs() { out=$(top --filter no-such-process) && [[ $out =~ JOB.*zero\ +failed.*good\ +running && $out != *roots* ]]; }
eventually 10 "a user's table has their own" has_own_jobs

step "the other lists, and resizing"
press '=' 3
shows '^>root +[a-z]+ +node1'
press 2 Down Enter
shows 'only [0-9]+ on node2'
for size in 1x1 20x5 132x40; do
	screen_tmux resize-window -x "${size%x*}" -y "${size#*x}"
	press End Home
done
shows 'q quit' -S 39
shows '^ node2 .*[■·]{30}'
press '?'
shows 'cancel the move'
press q q
shows '^exit 0'

step "without colour and without UTF-8"
screen_start env NO_COLOR=1 LC_ALL=C cfs top --filter 700
shows '^ node2 +up +[0-9]+ +[0-9]+% [#.]{8}'
screen_lacks $'\e\\[[34][0-8]' -e || fail "the screen has colours"
screen_lacks '[^ -~]' || fail "the screen is not ASCII"
press q
screen_start env TERM=dumb cfs top
shows 'cannot draw on a terminal of type "dumb"'
