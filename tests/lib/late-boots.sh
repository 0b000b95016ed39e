# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2016 # for the nodes' shells
#
# Boots of node3 in which something comes late, for three fresh roots (tests/roots) that have CFS installed.

faketime=$(compgen -G '/usr/lib/*/faketime/libfaketimeMT.so.1' | head -n 1) || skip "needs libfaketime"

reboot_node3() { roots kill node3 && roots boot node3; }
status_says() { [[ $(on node3 cfs status 2>&1) == *"$1"* ]]; }
node3_is_healthy() { on node3 cfs status --check >/dev/null 2>&1; }
has_address() { [[ $(on node1 cfs status) == *" $1:7480"* ]]; }
write_synced() { on node1 sh -c 'seq 10000 | dd of="/cluster/$0" conv=fsync status=none' "$1"; }
has_file() { ON_LIMIT=20 on node3 sh -c 'seq 10000 | cmp -s - "/cluster/$0"' "$1"; }
must_be_back() # FILE
{
	eventually 60 "the cluster is healthy" node3_is_healthy
	eventually 30 "node3 reads $1" has_file "$1"
}

# The state directory of node3 is a mount, which fails while /disk-is-late exists.
form_cluster()
{
	local token command
	on node3 sh -ec 'mkdir -p /srv/disk /var/lib/cfs
		printf "[Service]\nType=oneshot\nExecStart=test ! -e /disk-is-late\n[Unit]\nDefaultDependencies=no\n" >/etc/systemd/system/disk.service
		echo "/srv/disk /var/lib/cfs none bind,nofail,x-systemd.requires=disk.service 0 0" >>/etc/fstab
		systemctl daemon-reload'
	on node1 cfs up >/dev/null
	on node2 cfs up "$(on node1 cfs token)" >/dev/null

	step "no command makes a node on the wrong disk"
	token=$(on node1 cfs token)
	for command in up init "up $token" "join 10.98.0.1 $token"; do
		must_fail "/var/lib/cfs, which is not mounted" on node3 sh -c "cfs $command"
	done
	must_be "what they left" "$(on node3 ls -A /var/lib/cfs)" ""
	on node3 systemctl start var-lib-cfs.mount
	on node3 cfs up "$token" >/dev/null
	write_synced first
	must_be_back first
}

boot_late()
{
	local file
	step "the disk comes after systemd has given it up"
	on node3 touch /disk-is-late
	reboot_node3
	eventually 10 "cfs status names the disk" status_says "/var/lib/cfs, which is not mounted"
	must_fail "which is not mounted" on node3 cfs up
	[[ $(on node3 systemctl show -P StatusText cfsd) == waiting* ]] || fail "systemctl status does not show the wait"
	on node3 test ! -e /run/nologin || fail "users cannot log in"
	write_synced disk
	must_be "what was written to the wrong disk" "$(on node3 ls -A /var/lib/cfs)" ""
	on node3 rm /disk-is-late
	must_be_back disk

	step "the address comes late"
	on node3 sh -ec 'printf "[Unit]\nBefore=network.target\n[Service]\nType=oneshot\nExecStart=ip address flush dev eth0\n[Install]\nWantedBy=multi-user.target\n" \
		>/etc/systemd/system/no-address.service; systemctl enable --quiet no-address'
	reboot_node3
	eventually 20 "cfs status names the address" status_says "waits for its address 10.98.0.3"
	write_synced address
	sleep 6 # systemd gives a unit up that fails five times.
	on node3 sh -c 'ip address add 10.98.0.3/24 dev eth0; systemctl disable --quiet no-address'
	must_be_back address

	step "the clock of the daemons is decades behind"
	roots copy node3 "$faketime" /root
	on node3 sh -c 'printf "%s\n" LD_PRELOAD=/root/libfaketimeMT.so.1 FAKETIME=-30y FAKETIME_DONT_FAKE_MONOTONIC=1 NO_FAKE_STAT=1 >/etc/default/cfsd'
	reboot_node3
	write_synced clock
	must_be_back clock
	on node3 rm /etc/default/cfsd

	step "a new DHCP lease changes the address of the running node"
	on node3 sh -c 'ip address flush dev eth0; ip address add 10.98.0.33/24 dev eth0'
	write_synced lease
	eventually 90 "the cluster has the new address" has_address 10.98.0.33
	must_be_back lease

	step "the next boot brings the first address again"
	reboot_node3
	eventually 90 "the cluster has that address" has_address 10.98.0.3
	must_be_back lease

	step "after a loss of power, the peers boot later"
	write_synced peers
	roots kill
	roots boot node3
	eventually 20 "cfs status names the quorum" status_says "NO QUORUM"
	sleep 6
	roots boot node1 node2
	for file in first disk address clock peers; do must_be_back "$file"; done
}
