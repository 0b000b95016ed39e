#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A cluster of 100 real nodes with /cluster mounted on each: ps, cfs top, files, a failover and a
# move. It needs the whole machine and 4 GB of memory.
#
#   hundred.sh [NODES]
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
nodes=${1:-100}
last=node$nodes other=node$((nodes - 1))
(($(awk '/^MemAvailable/ { print $2 }' /proc/meminfo) > nodes * 40000)) ||
	skip "needs $((nodes * 40)) MB of free memory"
# shellcheck source=tests/lib/screen.sh
. "$CFS_SRCDIR/tests/lib/screen.sh"
trap screen_cleanup EXIT

are_up() { [[ $(says "$last" 'sum(n["state"] == "UP" for n in s["nodes"])') == "$1" ]]; } # COUNT
ps_shows() { [[ $(on "$last" globalview ps -eo comm | grep -cx cfsd) == "$1" ]]; }       # COUNT
peers_of() { on "$1" ss -Htn state established | awk '{ sub(/:[0-9]*$/, "", $4); print $4 }' | sort -u; }
has_few_peers() { (($(peers_of "$1" | wc -l) <= 10)); }

all_read() # TEXT [DEAD-NODE]
{
	local i
	on "$last" sh -c 'echo "$0" >/cluster/file' "$1"
	for ((i = 1; i <= nodes; i++)); do
		[[ node$i == "${2:-}" ]] || must_be "the file on node$i" "$(on "node$i" cat /cluster/file)" "$1"
	done
}

step "$nodes nodes start"
# Only nodes without replicas hang in the tree, and spreading would give each node some.
export CFS_SPREAD=off
lab up "$nodes"
eventually 30 "all nodes are up" are_up "$nodes"
eventually 30 "three replicas are in sync" copies_in_sync node1 3

step "a file is written on one node and read on all"
all_read first
all_read second

step "cfs top"
screen_start cfs top
shows "$nodes of $nodes nodes up"
press q
shows "exit 0"

step "a process moves"
pid=$(on "$last" sh -c 'setsid sh -c "until [ -e /cluster/go ]; do sleep 1; done; hostname >/cluster/ran" \
	</dev/null >/dev/null 2>&1 & echo $!')
on "$last" cfs migrate "$pid" "$other"
on node1 touch /cluster/go
eventually 10 "it has ended on $other" on node1 grep -qsx "$other" /cluster/ran

step "connections close when they are no longer used"
must_be "the number of loads" "$(on "$last" grep -c '^node[0-9]* [0-9]' /cluster/proc/cluster/loads)" "$nodes"
eventually 40 "$last is connected to at most 10 nodes" has_few_peers "$last"

step "the file server dies"
server=$(says "$last" 'f["server"]')
lab crash "$server"
all_read third "$server"
eventually 30 "only $server is down" are_up $((nodes - 1))

step "ps, once the server is back"
lab start "$server"
eventually 10 "ps shows the cfsd of each node" ps_shows "$nodes"
