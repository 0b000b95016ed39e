#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The files balance, lock, mignodes and mighist, the node `best`, and the settings of cfs balance.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program setpriv
trap lab_cleanup EXIT

as() { on node1 setpriv --reuid "$1" --regid "$1" --clear-groups env -C /cluster "${@:2}"; } # UID COMMAND...
get() { on node2 cat "/cluster/proc/$1"; }
put() { as 1234 sh -c '/bin/echo "$2" >"/cluster/proc/$1" || { cfs errors | tail -n 1; false; }' sh "$@"; } # FILE TEXT
pid_of() { on node1 globalview pgrep -xf "$1"; }
states() { as 1234 cfs balance --json | python3 -c 'import json, sys; print(*(n["state"] for n in json.load(sys.stdin)["nodes"]))'; }
has_states() { [[ $(states) == "$1" ]]; }
reads() { [[ $(get "$1") == "$2" ]]; }

lab up 3
as 1234 setsid -f sh -c 'exec </dev/null >/dev/null 2>&1; sleep 1001 & exec sleep 1000'
eventually 5 "the processes run" pid_of 'sleep 1001'
eventually 5 "the processes run" pid_of 'sleep 1000'
parent=$(pid_of 'sleep 1000') child=$(pid_of 'sleep 1001')
must_be "the defaults" "$(for f in balance lock mignodes mighist; do get "$parent/$f"; done | xargs)" "0 0 all"

step "children inherit the settings, also orphans and jobs on other nodes"
must_be "the settings" "$(as 1234 sh -c 'cd /cluster/proc/$$; echo 1 >balance; echo on >lock; echo 1-2 >mignodes; cd /cluster
	show="cat proc/self/balance proc/self/lock proc/self/mignodes"
	setsid -f $show | cat; cfs run --node node2 $show' | xargs)" "1 1 node1,node2 1 1 node1,node2"
must_be "cfs run --lock" "$(as 1234 cfs run --lock cat proc/self/lock)" 1
must_fail "node3 is not in the file mignodes" as 1234 sh -c 'echo node2 >proc/$$/mignodes; cfs run --node node3 true'
must_be "the best allowed node" "$(as 1234 sh -c 'echo node3 >proc/$$/mignodes; cfs run --node best hostname')" node3

step "bad input"
must_fail "write 1 or 0" put "$parent/lock" 2
must_fail "there is no node node9" put "$parent/mignodes" node2,node9
must_fail "is no range" put "$parent/mignodes" node3-node2
must_fail "write names of nodes, or all" put "$parent/mignodes" ""
must_fail "Permission denied" as 1235 sh -c "echo 1 >proc/$parent/lock"
must_fail "ulimit -x unlimited" as 1234 prlimit --locks=10 cfs run --balance true
must_fail "give only one" as 1234 cfs run --balance --lock true

step "a locked child pins its parent"
put "$child/lock" 1
must_fail "process $parent has a descendant that is pinned to its node: write 0 to its file lock" on node1 cfs migrate "$parent" node2
[[ $(get "$parent/cantmove") == "locked process $parent "*"its file lock" ]] || fail "cantmove does not name the lock"
put "$parent/lock" 0
must_be "the child's lock" "$(get "$child/lock")" 0

step "only root can undo root's pin"
on node2 sh -c "echo 1 >/cluster/proc/$child/lock"
must_fail "only root can write 0" put "$parent/lock" 0
as 1234 prlimit --pid $((child & (1 << 22) - 1)) --locks=unlimited:
must_be "the lock after the user has reset the limit" "$(get "$child/lock")" 1
must_fail "is pinned to its node" as 1234 cfs migrate "$child" node2
on node2 sh -c "echo 0 >/cluster/proc/$child/lock"
must_be "the child's lock" "$(get "$child/lock")" 0

