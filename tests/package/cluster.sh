#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The life of a cluster, from fresh machines that get only the package: set-up with two commands a
# node, a rolling upgrade, a power-off of all nodes, a cold boot, and the loss of two nodes.
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/functions.sh"
requires_packaging
requires_program python3

nodes=(node1 node2 node3)

checksums() { on "$1" sh -c 'cd /cluster && sha256sum data/* second/* job node?'; } # NODE

first=$(build_package 1) second=$(build_package 2)
start_roots 3

step "two commands a node"
roots install node1 "$first" >/dev/null
add_node node2 "$first"
add_node node3 "$first"
wait_until_whole
on node1 cfs fs create second --at /cluster/second
on node2 sh -c 'mkdir /cluster/data && cp /usr/bin/[a-c]* /cluster/data && cp /usr/bin/d* /cluster/second'

step "a rolling upgrade, with files open, locks held and a moved job running"
for node in "${nodes[@]}"; do start_writer "$node"; done
job=$(start_job node1)
move_job node1 "$job" node2
for node in "${nodes[@]}"; do
	roots install "$node" "$second" >/dev/null
	eventually 20 "$node runs the new programs" runs_installed_programs "$node"
	wait_until_whole
	must_go_on "$node"
	must_go_on job
	! on node1 flock -n "/cluster/$node" true || fail "the writer on $node has lost its lock"
done
on node1 cfs upgrade
# The job's stub on node1 still runs the file that the upgrade has replaced.
move_job node1 "$job" node3
move_job node1 "$job" node1
finish_loops job "${nodes[@]}"

step "a power-off of all nodes, and a cold boot"
sums=$(checksums node1)
for node in "${nodes[@]}"; do on "$node" sh -c "echo unsynced >/cluster/last-$node"; done
roots poweroff
! on_machines || must_have_shut_down_well "${nodes[@]}"
roots boot
! on_machines || must_have_stopped_units_well "${nodes[@]}"
for node in "${nodes[@]}"; do
	on "$node" mountpoint /cluster
	must_be "the files on $node" "$(checksums "$node")" "$sums"
	must_be "the last write of $node" "$(on node1 cat "/cluster/last-$node")" unsynced
done
wait_until_whole

step "two nodes are lost for good"
roots reset node2 node3
on node1 systemctl stop cfsd
on node1 cfs recover --yes
on node1 cfs up >/dev/null
must_be "the files on the survivor" "$(checksums node1)" "$sums"
on node1 sh -c 'echo recovered >/cluster/after'
reports_loss() { [[ $(on node1 cfs status) == *"DATA LOSS: filesystem $1"* ]]; }
for fs in root second; do
	eventually 60 "the status reports a possible loss in $fs" reports_loss $fs
	on node1 cfs fs acknowledge-loss $fs
done

step "new machines take their place"
add_node node2 "$second"
add_node node3 "$second"
wait_until_whole
must_be "the files on a new node" "$(checksums node3)" "$sums"
must_be "the write after the recovery" "$(on node2 cat /cluster/after)" recovered
