#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# init, token, join and status; what they refuse, and that a refusal loses nothing.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

all_up() { [[ $(says node1 '" ".join(n["state"] for n in s["nodes"])') == "$1" ]]; }

# The token with another byte at OFFSET, and the right check: not a typing error.
forge() # TOKEN OFFSET
{
	python3 - "$@" <<-'END'
	import base64, hashlib, sys
	text = sys.argv[1][5:]
	body = bytearray(base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))[:-4])
	body[int(sys.argv[2])] ^= 1
	print("cfs1-" + base64.urlsafe_b64encode(bytes(body) + hashlib.sha256(body).digest()[:4]).decode().rstrip("="))
	END
}

step "what cannot be the name or address of a node or a cluster"
lab up 4 --no-start
must_fail "not an address of this machine" on node4 cfs init --address 192.0.2.1
must_fail "cannot be resolved" on node4 cfs init --address no..host
must_fail "cannot be the name of a cluster" on node4 cfs init --cluster a/b
on node4 test ! -e /var/lib/cfs/node || fail "a refused init left something"

step "three nodes"
for node in node1 node2 node3; do lab start "$node" --no-mount; done

step "status"
must_be "names" "$(says node1 '" ".join(sorted(n["name"] for n in s["nodes"]))')" "node1 node2 node3"
must_be "ids" "$(says node1 'len(set(n["id"] for n in s["nodes"]))')" 3
eventually 20 "all nodes are up" all_up "UP UP UP"
must_be "filesystems" "$(says node1 'len(s["filesystems"])')" 1
must_be "fields" "$(says node1 '" ".join(sorted(set(("name", "path", "server", "epoch", "in_sync")) & set(f)))')" \
	"epoch in_sync name path server"
for node in node1 node2 node3; do
	on "$node" cfs status | grep node2 >/dev/null || fail "cfs status on $node does not know node2"
done

step "a second init, and a join of a member"
must_fail "already" on node1 cfs init
token=$(on node1 cfs token)
must_fail "already" on node2 cfs join 10.99.0.1 "$token" --name node2 --address 10.99.0.2
must_fail "already" on node4 cfs join 10.99.0.1 "$token" --name node2 --address 10.99.0.4

step "tokens: made up, altered, used twice"
must_fail "not a join token" on node4 cfs join 10.99.0.1 nonsense --name node4 --address 10.99.0.4
# The last digit belongs to the secret.
last=${token: -1}
altered=${token%?}$([[ $last == 0 ]] && echo 1 || echo 0)
must_fail "token" on node4 cfs join 10.99.0.1 "$altered" --name node4 --address 10.99.0.4
must_be "nodes after refused joins" "$(says node1 'len(s["nodes"])')" 3
must_fail "wrong, or another cluster" on node4 cfs join 10.99.0.1 "$(forge "$token" 0)" --name node4 --address 10.99.0.4
must_fail "wrong, or another cluster" on node4 cfs join 10.99.0.1 "$(forge "$token" 20)" --name node4 --address 10.99.0.4
must_fail "newer version" on node4 cfs join 10.99.0.1 "cfs2${token#cfs1}" --name node4 --address 10.99.0.4
must_be "nodes after forged tokens" "$(says node1 'len(s["nodes"])')" 3
on node4 cfs join 10.99.0.1 "$token" --name node4 --address 10.99.0.4

step "the answer to a join is lost, and asked for again"
on node4 rm /var/lib/cfs/node /var/lib/cfs/config
on node4 cfs join 10.99.0.1 "$token" --name node4 --address 10.99.0.4
must_be "nodes after the same join twice" "$(says node1 'len(s["nodes"])')" 4
on node4 sh -c 'rm -rf /var/lib/cfs/* /var/lib/cfs/.[!.]*' || true
must_fail "used before" on node4 cfs join 10.99.0.1 "$token" --name node5 --address 10.99.0.4
end_if_short

