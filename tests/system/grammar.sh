#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# list, show, create, set and remove under each noun, and the names that completion takes from the cluster.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

cfs() { on node1 cfs "$@"; }
user() { on node1 setpriv --reuid 1234 --regid 1234 --clear-groups cfs "$@"; }
gives() # EXPECTED PYTHON-EXPRESSION COMMAND...
{
	must_be "${*:3}" "$("${@:3}" -j | python3 -c "import json, sys; j = json.load(sys.stdin); print($2)")" "$1"
}
completes() { [[ $("$1" --complete "${@:3}" | sort -u | xargs) == "$2" ]]; } # cfs|user EXPECTED WORD...
# The completion gives up on a slow listing, so a busy machine needs further tries.
offers() { eventually 30 "the completion of cfs ${*:2} is $1" completes cfs "$@"; }

lab up 3
eventually 60 "three replicas" copies_in_sync node1 3

step "node list and show"
gives "node1 node2 node3" '*[n["name"] for n in j]' cfs node
gives "node2 ['root']" 'j["name"], j["replicas"]' cfs node show NODE2
gives "['root']" 'sum((n["serves"] for n in j), [])' user node list
gives node3 'j["name"]' user node show 3
cfs node show node2 | grep -x 'address: *10.99.0.2:7480' >/dev/null || fail "node show lacks the address"
must_fail "node7" cfs node show node7

step "fs, job and service"
cfs fs add home --at /cluster/home
cfs job create web -- sleep 600
cfs service create www --address 10.99.0.80 --port 80
gives web '*[job["name"] for job in j["jobs"]]' cfs job list
cfs service show www -j | grep '"www"' >/dev/null || fail "service show -j"
offers "home root" fs destroy ""
offers "node1 node2 node3" fs copies add home ""
offers "node1 node2 node3" node drain -p ""
offers "node1,node2" job set web --nodes node1,node2
offers "best home node1 node2 node3" migrate 1 ""
offers "--fs=home" quota check --fs=h
offers web job logs ""
offers www service remove ""
eventually 30 "a user's completion has the nodes" completes user "node1 node2 node3" node show ""
cfs job remove web
cfs service remove www
cfs fs remove home --yes
offers root fs show ""

step "token"
token=$(cfs token create --uses 2)
id=$(cfs --complete token show "" | while read -r id; do cfs token show "$id" | awk '$2 == 2 { print $1 }'; done)
gives "$id 2" 'j["id"], j["uses"]' cfs token show "$token"
cfs token remove "$id"
must_fail "admits no machine" cfs token show "$token"
gives False "'$id' in [t['id'] for t in j]" cfs token list

step "ip"
cfs ip create 10.99.0.70-10.99.0.72
cfs ip add 10.99.0.75
must_fail "there is no range" cfs ip set 10.99.0.76 --everybody
cfs ip set 10.99.0.75 --everybody
gives "10.99.0.75 True" '*[r[k] for r in j["ranges"] for k in ("first", "everybody")]' cfs ip show 10.99.0.75
gives "10.99.0.72" '*[r["last"] for r in j["ranges"]]' cfs ip show 10.99.0.71
must_fail "there is no range" cfs ip show 10.99.0.73
offers "10.99.0.70-10.99.0.72 10.99.0.75" ip remove ""

step "shm and quota"
cfs shm add /cluster/table 1M
gives 1048576 'j["size"]' cfs shm show /cluster/table
cfs shm show /cluster/table | grep -x 'mode: *0600' >/dev/null || fail "shm show lacks the mode"
must_fail "cfs shm: /cluster: " cfs shm show /cluster
must_fail "you may not read it" user shm set --mode 666 /cluster/table
cfs shm set --mode 644 /cluster/table
gives 0644 'j["mode"]' on node2 cfs shm show /cluster/table
must_fail "ask its owner" user shm set --mode 666 /cluster/table
on node1 install -m 600 /etc/passwd /cluster/plain
for path in /cluster/plain /cluster; do
	must_fail "not a shared memory segment" cfs shm set --mode 777 $path
done
must_be "the mode of another file" "$(on node1 stat -c %a /cluster/plain)" 600
cfs quota set --user 1234 9M --soft 8M --files 20 --soft-files 10
cfs quota list | grep 1234 >/dev/null || fail "quota list lacks the user"
cfs quota remove --user 1234 | grep "no limit, holding" >/dev/null || fail "quota remove left a limit"

step "node set, drain and remove"
cfs node set node3 use=witness balance=off
gives "witness off []" 'j["use"], j["balance"], j["replicas"]' cfs node show node3
cfs node set node3 balance=yes
gives on 'j["balance"]' cfs node show node3
cfs node set node3 balance=no
cfs node set node3 balance=on use=stores
cfs node --json drain node3 | grep '"ok": true' >/dev/null || fail "node drain failed"
gives "drained on" 'j["use"], j["balance"]' cfs node show node3
must_fail "node3 is UP" cfs node remove node3
must_fail "only a node that is down" cfs node remove node3 --give-up --yes
lab kill node3
eventually 30 "node3 is down" is_state node3 DOWN
cfs node remove node3
offers "node1 node2" node remove ""

step "export completes the replicas of a stopped node"
lab kill node2
has_replica() { [[ $(on node2 cfs --complete export r) == root* ]]; }
eventually 10 "the replica is offered" has_replica