step "mignodes and mighist travel, and outlast the daemon"
put "$parent/mignodes" "NODE3, node2"
as 1234 cfs migrate "$parent" node2
lab kill node2 cfs-migrated
eventually 10 "cfs-migrated is back" reads "$child/mignodes" node2,node3
must_fail "process $parent does not list node1" put "$parent/goto" home
put "$parent/mignodes" node3
put "$parent/goto" best
put "$parent/mignodes" all
on node1 cfs migrate "$parent" home
must_be "mighist" "$(get "$parent/mighist" | cut -d' ' -f2- | xargs)" "node1 node2 uid=1234 node2 node3 uid=1234 node3 node1 uid=0"

step "a setting reaches a child that has moved on alone"
as 1234 setsid -f sh -c 'exec </dev/null >/dev/null 2>&1; sleep 2001 & exec sleep 2000'
eventually 5 "the processes run" pid_of 'sleep 2001'
eventually 5 "the processes run" pid_of 'sleep 2000'
away=$(pid_of 'sleep 2001')
for node in node2 node3; do as 1234 cfs migrate "$away" "$node"; done
put "$(pid_of 'sleep 2000')/lock" 1
must_be "the child's lock" "$(get "$away/lock")" 1

step "lines from several nodes stay whole in one pipe"
must_be "the lines and their length" "$(as 1234 sh -c 'for node in node1 node2 node3; do
		cfs run --node $node sh -c "for i in \$(seq 3000); do printf %0100d\\\\n 0; done" </dev/null &
	done | { sleep 1; while read -r line; do echo ${#line}; done; } | sort | uniq -c' | xargs)" "9000 100"

step "so do records of several lines"
must_be "the records" "$(as 1234 sh -c 'for node in node1 node2 node3; do
		cfs run --node $node sh -c "for i in \$(seq 2000); do printf \"$node %070d\\n$node\\n$node\\n\" 0; done" </dev/null &
	done | { sleep 1; while read -r a _ && read -r b && read -r c; do echo $a-$b-$c; done; } | sort | uniq -c' | xargs)" \
	"2000 node1-node1-node1 2000 node2-node2-node2 2000 node3-node3-node3"

step "best avoids busy nodes, and spreads jobs that start together"
for _ in 1 2 3; do
	for node in node1 node2; do on "$node" setsid -f timeout 100 nice -n 19 sha1sum /dev/zero >/dev/null 2>&1; done
done
eventually 5 "node3 is the least loaded" reads cluster/fastnode node3
as 1234 cfs migrate "$parent" best
must_be "the process's node" "$(get "$parent/where")" node3
for node in node1 node2; do on "$node" pkill -x sha1sum; done
on node1 sh -c 'cd /cluster; for i in 1 2 3 4 5 6 7 8 9; do
	cfs run --node best sh -c "hostname; exec timeout 100 nice -n 19 sha1sum /dev/zero" </dev/null >>started 2>&1 &
	done; until [ "$(wc -l <started)" = 9 ]; do sleep .2; done'
for node in node1 node2 node3; do on "$node" pkill -x timeout || true; done
must_be "the nodes in use" "$(on node1 sort -u /cluster/started | xargs)" "node1 node2 node3"

step "the administrator's settings"
must_fail "only root may" as 1234 cfs balance off
must_fail "there is no node node9" on node1 cfs balance off node2 node9
must_be "the states" "$(states)" "on on on"
on node1 cfs balance off node2
eventually 5 "node2 is off" has_states "on off on"
must_fail "no such executable" on node1 cfs balance add /no/such
must_fail "only by its name" on node1 cfs balance add "$(command -v ldd)"
must_fail "not listed" on node1 cfs balance remove sleep
put "$child/balance" 0
on node1 cfs balance add sleep
eventually 10 "the listed program is balanced" reads "$parent/balance" 1
must_be "the child that opted out" "$(get "$child/balance")" 0
must_be "loadlevellist" "$(get cluster/loadlevellist)" sleep
on node1 cfs node drain --no-wait node3
eventually 5 "node3 is drained" has_states "on off drained"
put "$parent/mignodes" node3
must_fail "down, drained or too old" put "$parent/goto" best
