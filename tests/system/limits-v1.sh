#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Limits of cgroup v1 hold a process after each move, and a job that it starts with cfs run.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab

declare -A group
for controller in pids cpu memory cpuset; do
	top=$(findmnt -nt cgroup -O $controller -o TARGET)
	[[ $top ]] || skip "needs the $controller controller of cgroup v1"
	own=$(sed -nE "s/^[0-9]+:([^:]*,)?$controller(,[^:]*)?://p" /proc/self/cgroup)
	group[$controller]=$top${own%/}/$CFS_LAB
done
remove_groups() { rmdir "${group[@]}"; }
trap 'lab_cleanup; remove_groups' EXIT
mkdir "${group[@]}"
cat "${group[cpuset]}/../cpuset.mems" >"${group[cpuset]}/cpuset.mems"
all_cpus=$(<"${group[cpuset]}/../cpuset.effective_cpus")
echo "$all_cpus" >"${group[cpuset]}/cpuset.cpus"
echo 20 >"${group[pids]}/pids.max"
echo 50000 >"${group[cpu]}/cpu.cfs_quota_us"
echo 512 >"${group[cpu]}/cpu.shares"
echo $((200 << 20)) >"${group[memory]}/memory.limit_in_bytes"
expected="20 50000 512 $((200 << 20))"

lab up 3
on node1 tee /cluster/show >/dev/null <<'END'
for file in pids.max cpu.cfs_quota_us cpu.shares memory.limit_in_bytes; do
	controller=${file%%.*}
	cat "$(findmnt -nt cgroup -O $controller -o TARGET)$(
		sed -nE "s/^[0-9]+:([^:]*,)?$controller(,[^:]*)?://p" /proc/self/cgroup)/$file"
done | xargs
END
enter="for g in ${group[*]}; do echo \$\$ >\$g/cgroup.procs; done"
must_be "the limits without a move" "$(on node1 sh -c "$enter; sh /cluster/show")" "$expected"

step "moves"
on node1 setsid -f sh -c "exec </dev/null >/dev/null 2>&1; cd /cluster; $enter; echo \$\$ >pid
	until [ -e stop ]; do [ ! -e ask ] || { rm ask; sh show >new; mv new shown; }; sleep .1; done"
eventually 30 "the script runs" on node1 test -s /cluster/pid
warns_of_cpuset() { [[ $(on node1 sh -c 'cfs migrate --dry-run $(cat /cluster/pid) node2' 2>&1) == *"cpuset becomes an affinity"* ]]; }
if warns_of_cpuset; then fail "a cpuset with all processors gets a warning"; fi
if [[ $all_cpus == *[-,]* ]]; then
	echo "${all_cpus%%[-,]*}" >"${group[cpuset]}/cpuset.cpus"
	warns_of_cpuset || fail "a cpuset with one processor gets no warning"
	echo "$all_cpus" >"${group[cpuset]}/cpuset.cpus"
else
	skip_scene "a narrow cpuset" "needs two processors"
fi
for node in node2 node3 home; do
	on node1 sh -c "cd /cluster; cfs migrate \$(cat pid) $node && rm -f shown && : >ask"
	eventually 30 "the script answers" on node1 test -s /cluster/shown
	must_be "the limits after the move to $node" "$(on node1 cat /cluster/shown)" "$expected"
done
on node1 touch /cluster/stop

step "a move warns of a limit that the tree shares"
is_empty() { ! grep -q . "${group[pids]}/cgroup.procs"; }
eventually 30 "the script has ended" is_empty
sleeper() { on node1 sh -c "cd /cluster; $enter; setsid sleep 600 </dev/null >/dev/null 2>&1 & echo \$!"; }
first=$(sleeper)
must_be "what the dry run says of a tree that is alone" "$(on node1 sh -c "cfs migrate --dry-run $first node2 2>&1 >/dev/null")" ""
second=$(sleeper)
for options in --dry-run ""; do
	said=$(on node1 sh -c "cfs migrate $options $first node2 2>&1")
	[[ $said == *"no longer shares its cgroup's pids.max with process $second,"* ]] || fail "cfs migrate $options says: $said"
done
on node1 kill "$first" "$second"

step "a limit on swap does not move, and the move says so"
if [[ -e ${group[memory]}/memory.memsw.limit_in_bytes ]]; then
	echo $((300 << 20)) >"${group[memory]}/memory.memsw.limit_in_bytes"
	said=$(on node1 sh -c "cd /cluster; setsid -f sh -c '$enter; echo \$\$ >sleeper; exec sleep 600' </dev/null >/dev/null 2>&1
		until [ -s sleeper ]; do sleep .1; done; cfs migrate --dry-run \$(cat sleeper) node2 2>&1; kill \$(cat sleeper)")
	[[ $said == *"loses its limits on swap"* ]] || fail "the dry run says: $said"
else
	skip_scene "a limit on swap" "needs a kernel with memory.memsw"
fi

step "cfs run"
must_be "the limits of a job" \
	"$(on node1 sh -c "cd /cluster; $enter; cfs run --node node2 sh show")" "$expected"
