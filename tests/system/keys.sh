#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The keys of nodes and the CA are replaced under a writer, a job and shared memory.
# shellcheck disable=SC2016
# shellcheck source=tests/lib/shm.sh
. "$(dirname "$0")/../lib/shm.sh"
requires_program openssl

export ON_LIMIT=120
must_say() { [[ $said == *"$1"* ]] || fail "cfs said: $said; expected to see: $1"; }
is_healthy() { on node1 cfs status --check >/dev/null 2>&1; }
keys() { on node1 cfs key list --json | python3 -c "import json, sys; k = json.load(sys.stdin); print($1)"; }
are_due() { [[ $(keys '" ".join(n["name"] for n in k["nodes"] if n["state"] != "current")') == "$*" ]]; }
stop_cfsd() { on "$1" sh -c 'kill $(cat /var/lib/cfs/cfsd.lock); flock /var/lib/cfs/cfsd.lock true'; }
start_cfsd() { on "$1" env "${@:2}" sh -c 'cfsd 2>>/tmp/cfsd.log'; } # NODE VARIABLE=VALUE...
has_crashed() { on "$1" flock -n /var/lib/cfs/cfsd.lock true; }
back_up() { on "$1" sh -c 'rm -rf /tmp/old; mkdir /tmp/old; cd /var/lib/cfs; cp -a node config tls /tmp/old'; }
epochs() { says node1 'f["server"], f["epoch"]'; }
nr_events() { on node1 cfs events | grep -c "$1" || true; }

# The CA in its files is the cluster's, and has issued its certificate.
has_new_ca() # NODE [STATE-DIR]
{
	local dir=${2:-/var/lib/cfs}/tls
	on "$1" openssl verify -CAfile "$dir/ca.crt" "$dir/node.crt" >/dev/null &&
		[[ $(on "$1" openssl x509 -in "$dir/ca.crt" -outform der | sha256sum) == "$(keys 'k["ca"]["sha256"]')"* ]]
}
has_ca_key()
{
	[[ $(on "$1" openssl pkey -in /var/lib/cfs/tls/ca.key -pubout) == \
		"$(on "$1" openssl x509 -in /var/lib/cfs/tls/ca.crt -noout -pubkey)" ]]
}

nr_synced() { on node2 sh -c 'wc -l </tmp/synced'; }
has_synced() { (($(nr_synced) > $1)); }
has_echoed() { grep -qx "$1" "$work/echoed"; }
must_go_on() # WORD
{
	eventually 30 "the writer goes on" has_synced $(($(nr_synced) + 1))
	echo "$1" >&7
	eventually 30 "the job echoes $1" has_echoed "$1"
}

lab up 4 --no-start
for n in 1 2 3; do lab start node$n; done
eventually 60 "three voters, in sync" is_healthy
on node1 mkdir -m 1777 /cluster/s
on node2 sh -c ': >/tmp/synced; setsid -f sh -c "$1" >/tmp/writer.log 2>&1' sh '
	i=0
	until [ -e /tmp/stop ]; do
		i=$((i + 1))
		echo $i | dd of=/cluster/f$i conv=fsync status=none && echo $i >>/tmp/synced
		sleep 0.1
	done'
# Its deputy runs as an ordinary user, who cannot read the new key.
mkfifo "$work/typed"
ON_LIMIT=900 on node1 setpriv --reuid 1001 --regid 1001 --clear-groups env -C / cfs run --node node2 cat \
	<"$work/typed" >"$work/echoed" &
job=$!
exec 7>"$work/typed"
must_go_on first
saved=$(on node1 sh -c 'cd /; setsid sleep 1000 </dev/null >/dev/null 2>&1 & echo $!' 7>&-)
on node1 cfs checkpoint "$saved" /cluster/saved >/dev/null
on node1 kill "$saved"

step "what is refused changes nothing"
must_fail "there is no node node9" on node1 cfs key replace node1 node9
must_fail "there is no node node9" on node1 cfs key replace node1,node9
must_fail "name a node, or give --ca" on node1 cfs key replace
must_fail "name none" on node1 cfs key replace --ca node1
are_due || fail "keys are due: $(on node1 cfs key list)"
on node4 cfs init --state-dir /tmp/eight --level 8 --address 10.99.0.4:7600 >/dev/null
on node4 sh -c 'cfsd --state-dir /tmp/eight 2>/tmp/eight.log' 7>&-
eventually 20 "it has a quorum" on node4 cfs key list --state-dir /tmp/eight
must_fail "run cfs upgrade" on node4 cfs key replace --ca --state-dir /tmp/eight
lab kill node4

step "the key of the server, which leads"
before=$(epochs)
start_workers matrix node1 node2 node3 7>&-
back_up node1
on node1 cfs status --state-dir /tmp/old >/dev/null
said=$(on node2 cfs key replace node1)
must_say "node1 has a new key (1 of 1)"
said=$(on node2 cfs key show node1)
must_say "$(on node1 openssl pkey -in /var/lib/cfs/tls/node.key -pubout -outform der | sha256sum | cut -c -64)"
must_fail "is not accepted" on node1 cfs token --state-dir /tmp/old
must_go_on key
must_progress 2

