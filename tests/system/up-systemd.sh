#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs up with systemd as PID 1: units, repairs, the journal's priorities, and a boot without a quorum.
. "$(dirname "$0")/../lib/functions.sh"
. "$(dirname "$0")/../lib/roots-test.sh"

token_in() { sed -n 's/^    cfs up //p' <<<"$1"; }
must_work() { must_be "the file on $1" "$(on "$1" cat /cluster/greeting)" hello; }
must_run()
{
	must_be "the units of $1" "$(on "$1" systemctl is-active cfsd cluster.mount | xargs)" "active active"
	must_be "cfsd at boot" "$(on "$1" systemctl is-enabled cfsd)" enabled
	# shellcheck disable=SC2016
	on "$1" sh -c 'grep -q "/cluster.mount$" "/proc/$(pgrep -nx cfs-holder)/cgroup"' ||
		fail "the mount's daemons on $1 are not in the mount's unit"
	must_work "$1"
}
has_logged() { [[ $(on "$1" journalctl -o cat -t "$2" -p "$3..$3") == *"$4"* ]]; } # NODE PROGRAM PRIORITY TEXT

roots up 3
roots_install_build node1 node2 node3

step "another filesystem on /cluster is refused"
on node1 sh -c 'mkdir /cluster && mount -t tmpfs other /cluster'
must_fail "of type tmpfs is mounted" on node1 cfs up
on node1 sh -c 'umount /cluster && rmdir /cluster'

step "one command a node"
said=$(on node1 cfs up)
on node1 sh -c 'echo hello >/cluster/greeting && cfs sync'
said=$(on node2 cfs up "$(token_in "$said")")

step "a service that cannot start is named, and the next run finishes the rest"
on node3 systemctl mask --quiet cfsd
must_fail "systemctl enable --now cfsd\` failed" on node3 cfs up "$(token_in "$said")"
on node3 systemctl unmask --quiet cfsd
on node3 cfs up "$(token_in "$said")"
for node in node1 node2 node3; do must_run "$node"; done
eventually 20 "three replicas" copies_in_sync node1 3

step "repairs"
on node2 sh -ec 'umount -R /cluster; systemctl disable --quiet --now cfsd; : >/etc/fstab; systemctl daemon-reload'
on node2 cfs up >/dev/null
must_run node2
on node2 systemctl kill --signal KILL cluster.mount
is_dead() { [[ $(on node2 stat -f /cluster 2>&1) == *"not connected"* ]]; }
eventually 20 "the mount is dead" is_dead
on node2 cfs up >/dev/null
must_run node2

step "the journal has the priorities"
on node2 pkill -KILL -x cfs-migrated
eventually 20 "a warning of cfsd" has_logged node2 cfsd warning "cfsd: cfs-migrated ended"
eventually 20 "a line of cfs-migrated" has_logged node2 cfsd info "migrate: listens on"
on node2 pkill -KILL -x mount.fuse.cfs
has_warning() { [[ $(on node2 journalctl -o cat -t mount -p warning) == *"mount: "* ]]; }
eventually 20 "a warning of the mount" has_warning
must_work node2

step "a node's ports change, and change back"
for port in 7490 7480; do
	on node3 cfs up --address "10.98.0.3:$port" >/dev/null
	must_be "the port of node3" "$(says node1 's["nodes"][2]["port"]')" $port
	must_run node3
done

step "a node boots without a quorum, and the cluster works once the others follow"
eventually 20 "three replicas" copies_in_sync node1 3
roots kill
roots boot node1
must_be "the units" "$(on node1 systemctl is-active cfsd cluster.mount | xargs)" "active active"
roots boot node2 node3
for node in node1 node2 node3; do must_run "$node"; done
