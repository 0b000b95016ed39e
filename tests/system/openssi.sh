#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# OpenSSI's commands, as they are installed, for root and for an ordinary user.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

setup='cd /cluster; cfs=$(command -v cfs); . "${cfs%/bin/cfs}/share/cfs/openssi.sh"'
root() { on node1 sh -c "$setup; $1"; }
user() { on "${2:-node1}" setpriv --reuid 65534 --regid 65534 --clear-groups bash -c "$setup; $1"; }
prints() { must_be "the output of $1" "$(user "$1" | paste -sd '|')" "$2"; }
matches() { [[ $(user "$1" | paste -sd '|') =~ ^$2$ ]]; }
completes() { prints "COMP_WORDS=($1); COMP_CWORD=\$((\${#COMP_WORDS[@]} - 1)); _cfs_openssi; echo \${COMPREPLY[*]}" "$2"; }
balancing_is() { eventually 10 "balancing is $1" matches "sed '1d; s/.* //' proc/cluster/loads" "$1"; }

lab up 3
eventually 60 "three replicas are in sync" copies_in_sync node1 3

step "help, manual and completion"
! on node1 sh -c 'command -v where_pid' || fail "the commands are in the default PATH"
for name in onnode onall fast fastnode loads loadlevel where_pid migrate cluster clusternode_num spawndaemon keepalive; do
	help=$(user "$name --help && $name --version && complete -p $name")
	[[ $help == "Usage: $name "* ]] || fail "$name --help printed: $help"
	for word in "$name" $(grep -oE -- '--[a-z]+' <<<"$help"); do
		grep -qF -- "${word//-/\\-}" "$CFS_SRCDIR/man/cfs-openssi.1" || fail "the manual lacks $word"
	done
done
for wrong in "onnode 2" onall "fast -x true" "fastnode 1" "where_pid ../1" "migrate 1" "loadlevel on" \
	"loadlevel -a" "loadlevel -a -n 2 on" "loadlevel -n 1 -n 2 on" "cluster 1 2" spawndaemon "spawndaemon -L -d a" "spawndaemon -B 2 -r a true" \
	"spawndaemon -U -F 2 -r a true" "spawndaemon -r --vm true" "spawndaemon -L -v all" "spawndaemon -k -p x" "keepalive now"; do
	prints "$wrong 2>/dev/null; echo \$?" 2
done
completes "onnode -p no" "node1 node2 node3"
completes "onnode 2 where_" where_pid
completes "migrate 1 h" home
completes "loadlevel -n 2 o" "on off"
completes "cluster --j" --json

step "nodes"
prints cluster "1|2|3"
prints "cluster -v --names" "node1: UP|node2: UP|node3: UP"
prints "cluster -V 2 | head -3" "Node 2:|  Name: node2|  State: UP"
prints "cluster NODE3 --json | python3 -c 'import json; print([n[\"id\"] for n in json.load(open(0))])'" "[3]"
must_be "the number of node2" "$(user clusternode_num node2)" 2
must_fail "there is no node 9" user "cluster 9"
must_fail "cannot be written" user "cluster >/dev/full"

step "onnode and onall"
prints "onnode -l 2 uname -n" node2
prints "echo in | onnode node3 cat" in
prints "onnode 2 printf '%s\n' 'a b' '\$HOME;' --help" 'a b|$HOME;|--help'
prints "onnode 2 -- sh -c 'exit 7'; echo \$?" 7
prints "script -qec 'onnode 2 test -t 0' /dev/null >/dev/null; echo \$?" 0
prints "onall clusternode_num --names" "(node 1)|node1|(node 2)|node2|(node 3)|node3"
prints "onall --names sh -c 'exit \$((\$(clusternode_num) % 3))'; echo \$?" "(node1)|(node2)|(node3)|2"

step "migrate and where_pid"
pid=$(user 'setsid sleep 600 >/dev/null 2>&1 </dev/null & echo $((4194304 + $!))')
prints "where_pid $pid; migrate $pid 2; where_pid $pid; migrate $pid home; where_pid --names $pid" "1|2|node1"
must_fail "pid 4000000: No such process" user "where_pid 4000000"
end_if_short

