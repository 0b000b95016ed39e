#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A name with control characters reaches no terminal, log or control file unescaped, and still
# works as a name.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

name=$'a\033[2J\302\233\nb'
control=/cluster/proc/cluster/cfs

must_be_escaped() # COMMAND...: run on node1; may fail
{
	local out
	out=$(on node1 "$@" 2>&1 </dev/null) || true
	[[ $out != *$'\033'* && $out != *$'\302\233'* ]] || fail "$1 $2 prints a control character"
	[[ $out == *'a\033[2J\302\233\012b'* ]] || fail "$1 $2 does not show the name: $out"
}

lab up 2

step "the reasons why a process cannot move"
pid=$(on node1 sh -c 'exec 3>"/run/$0.log"; setsid sleep 1000 >/dev/null 2>&1 </dev/null & echo $!' "$name")
must_be_escaped cat "/cluster/proc/$pid/cantmove"
must_be_escaped cfs migrate "$pid" node2
[[ $(lab log node1) != *$'\033'* && $(lab log node1) != *$'\302\233'* ]] || fail "the log has a control character"

pid=$(on node1 sh -c 'mkdir "/run/$0"; cd "/run/$0"; setsid sleep 1000 >/dev/null 2>&1 </dev/null & echo $!' "$name")
must_be_escaped cfs migrate "$pid" node2

step "messages about arguments"
must_be_escaped cfs sync "/$name"
must_be_escaped cfs run "/$name"
must_be_escaped cfs status "$name"
must_be_escaped cfs restart "/cluster/$name"
must_be_escaped globalview "/$name"
must_be_escaped mount.fuse.cfs cfs "/$name"

step "a tree with a quota"
on node1 mkdir "/cluster/$name"
must_be_escaped cfs quota set --tree "/cluster/$name" 1M
must_be_escaped cfs quota show --tree "/cluster/$name"
must_be_escaped cat "$control/root/quota"
must_fail "quota exceeded" on node2 dd if=/dev/zero "of=/cluster/$name/f" bs=64k count=32 conv=fsync

step "the path of a filesystem"
must_be_escaped cfs fs create odd --at "/cluster/fs$name"
must_be_escaped cat "$control/odd/path"
must_be_escaped cfs fs list
on node1 mkdir "/cluster/fs$name/d"
on node1 cfs quota set --tree "/cluster/fs$name/d" 1M >/dev/null
must_be_escaped cfs quota report --fs odd
