#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The limits of its cgroup hold a process wherever it moves, and a node that cannot keep them does not get it.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
trap lab_cleanup EXIT

top=$(awk '$3 == "cgroup2" { print $2; exit }' /proc/mounts)
if grep -qw pids "$top/cgroup.controllers"; then
	file=pids.max least=7 more=9
elif grep -qw hugetlb "$top/cgroup.controllers"; then
	file=hugetlb.2MB.max least=4194304 more=8388608
else
	skip "needs the controller pids or hugetlb in cgroup v2"
fi
groups=$top/cfs-lab/$CFS_LAB

# In a cgroup with more than the one above it has: the least of both holds.
lab up 3
on node1 mkdir /cluster/w
mkdir -p "$groups/node1/slice/service"
echo "+${file%%.*}" >"$groups/node1/slice/cgroup.subtree_control"
echo "$least" >"$groups/node1/slice/$file"
echo "$more" >"$groups/node1/slice/service/$file"
on node1 tee /cluster/w/forks.sh >/dev/null <<-'END'
	# As many children as it may have: on demand, for they would have to move, too.
	while [ ! -e fork ]; do sleep 0.1; done
	python3 -c '
	import os, signal, time
	children = []
	try:
	    while len(children) < 100:
	        pid = os.fork()
	        if not pid:
	            time.sleep(100)
	        children.append(pid)
	except OSError:
	    pass
	print(len(children), flush=True)
	for pid in children:
	    os.kill(pid, signal.SIGKILL)
	'
END
on node1 sed -i 's/^	//' /cluster/w/forks.sh
# shellcheck disable=SC2016 # for the node's shell
on node1 sh -c 'cd /cluster/w && echo $$ >"$1/cgroup.procs" && exec setsid -f sh forks.sh </dev/null >out 2>&1' sh \
	"$groups/node1/slice/service"
pid=$(on node1 pgrep -of 'sh forks.sh$')
cpid=$((4194304 + pid))

# The limit of the cgroup that it is in on a node.
limit_on() # NODE
{
	# shellcheck disable=SC2016
	on "$1" sh -c 'cat "$1$(sed -n s/^0:://p "/proc/$3/cgroup")/$2"' sh "$top" "$file" "$(running "$1" -f 'sh forks.sh$' | sed -n 1p)"
}

for node in node2 node3 node1; do
	step "it holds on $node"
	on node1 cfs migrate "$cpid" "$node" || fail "the move to $node"
	must_be "$file on $node" "$(limit_on "$node")" "$least"
done

step "a node without the controller does not get it"
echo "-${file%%.*}" >"$groups/node2/cfs-jobs.service/cgroup.subtree_control"
echo "-${file%%.*}" >"$groups/node2/cgroup.subtree_control"
must_fail "cgroup limit $file cannot be applied on the target" on node1 cfs migrate "$cpid" node2
must_be "$file on node1" "$(limit_on node1)" "$least"

step "nobody is left behind in the places where it was"
is_swept() { [[ -z $(find "$groups"/node[23]/cfs-jobs.service -name '*@*') ]]; }
eventually 5 "their cgroups are gone" is_swept

if [[ $file == pids.max ]]; then
	step "it has no more processes than it may"
	on node1 touch /cluster/w/fork
	has_said() { [[ -n $(on node1 cat /cluster/w/out) ]]; }
	eventually 10 "it says how many it could make" has_said
	must_be "its children, beside sh and python3" "$(on node1 cat /cluster/w/out)" $((least - 2))
else
	skip_scene "the limit on processes" "needs the controller pids in cgroup v2"
fi
