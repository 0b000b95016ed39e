#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A checkpoint that succeeds can be restarted, and gives its user no right back that root has taken away.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

as_ann() { on node1 setpriv --reuid 1501 --regid 1501 --init-groups env -C /cluster/w bash -c "$1"; }
set_members() { on node1 sh -c "sed -i /^team:/d /etc/group; echo team:x:1502:$1 >>/etc/group"; }

lab up 2
on node1 sh -c 'echo ann:x:1501:1501::/:/bin/sh >>/etc/passwd; install -d -o 1501 /cluster/w; install -m 640 -g 1502 /etc/passwd /cluster/report'

step "a restart has only the groups that its user still has"
set_members ann
as_ann 'sh -c ": >begun; until [ -e go ]; do sleep .2; done; id -G; wc -c </cluster/report" >seen 2>&1 &
	until [ -e begun ]; do sleep .1; done; cfs checkpoint $! $PWD/groups && kill $!; wait; : >go'
as_ann 'cfs restart $PWD/groups'
must_be "the groups of a member" "$(as_ann 'head -n 1 seen')" "1501 1502"
set_members ""
as_ann ': >seen; ! cfs restart $PWD/groups'
must_be "the groups of a former member" "$(as_ann 'head -n 1 seen')" 1501
as_ann 'grep -q "Permission denied" seen' || fail "the former member has read the group's file"

step "a checkpoint is refused while the kernel shows a file of the cluster as deleted"
pid=$(as_ann 'sleep 1000 >>log 2>/dev/null & echo $!')
eventually 10 "the log is there" on node2 mv /cluster/w/log /cluster/w/log.1
as_ann '! test -e log'
must_fail "it has lost the name by which it was opened" as_ann "cfs checkpoint $pid \$PWD/renamed"

step "a file and a working directory that have their names again are saved, and move"
pid=$(as_ann 'mkdir dir; cd dir; sh -c "until [ -e /cluster/w/end ]; do sleep .2; done; echo ended; : >here" >>log </dev/null 2>&1 & echo $!')
for name in dir/log dir; do
	eventually 10 "$name is there" on node2 mv "/cluster/w/$name" /cluster/w/away
	as_ann "! test -e $name"
	on node2 mv /cluster/w/away "/cluster/w/$name"
done
for link in fd/1 cwd; do
	[[ $(on node1 readlink "/proc/$pid/$link") == *" (deleted)" ]] || fail "the kernel does not show $link as deleted"
done
as_ann "cfs checkpoint $pid \$PWD/back && echo node2 >/cluster/proc/$pid/goto && : >end"
eventually 20 "the moved program has ended" as_ann 'rm dir/here'
as_ann ': >dir/log; cfs restart $PWD/back'
must_be "the restarted program's files" "$(as_ann 'cat dir/log; ls dir')" $'ended\nhere\nlog'