step "a cluster that cannot be reached"
token=$(on node1 cfs token)
lab cut node4
from=$SECONDS
must_fail "cannot be reached" on node4 cfs join 10.99.0.1 "$token" --name node5 --address 10.99.0.4
lab heal node4
time_bound "seconds for a join of an address that nobody has" $((SECONDS - from)) 20
must_fail "not a node" on node4 cfs status

step "removed: what was never up, not what is up or unknown"
must_fail "is UP" on node1 cfs remove node2
must_fail "cfs leave" on node1 cfs remove node1
must_fail "no node nowhere" on node1 cfs remove nowhere
must_fail "cfsd is running" on node2 cfs leave
on node1 cfs remove node4
must_be "nodes" "$(says node1 'len(s["nodes"])')" 3

step "killed and started again"
lab kill node3
eventually 20 "node3 is seen as down" is_state node3 DOWN
lab start node3 --no-mount
eventually 20 "node3 is seen as up" is_state node3 UP

step "a dead node is removed, and refused when it comes back"
lab kill node3
token=$(on node1 cfs token)
on node1 cfs remove node3
must_be "names" "$(says node1 '" ".join(n["name"] for n in s["nodes"])')" "node1 node2"
must_be "copies" "$(says node1 '" ".join(f["members"])')" "node1 node2"
eventually 20 "an odd number of votes" eval '[[ $(says node1 "sum(n[\"voter\"] for n in s[\"nodes\"])") == 1 ]]'
# Also the one that lost its vote by this, and may hear of it from the new configuration only.
hears_quorum() { [[ $(says "$1" 's["quorum"]') == True ]]; }
for node in node1 node2; do eventually 10 "$node hears the quorum" hears_quorum "$node"; done
must_fail "a node has left or was removed" on node4 cfs join 10.99.0.1 "$token" --name node4 --address 10.99.0.4
on node3 setsid -f cfsd >>/dev/null 2>&1
was_told() { [[ $(on node3 cfs status 2>&1) == *"was removed"* ]]; }
eventually 10 "node3 hears that it was removed" was_told
# A mount waits for the cluster; what its node hears, its users do.
on node3 mount -t fuse.cfs cfs /cluster
must_fail "" on node3 ls /cluster/
on node3 umount /cluster
must_be "names" "$(says node1 '" ".join(n["name"] for n in s["nodes"])')" "node1 node2"

