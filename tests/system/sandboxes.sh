#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# /cluster/proc gives a program in a sandbox no more than its own /proc and kill(2) would. Jobs and globalview are no sandboxes.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

as_user() { on "$1" setpriv --reuid 1500 --regid 1500 --clear-groups env -C /cluster/user "${@:2}"; } # NODE COMMAND...

lab up 2
on node1 install -d -o 1500 /cluster/user
on node1 tee /cluster/user/try >/dev/null <<'END'
# Prints what it can do to the process $1.
p=/cluster/proc/$1
exec 2>/dev/null
ls /cluster/proc/ | grep -qx "$1" && echo list
grep -qa sleep $p/cmdline && echo name
grep -qa secret $p/environ && echo environ
grep -q . $p/maps || grep -q . $p/smaps_rollup && echo maps
[ -n "$(readlink $p/fd/0)" ] || [ -n "$(readlink $p/cwd)" ] && echo files
echo CONT >$p/signal && echo signal
echo 0 >$p/lock && echo lock
kill -CONT "$1" && echo kill
exit 0
END
can() { as_user node1 "${@:2}" sh /cluster/user/try "$target" | xargs | { read -r got || :; must_be "what '${*:2}' can do" "$got" "$1"; }; }
all="list name environ maps files signal lock"

for node in node1 node2; do
	step "a process on $node"
	as_user $node sh -c 'MARK=secret setsid -f sh -c "cd -P /cluster/proc/self; echo \${PWD##*/} >/cluster/user/pid; cd /; exec sleep 600" </dev/null >/dev/null 2>&1'
	eventually 30 "it runs" on node1 test -s /cluster/user/pid
	target=$(on node1 sh -c 'cat /cluster/user/pid; rm /cluster/user/pid')
	can "$all" env
	can "$all" cfs run --node node1
	can "$all kill" globalview
	can "$all kill" cfs run --node node1 globalview
	can "" unshare --user --map-current-user --pid --fork --mount-proc
	can "" cfs run --node node1 unshare --user --map-current-user --pid --fork
	can "" globalview unshare --user --pid --fork
	can "list name" unshare --user --map-current-user
	can "list name" setpriv --no-new-privs
	can "list name" globalview setpriv --no-new-privs
	can "list name" setpriv --no-new-privs globalview
	can "list name" unshare --user --map-current-user globalview
	must_be "what root can do in a pid namespace" "$(on node1 unshare --pid --fork sh /cluster/user/try "$target")" ""
done

step "a sandbox cannot vouch for itself"
on node1 tee /cluster/user/forge >/dev/null <<'END'
printf 'view-%08x' "$(stat -Lc %i /proc/self/ns/user)" >/proc/$$/comm
echo "0 $$ 1" >/proc/$$/projid_map
"$@"
exit
END
can "list name" unshare --user --map-root-user sh /cluster/user/forge

step "a confined program has its own files, and is told why it cannot write another's"
as_user node1 setpriv --no-new-privs env MARK=own grep -qa MARK=own /cluster/proc/self/environ || fail "it cannot read its environment"
as_user node1 setpriv --no-new-privs sh -c "echo node1 >/cluster/proc/$target/goto" 2>/dev/null && fail "it has moved a process"
[[ $(as_user node1 cat "/cluster/proc/$target/error") == *"in a sandbox"* ]] || fail "the reason is missing"
