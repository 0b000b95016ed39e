#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Limits of cgroup v1 hold a process after each move, and a job that it starts with cfs run.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab

declare -A group
for controller in pids cpu memory; do
	top=$(findmnt -nt cgroup -O $controller -o TARGET)
	[[ $top ]] || skip "needs the $controller controller of cgroup v1"
	own=$(sed -nE "s/^[0-9]+:([^:]*,)?$controller(,[^:]*)?://p" /proc/self/cgroup)
	group[$controller]=$top${own%/}/$CFS_LAB
done
remove_groups() { rmdir "${group[@]}"; }
trap 'lab_cleanup; remove_groups' EXIT
mkdir "${group[@]}"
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
moved_limit() # FILE: of the newest sleep on node2
{
	on node2 sh -c 'cat "$(findmnt -nt cgroup -O $1 -o TARGET)$(sed -n "s/^[0-9]*:$1://p" /proc/$(pgrep -xn sleep)/cgroup)/$0"' \
		"$1" "${1%%.*}"
}
must_be "the limit of the moved process" "$(moved_limit pids.max)" 20
counted=$(moved_limit pids.current)
third=$(sleeper)
must_be "what counts against it after a new process at home" "$(moved_limit pids.current)" "$counted"
on node1 kill "$first" "$second" "$third"

step "a limit on swap does not move, and the move says so"
if [[ -e ${group[memory]}/memory.memsw.limit_in_bytes ]]; then
	echo $((300 << 20)) >"${group[memory]}/memory.memsw.limit_in_bytes"
	said=$(on node1 sh -c "cd /cluster; setsid -f sh -c '$enter; echo \$\$ >sleeper; exec sleep 600' </dev/null >/dev/null 2>&1
		until [ -s sleeper ]; do sleep .1; done; cfs migrate \$(cat sleeper) node2 2>&1")
	[[ $said == *"loses its limits on swap"* ]] || fail "the move says: $said"
	(($(moved_limit memory.memsw.limit_in_bytes) > 300 << 20)) || fail "it still has its limit on swap"
	on node1 sh -c 'kill $(cat /cluster/sleeper)'
else
	skip_scene "a limit on swap" "needs a kernel with memory.memsw"
fi

step "cfs run"
must_be "the limits of a job" \
	"$(on node1 sh -c "cd /cluster; $enter; cfs run --node node2 sh show")" "$expected"