step "the CA"
token=$(on node1 cfs token)
back_up node3
said=$(on node1 cfs key replace --ca)
must_say "has a new CA"
must_say "(3 of 3)"
for n in 1 2 3; do
	has_new_ca node$n || fail "node$n has the old CA"
	eventually 10 "node$n has the CA's key" has_ca_key node$n
done
must_fail "is not accepted" on node3 cfs token --state-dir /tmp/old
must_go_on ca
must_progress 2
# shellcheck disable=SC2119 # no worker has died
finish_workers
must_be "the server and its epoch" "$(epochs)" "$before"
must_be "nodes that were down" "$(nr_events node-down)" 0
must_be "the events" "$(nr_events ca-replaced) $(nr_events key-replaced)" "1 4"

step "a token of the old CA joins nobody, and does not alarm a member"
must_fail "older than the cluster's CA" on node4 cfs join 10.99.0.1 "$token" --address 10.99.0.4
on node2 cfs up "$token" >/dev/null 7>&-
on node4 cfs join 10.99.0.3 "$(on node3 cfs token)" --state-dir /tmp/mounts --name mounts --address 10.99.0.4:7500
on node4 sh -c 'mkdir /run/m && mount -t fuse.cfs -o state_dir=/tmp/mounts cfs /run/m' 7>&-

step "a checkpoint outlasts its key, but not a leak"
on node2 cfs restart --node node3 /cluster/saved >/dev/null 2>&1 7>&- &
eventually 20 "it runs again" on node3 pgrep -fx 'sleep 1000'
on node3 kill "$(running node3 -fx 'sleep 1000')"
wait $! || true
token=$(on node1 cfs token)
on node1 cfs key replace --leaked node1
must_fail "key that signed this checkpoint is no longer valid" on node2 cfs restart /cluster/saved
must_fail "no longer valid" on node4 cfs join 10.99.0.1 "$token" --address 10.99.0.4

step "a voter is off, and a machine only mounts"
lab kill node3
eventually 20 "node3 is down" is_state node3 DOWN
must_fail "node3 is not up" on node1 cfs key replace --ca
must_fail "run cfs key replace mounts on it" on node1 cfs key replace --ca
are_due node3 mounts || fail "wrong keys are due: $(on node1 cfs key list)"
on node4 sh -c 'echo before | dd of=/run/m/mounted conv=fsync status=none'
on node4 cfs key replace mounts --state-dir /tmp/mounts
has_new_ca node4 /tmp/mounts || fail "the machine that only mounts has the old CA"
on node4 sh -c 'echo after | dd of=/run/m/mounted conv=fsync status=none'
lab start node3 7>&-
eventually 30 "node3 replaces its key" are_due
has_new_ca node3 || fail "node3 has the old CA"
eventually 60 "all replicas are in sync" copies_in_sync node1 3

step "a crash before the cluster knows the new key"
stop_cfsd node3
start_cfsd node3 CFS_FAULT=key_stored:kill 7>&-
on node1 cfs key replace --no-wait node3
eventually 30 "cfsd has crashed" has_crashed node3
start_cfsd node3 7>&-
eventually 30 "node3 records its key" are_due
has_new_ca node3 || fail "node3's certificate is not of the CA"
eventually 60 "all replicas are in sync" copies_in_sync node1 3

step "the voter that has made a CA crashes, and another one makes the next"
for n in 1 2 3; do
	stop_cfsd node$n
	start_cfsd node$n CFS_FAULT=ca_chosen:kill 7>&-
	eventually 60 "all replicas are in sync" copies_in_sync node1 3
done
on node1 cfs key replace --ca --no-wait
find_crashed() { for maker in node1 node2 node3; do has_crashed $maker && return; done; }
eventually 30 "a voter has crashed" find_crashed
for node in node1 node2 node3; do
	[[ $node == "$maker" ]] || { lab kill $node cfsd; start_cfsd $node 7>&-; }
done
is_down() { [[ $(says node1 "s['quorum'], [n['state'] for n in s['nodes'] if n['name'] == '$maker'][0]") == "True DOWN" ]]; }
eventually 30 "$maker is down" is_down
must_fail "(2 of 4)" on node1 cfs key replace --ca
start_cfsd "$maker" 7>&-
eventually 30 "$maker replaces its key" are_due mounts
for n in 1 2 3; do eventually 10 "node$n has the CA's key" has_ca_key node$n; done
must_go_on crashes

step "every mount has all that was synced"
exec 7>&-
wait $job || fail "the job ended with status $?"
on node2 touch /tmp/stop
synced=$(on node2 cat /tmp/synced)
for at in node1:/cluster node2:/cluster node3:/cluster node4:/run/m; do
	must_be "the files at $at" "$(on "${at%:*}" sh -c 'cd $1; for i in $2; do cat f$i; done' sh "${at#*:}" "$synced")" "$synced"
done
must_be "the writer's errors" "$(on node2 cat /tmp/writer.log)" ""
must_be "the file of the machine that only mounts" "$(on node1 cat /cluster/mounted)" after

step "a node with a replaced key can go on alone"
for n in 1 2 3; do lab kill node$n; done
on node2 cfs recover --yes >/dev/null
start_cfsd node2
eventually 30 "it has a quorum" on node2 cfs key list
on node2 cfs key replace --ca
on node4 cfs join 10.99.0.2 "$(on node2 cfs token)" --address 10.99.0.4
