#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Filesystems get and lose copies, are balanced, drained from nodes, renamed and destroyed, while they are in use.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT
control=/cluster/proc/cluster/cfs

fs() { on node1 cfs fs "$@" </dev/null; }
shown() { fs show "$1" --json | python3 -c "import json, sys; f = json.load(sys.stdin); print($2)"; }	# NAME EXPRESSION
has_copies() { [[ $(shown "$1" '*[m["node"] for m in f["members"]], len(f["in_sync"])') == "${*:2} $(($# - 1))" ]]; }	# NAME NODE...
servers() { says node1 '*sorted(f["server"] for f in s["filesystems"])'; }
stores_nothing() { [[ -z $(on "$1" ls "${@:2}" /var/lib/cfs/fs) ]]; }	# NODE LS-OPTION...
on_terminal() { on node1 python3 -c 'import os, pty, sys
pid, master = pty.fork()
if not pid: os.execvp("cfs", sys.argv[2:])
os.write(master, sys.argv[1].encode() + b"\n")
sys.exit(os.waitpid(pid, 0)[1] != 0)' "$@"; }	# TYPED COMMAND...

nothing_was_lost()
{
	step "nothing was lost"
	on node3 touch /run/enough
	wait $writer || fail "the writer"
	on node3 sh -ec 'cmp /tmp/big /cluster/a/big; for f in a b; do seq "$(cat /run/count)" | cmp - /cluster/$f/log; done'
}

lab up 4
eventually 60 "three copies are in sync" copies_in_sync node1 3

step "create"
fs create a --at /cluster/a --copies 2 --on node2 node4 --server node4
fs create b --at /cluster/b --on node1
has_copies a node2 node4 || fail "a is elsewhere"
must_be "the servers" "$(servers)" "node1 node1 node4"
must_fail "5 replicas need as many nodes" fs create c --at /cluster/c --copies 5
must_be "the list" "$(fs list | awk '$1 == "a" { print $2, $3, $4, $5 }')" "/a node4 2/2 node2,node4"
must_fail "cannot serve without a replica" fs create c --at /cluster/c --on node1 --server node2
must_fail "2 nodes are named, and --copies is 1" fs create c --at /cluster/c --copies 1 --on node1,node2
on node3 sh -ec 'head -c 24M /dev/urandom >/cluster/a/big; cp /cluster/a/big /tmp/big; echo one >/cluster/b/f; cfs sync'
ON_LIMIT=3000 on node3 sh -c 'i=0; until [ -e /run/enough ]; do i=$((i + 1)); echo $i >>/cluster/a/log && echo $i >>/cluster/b/log || exit 1; sleep 0.02; done; echo $i >/run/count' &
writer=$!

step "a copy is added at its rate, and one is removed, also the server's"
fs set a rate=4M
began=$SECONDS said=$(fs copies add a node1)
[[ $said == *"copying to node1: "*" of 24"*"a verified replica on node1, and 3 in sync"* ]] || fail "it said: $said"
((SECONDS - began >= 3)) || fail "the rate was not kept"
fs set a rate=none
fs copies remove a node4
has_copies a node1 node2 || fail "a is elsewhere"
eventually 10 "node4 removes its copy" stores_nothing node4 --ignore '1?????????*'	# data volumes
must_fail "would have no replica" fs copies remove b node1
! is_short || nothing_was_lost
end_if_short

step "the same by files"
on node2 sh -c "echo add node3 >$control/b/copies"
eventually 20 "b has two" has_copies b node1 node3
must_be "the file" "$(on node1 cat $control/b/copies | xargs)" "node1 serves node3 in-sync"
must_fail "Invalid argument" on node2 bash -c "echo add nobody >$control/b/copies"
must_fail "Permission denied" on node2 setpriv --reuid 65534 bash -c "echo 1 >$control/b/copies"
[[ $(on node2 cat $control/a/stats | xargs) =~ ^bytes\ 25[0-9]{6}\ files\ 3\ .*caller\ node3 ]] || fail "stats: $(on node2 cat $control/a/stats)"

step "many move at once, and balance spreads them"
fs create c --at /cluster/c
fs move root a b c node1
must_be "the servers" "$(servers)" "node1 node1 node1 node1"
[[ $(fs balance) == *": server from node1 to node"*". "*".
cfs fs balance --apply"* ]] || fail "it says: $(fs balance)"
must_be "the servers" "$(servers)" "node1 node1 node1 node1"
fs balance --apply
(($(servers | xargs -n 1 | sort -u | wc -l) >= 3)) || fail "they are served by $(servers)"
fs policy auto >/dev/null
[[ $(on node2 cfs fs policy) == auto:* ]] || fail "the policy"
fs policy manual >/dev/null

step "a node is drained, misses its deadline while another is down, and comes back"
on node2 cfs drain node1
eventually 10 "node1 removes its copies" stores_nothing node1
must_be "how many copies they have" "$(says node1 '*[len(f["in_sync"]) for f in s["filesystems"]]')" "3 2 2 3"
must_fail "node1 is drained" fs move a node1
fs create lone --at /cluster/lone --on node4
fs create kid --at /cluster/lone/kid --on node3
on node3 sh -c 'echo kept >/cluster/lone/kid/f'
lab kill node4
eventually 10 "node4 is down" is_state node4 DOWN
fs copies add lone node3 --no-wait
eventually 10 "node3 waits for it" on node3 test -d /var/lib/cfs/fs/5
must_fail "lone has its only replica on node4" fs give-up node4 --yes
must_fail "has no server that could say" fs destroy lone
fs destroy lone --force
fs create kid --at /cluster/a/kid
must_be "what was in a filesystem that is destroyed" "$(on node2 cat /cluster/a/kid/f)" kept
must_fail "waits for node4, which is down" on node1 cfs drain node2 --deadline 3s
on node1 cfs drain --undo node2 --no-wait
on node1 cfs drain --undo node1

step "rename, and destroy: also where a node is down"
fs create inner --at /cluster/c/inner --copies 1
fs rename c d
must_be "the path" "$(shown inner 'f["path"]')" /c/inner
must_fail "keeps its name" fs rename root top
must_fail "destroy the inner filesystem first" fs destroy d --force
on_terminal no cfs fs destroy inner && fail "it did not ask"
on_terminal inner cfs fs destroy inner
on node2 sh -c 'cd /cluster/c; exec 3>f; until [ -e /run/gone ]; do sleep 0.1; done; ! /bin/echo x >&3' 2>&1 | grep -q "Stale file handle" &
user=$!
on node3 sh -c 'mkdir /cluster/c/dir; cd /cluster/c/dir; touch g; until [ -e /run/gone ]; do sleep 0.1; done; ! ls && ! stat .' &
inside=$!
eventually 10 "it is in use" on node1 test -e /cluster/c/f -a -e /cluster/c/dir/g
must_fail "is not empty" fs destroy d
fs destroy d --force
on node2 touch /run/gone
on node3 touch /run/gone
wait $user || fail "who used it was not told"
wait $inside || fail "its directory looks empty, which a backup would believe"
for n in node1 node2; do must_be "what $n finds" "$(on $n ls /cluster | xargs)" "a b"; done
on node2 cfs sync
fs create d --at /cluster/c --on node2
must_be "what is in the new one" "$(on node2 ls -A /cluster/c)" ""
on node4 test -d /var/lib/cfs/fs/4
lab start node4
eventually 20 "node4 removes what was destroyed" on node4 test ! -e /var/lib/cfs/fs/4 -a ! -e /var/lib/cfs/fs/4.old

nothing_was_lost