step "spawndaemon and keepalive"
must_fail "does not read OpenSSI's configuration files" user "spawndaemon -r ka_web"
must_fail "add -k" user "spawndaemon -d web"
for refused in "spawndaemon -R ka_web 1" "spawndaemon -Z round_robin -r a true" "spawndaemon -k -Q" "keepalive -t 5"; do
	must_fail "has no equivalent in CFS: " user "$refused"
done
user "spawndaemon -F 2 -B node3 -r web /bin/sh -c 'sleep 600' -L; spawndaemon -U -r one /bin/sleep 600; spawndaemon -r two /bin/sleep 600"
eventually 20 "the jobs run" matches "spawndaemon -L" 'NAME[^|]*\|one +running[^|]*\|two +running[^|]*\|web +running +1/1 +node[23] .*'
prints "cfs job show --file web | grep -E '^(Restart|Nodes)='" "Restart=always|Nodes=2 node3"
must_be "keepalive" "$(user keepalive)" "$(user "cfs job list")"
completes "spawndaemon -k -d w" web
completes "spawndaemon -F 2 -B no" "node1 node2 node3"
# On a busy machine the completion gives up on a listing after two seconds, and offers nothing.
cfs_completes()
{
	eventually 10 "$1 completes to $2" matches ". $CFS_SRCDIR/cli/completions/cfs; COMP_WORDS=($1); COMP_CWORD=\$((\${#COMP_WORDS[@]} - 1)); _cfs; echo \${COMPREPLY[*]}" "$2"
}
cfs_completes "cfs job stop one ''" "one two web"
cfs_completes "cfs fs show ''" root
cfs_completes "cfs job set web --after one,t" one,two
cfs_completes "cfs job add x --nodes node1,node3" node1,node3
must_fail "several copies or jobs" user "spawndaemon -k -d /bin/sleep"
must_fail "no job of yours" root "spawndaemon -k -d /bin/sh"
must_fail "no job's first process" user "spawndaemon -k -p $pid"
first=$(user "spawndaemon -L -v machine" | python3 -c 'import json; print(json.load(open(0))["jobs"][0]["copies"][0]["pid"])')
root "spawndaemon -k -p $first"
user "spawndaemon -k -d /bin/sleep && spawndaemon -k -d web"
matches keepalive "There are no declared jobs.*" || fail "jobs are left: $(user keepalive)"

step "loads and balancing"
eventually 10 "each node has a load" matches loads '1: [0-9.]+\|2: [0-9.]+\|3: [0-9.]+'
prints "loads -n 2 --json | python3 -c 'import json; print([(n[\"name\"], n[\"cpus\"] > 0) for n in json.load(open(0))])'" "[('node2', True)]"
prints "onnode -lp 2 cat proc/self/lock; onnode 2 cat proc/self/lock" "1|0"
prints "loadlevel cat proc/self/balance" 1
prints "loadlevel -p $pid on; cat proc/$pid/balance; loadlevel -p $pid off; cat proc/$pid/balance" "1|0"
must_fail "belongs to another user" user "loadlevel -p 1 on"
root "loadlevel -a off"
balancing_is 'off\|off\|off'
root "loadlevel -a on && loadlevel -n 2 off"
balancing_is 'on\|off\|on'
matches loadlevel '.*node2[^|]* off.*' || fail "loadlevel does not show that node2 is off"
root "loadlevel -a on"

step "a node that is down, and one that is drained"
lab kill node3
eventually 30 "node3 is down" matches "cluster -v 3" "3: DOWN"
prints cluster "1|2"
prints "onall true 2>&1; echo \$?" "(node 1)|(node 2)|onall: skipped node3, which is DOWN|0"
prints "loads -n 3; echo \$?" "3: down|1"
root "cfs node drain --no-wait node1"
eventually 10 "node2 is the only choice" matches fastnode 2
prints "fast uname -n" node2
matches "cfs top" '.*\|node1 +drained .*\|node2 +up [^|]* [0-9]+\.[0-9]{2} .*' ||
	fail "cfs top does not show the drained node and the load"
