#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# One cluster of x86-64, arm64, and arm64 with pages of 16 KiB. Files, /cluster/proc and cfs run
# work between all of them. A move is refused with the reason, and the process goes on.
# shellcheck source=tests/arm64/functions.sh
. "$(dirname "$0")/functions.sh"

is_refused() # FROM TO REASON
{
	step "no move from $1 to $2"
	on "$1" sh -c 'cd /; setsid -f sleep 9999 </dev/null >/dev/null 2>&1'
	eventually 60 "sleep runs" find_process "$1" sleep
	must_fail "$2: cpu $3" on "$1" cfs migrate "$pid" "$2"
	on "$1" cfs checkpoint "$pid" "/cluster/$1-$2"
	on "$1" pkill -x sleep || fail "the process has not gone on"
	must_fail "$2: cpu $3" on "$2" cfs restart --force "/cluster/$1-$2"
}

# The job's input is open with O_DIRECT, whose value differs.
check_run() # FROM TO O_DIRECT-THERE
{
	local flags
	step "cfs run from $1 on $2"
	flags=$(on "$1" sh -c "cd /; exec </cluster/größe; dd iflag=direct count=0 status=none
		cfs run --node $2 sed -n 's/^flags://p' /proc/self/fdinfo/0")
	((flags & $3)) || fail "its input has the flags $flags"
}

cluster_up 13 amd64 arm64 arm64-16k
check_files node1 node2 node3
check_proc node1 node3
check_proc node3 node1
check_run node1 node2 0200000
check_run node2 node1 040000
is_refused node1 node2 "architecture is aarch64, but the process needs x86_64"
is_refused node2 node1 "architecture is x86_64, but the process needs aarch64"
is_refused node3 node2 "page size is 4 KiB, but the process needs 16 KiB"

step "the least loaded node is one of the same kind"
on node1 sh -c 'cd /; setsid -f nice yes </dev/null >/dev/null 2>&1'
must_be "its architecture" "$(on node1 env -C / cfs run --node best uname -m)" x86_64
on node1 pkill -x yes

step "no virtual machine on another architecture"
on node1 truncate -s 8M /cluster/disk.img
must_fail "but the virtual machine needs x86_64" on node1 cfs run --node node2 --vm /cluster/disk.img

step "the arm64 nodes serve what the x86-64 node has stored"
sum=$(on node1 sha256sum /cluster/größe)
on node1 cfs sync
guests kill node1
eventually 120 "a write works again" on node3 touch /cluster/after
on node3 sysctl -q vm.drop_caches=3
must_be "the file" "$(on node3 sha256sum /cluster/größe)" "$sum"