step "nor does it come in as somebody else: it has voted, so it has the key of the CA"
# A state directory with a certificate that it signs for node ID.
pretend() # ID NAME
{
	on node3 bash -ec '
		rm -rf /tmp/forged
		mkdir -m 700 /tmp/forged
		cd /var/lib/cfs
		cp -a node config tls /tmp/forged
		cd /tmp/forged
		python3 -c "
import json, sys
node = json.load(open(\"node\"))
node.update(id=int(sys.argv[1]), name=sys.argv[2])
json.dump(node, open(\"node\", \"w\"))" "$@"
		cd tls
		openssl req -new -key node.key -subj "/CN=$1" -out csr
		openssl x509 -req -in csr -CA ca.crt -CAkey ca.key -days 9 -out node.crt \
			-extfile <(echo "extendedKeyUsage=serverAuth,clientAuth") 2>/dev/null
	' bash "$@"
}
# With the rights of the node whose state that is; its own cfs-migrated need not run.
asks_for_rights() { on "$1" python3 "$CFS_SRCDIR/tests/lib/ask_deputy.py" "$CFS_BUILDDIR/migrate/cfs-deputy" "$2" "$3"; }
for who in "1 node1" "2 node2" "99 node99"; do
	# shellcheck disable=SC2086
	pretend $who
	must_fail "" on node3 cfs status --state-dir=/tmp/forged
	must_fail "" on node3 cfs token --state-dir=/tmp/forged
	must_fail "cfs-migrated does not answer on node1" asks_for_rights node3 /tmp/forged node1
done
on node3 rm -r /tmp/forged

step "it joins again, under the name it had"
lab kill node3
on node3 sh -c 'rm -rf /var/lib/cfs/* /var/lib/cfs/.[!.]*' || true
on node3 cfs join 10.99.0.1 "$(on node1 cfs token)" --name node3 --address 10.99.0.3
lab start node3
eventually 20 "node3 is up again" is_state node3 UP
must_be "its number" "$(says node1 '[n["id"] for n in s["nodes"] if n["name"] == "node3"][0] > 4')" True
eventually 60 "three copies in sync" eval '[[ $(says node1 "len(f[\"in_sync\"])") == 3 ]]'

step "the server, which leads, leaves in order"
server=$(says node1 'f["server"]')
[[ $server == node1 ]] && ask=node2 || ask=node1
on "$server" sh -c 'kill $(pidof cfsd); while pidof cfsd >/dev/null; do sleep 0.1; done'
on "$server" cfs leave
names() { says "$ask" '" ".join(sorted(n["name"] for n in s["nodes"]))'; }
[[ " $(names) " != *" $server "* ]] || fail "$server is still there after it left: $(names)"
must_fail "was removed" on "$server" cfs status
on "$ask" sh -c 'grep -q " /cluster fuse" /proc/mounts || mount -t fuse.cfs cfs /cluster; echo fine >/cluster/after-leave'
must_fail "already" on "$server" cfs init

step "two nodes, and the one that votes dies: the other says what that means"
eventually 20 "one vote" eval '[[ $(says "$ask" "sum(n[\"voter\"] for n in s[\"nodes\"])") == 1 ]]'
voter=$(says "$ask" '[n["name"] for n in s["nodes"] if n["voter"]][0]')
other=$(for name in $(names); do [[ $name == "$voter" ]] || echo "$name"; done)
on "$other" sh -ec '! grep -q " /cluster fuse" /proc/mounts || umount /cluster
	mount -t fuse.cfs -o log=/run/mount.log cfs /cluster; cat /cluster/after-leave' >/dev/null
must_fail "already mounted" on "$other" mount -t fuse.cfs cfs /cluster
lab kill "$voter"
must_fail "no quorum" on "$other" cfs remove "$voter"
# It would not hear that a node was removed, so it gives others no rights on it.
must_fail "$other has no contact with the quorum" asks_for_rights "$voter" /var/lib/cfs "$other"
must_be "a job of its own" "$(on "$other" cfs run -- echo fine)" fine
said=$(on "$other" cfs status)
[[ $said == *"$voter "*"NO ANSWER"*"NO QUORUM: 0 of 1 "*": $voter" ]] || fail "cfs status says: $said"
eventually 10 "its mount says that it waits" on "$other" grep -q "waits for the cluster" /run/mount.log
must_be "what strerror makes of our errors in its log" "$(on "$other" sh -c 'grep "Remote address changed" /run/mount.log || true')" ""
ask=$voter
lab start "$ask"

step "the one that votes ends in order: the other has its vote and goes on, and it comes back without"
end_in_order() { on "$1" sh -c 'umount /cluster; kill $(pidof cfsd); while pidof cfsd >/dev/null; do sleep 0.1; done'; }
both_in_sync() { [[ $(says "$other" "len(f['in_sync'])") == 2 ]]; }
eventually 60 "both have a copy in sync" both_in_sync
end_in_order "$voter"
must_be "who votes" "$(says "$other" '[n["name"] for n in s["nodes"] if n["voter"]], s["quorum"]')" "['$other'] True"
on "$other" sh -c 'echo alone >/cluster/alone'
ask=$other
lab start "$voter"
must_be "a file written without it" "$(on "$voter" cat /cluster/alone)" alone
eventually 10 "it hears the quorum" eval '[[ $(says "$voter" "s[\"quorum\"]") == True ]]'
eventually 60 "both have a copy in sync again" both_in_sync

step "two nodes become one: the one that votes leaves"
end_in_order "$other"
on "$other" cfs leave
must_be "names" "$(says "$voter" '[n["name"] for n in s["nodes"]], s["quorum"]')" "['$voter'] True"
must_fail "only node" on "$voter" cfs leave
must_be "its file" "$(on "$voter" cat /cluster/after-leave /cluster/alone)" "fine
alone"
