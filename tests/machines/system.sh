#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The guests of tests/machines/run are what the stage claims, and `cfs doctor` judges them rightly.
# shellcheck disable=SC2016 # for the nodes' shells
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/../package/functions.sh"
on_machines || skip "needs the guests of tests/machines/run"
trap end_test EXIT

declare -A LINUX=([12]=6.1 [13]=6.12)
nodes=(node1 node2 node3)

lab up 3

for node in "${nodes[@]}"; do
	step "$node runs Linux $(on "$node" uname -r)"
	must_be "the release, kernel, PID 1, cgroups, root and failed units of $node" \
		"$(on "$node" sh -c '. /etc/os-release; echo $VERSION_ID $(uname -r | cut -d . -f 1,2) $(cat /proc/1/comm) \
			$(stat -fc %T /sys/fs/cgroup) $(findmnt -no SOURCE /) $(systemctl --failed --plain --no-legend)')" \
		"$CFS_MACHINES ${LINUX[$CFS_MACHINES]} systemd cgroup2fs /dev/vda"
	must_be "the mount's type on $node" "$(on "$node" findmnt -no FSTYPE /cluster)" fuseblk.cfs
	[[ $(on "$node" dpkg-query -Wf '${Version}' cfs) == *"+deb$CFS_MACHINES" ]] || fail "$node has another release's package"
done

step "cfs doctor"
# Its status may be 1, for a finding that is not about the kernel.
findings=$(on node1 cfs doctor --json) || (($? == 1))
warnings=$(python3 -c 'import json, sys
kernel = [f for f in json.load(sys.stdin)["findings"] if f["check"] == "kernel"]
assert kernel, "cfs doctor has not checked the kernels"
for f in kernel:
    if f["result"] != "ok":
        print(f["node"], json.dumps(f))' <<<"$findings")
if [[ $CFS_MACHINES == 13 ]]; then
	must_be "what cfs doctor says about the kernels" "$warnings" ""
else
	must_be "the nodes for which cfs doctor names the backports kernel" \
		"$(awk '/backports/ { print $1 }' <<<"$warnings" | sort -u | xargs)" "${nodes[*]}"
fi

step "programs that scan all block devices leave the mount alone"
on node2 sh -ec 'echo before >/cluster/scanned
	udevadm trigger --settle --subsystem-match=block; blkid >/dev/null; lsblk -f >/dev/null; systemctl daemon-reexec
	echo after >>/cluster/scanned; sync -f /cluster; systemctl -q is-active cluster.mount'
must_be "the file" "$(on node3 cat /cluster/scanned | xargs)" "before after"

step "two mounts of one node are coherent at each system call"
on node2 sh -ec 'mkdir -p /run/other /cluster/two; mount -t fuse.cfs cfs /run/other'
on node2 "$CFS_BUILDDIR/tests/lib/coherence" /cluster/two /run/other/two 30
on node2 "$CFS_BUILDDIR/tests/lib/sharing" /cluster/two /run/other/two 3
on node2 umount /run/other
has_one_loop_device() { [[ $(on node2 losetup -nO NAME | wc -l) == 1 ]]; }
eventually 10 "the second mount's loop device is free" has_one_loop_device
