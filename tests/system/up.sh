#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs up without systemd: it creates, joins and repairs, and what it refuses changes nothing.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

export ON_LIMIT=120
token_in() { sed -n 's/^    cfs up //p' <<<"$1"; }
must_say() { [[ $said == *"$1"* ]] || fail "cfs said: $said; expected to see: $1"; }
fstab_lines() { on "$1" grep -c ' /cluster ' /etc/fstab || true; }
must_work() { must_be "the file on $1" "$(on "$1" cat /cluster/greeting)" hello; }
# Each line of the token becomes an argument that ends in CR.
pieces() { fold -w 40 <<<"$1" | sed 's/$/\r/'; }

lab up 4 --no-start

step "what is refused changes nothing"
must_fail "only root" on node1 setpriv --reuid 65534 --regid 65534 --clear-groups cfs up
must_fail "first node cannot be a witness" on node1 cfs up --witness
must_fail "use /var/lib/cfs" on node1 cfs up --state-dir /tmp/other
must_fail "not a join token" on node1 cfs up nonsense
must_fail "give only the token" on node1 cfs up 10.99.0.2 nonsense
must_fail "for a new cluster" on node1 cfs up --cluster other nonsense
must_fail "another cfs up" on node1 flock /run/cfs/up.lock cfs up
on node1 touch /cluster/precious
must_fail "is not empty" on node1 cfs up
on node1 rm /cluster/precious
on node1 sh -c 'echo "server:/export /cluster/ nfs defaults 0 0" >/etc/fstab'
must_fail "of type nfs" on node1 cfs up
must_be "the state directory" "$(on node1 ls /var/lib/cfs)" ""
for node in node1 node2 node3 node4; do on "$node" sh -c 'printf "# no newline" >/etc/fstab'; done

step "one machine is a cluster, also after an interrupted init"
on node1 sh -c 'cfs init --name early >/dev/null && rm /var/lib/cfs/node'
said=$(on node1 cfs up --cluster demo)
printf '%s\n' "$said"
must_say "node1 is the first node of the new cluster demo"
must_say "sbin/cfsd && mount /cluster"
on node1 sh -c 'echo hello >/cluster/greeting && cfs sync'
must_be "lines in fstab" "$(fstab_lines node1)" 1

step "a failed join is not taken for the wish for a new cluster"
token=$(token_in "$said")
must_fail "has a node node1 already" on node2 cfs up "$token" --name node1
must_fail "last attempt to join a cluster failed" on node2 cfs up

step "a token in pieces finishes a join whose reply was lost"
mapfile -t words < <(pieces "$token")
on node2 cfs join 10.99.0.1 "${words[@]}"
on node2 rm /var/lib/cfs/node
said=$(on node2 cfs up "${words[@]}")
must_say "node2 has joined cluster demo"
must_work node2

step "a witness, with the whole output of cfs up on standard input"
on node3 sh -c 'echo "cfs /cluster fuse.cfs noauto,nosyncfs 0 0" >/etc/fstab'
said=$(fold -w 60 <<<"$said" | on node3 cfs up --witness --name third -)
must_say "third has joined cluster demo, at 10.99.0.3 port 7480, and is a witness"
must_say "noauto"
must_be "the administrator's fstab" "$(on node3 cat /etc/fstab)" "cfs /cluster fuse.cfs noauto,nosyncfs 0 0"
must_work node3
eventually 20 "two replicas" copies_in_sync node1 2
must_be "the use of the third node" "$(says node1 's["nodes"][2]["use"]')" witness
end_if_short

step "repeated, it changes nothing and prints a fresh token"
daemons() { on "$1" sh -c 'pgrep -x cfsd; pgrep -x cfs-holder; cat /etc/fstab /proc/mounts'; }
before=$(daemons node2)
said=$(on node2 cfs up "$token" --name node2 --address 10.99.0.2)
must_say "node2 is already a node"
[[ $(token_in "$said") == cfs1-* && $(token_in "$said") != "$token" ]] || fail "no fresh token: $said"
must_be "daemons and mounts" "$(daemons node2)" "$before"
must_fail "--name cannot change" on node2 cfs up --name other
must_fail "not an address of this machine" on node2 cfs up --address 10.99.0.22
must_fail "cfs node set node2 use=witness" on node2 cfs up --witness

step "it repairs the daemon, the fstab line and a mount that has lost its daemon"
lab kill node2 cfsd cfs-migrated
on node2 sh -c 'pkill -KILL -x cfs-holder; pkill -KILL -x mount.fuse.cfs; : >/etc/fstab'
is_dead() { [[ $(on node2 stat -f /cluster 2>&1) == *"not connected"* ]]; }
eventually 20 "the mount is dead" is_dead
on node2 mount --bind -o ro /etc/fstab /etc/fstab
must_fail "add the line \`cfs /cluster fuse.cfs" on node2 cfs up
on node2 umount /etc/fstab
must_be "files beside fstab" "$(on node2 find /etc -maxdepth 1 -name 'fstab.cfs*')" ""
on node2 cfs up >/dev/null
must_be "lines in fstab" "$(fstab_lines node2)" 1
must_work node2

step "a node of another cluster, and one that has lost its identity"
on node4 cfs up >/dev/null
token=$(on node1 cfs token)
must_fail "token is from another cluster" on node4 cfs up "$token"
on node4 mv /var/lib/cfs/node /tmp/node
must_fail "still mounted" on node4 cfs up "$token"
lab kill node4
must_fail "holds a node's data" on node4 cfs up "$token"
on node4 test -d /var/lib/cfs/cluster -a -d /var/lib/cfs/fs

step "a removed node is told so, and joins again once it is empty"
lab kill node3
eventually 20 "the witness is down" is_state third DOWN
on node1 cfs node remove third
token=$(on node1 cfs token)
must_fail "was removed" on node3 cfs up "$token"
on node3 find /var/lib/cfs -mindepth 1 -delete
on node3 cfs up "$token" >/dev/null
must_work node3

step "cfs leave removes the line that cfs up wrote, and names any other"
leave() # NODE
{
	eventually 20 "all replicas are in sync" copies_in_sync node1 3
	on "$1" umount -R /cluster
	lab kill "$1" cfsd cfs-migrated
	eventually 20 "$1 is down" is_state "$1" DOWN
	said=$(on "$1" cfs leave 2>&1) || fail "cfs leave said: $said"
}
leave node3
must_say "that cfs up did not write: remove it yourself"
must_be "the administrator's fstab" "$(on node3 cat /etc/fstab)" "cfs /cluster fuse.cfs noauto,nosyncfs 0 0"
on node3 sh -c 'find /var/lib/cfs -mindepth 1 -delete; echo "# kept" >/etc/fstab'
on node3 cfs up "$(on node1 cfs token)" >/dev/null
leave node3
must_say "is removed from /etc/fstab"
must_be "fstab" "$(on node3 cat /etc/fstab)" "# kept"
