#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Machines that have only the package boot late in every way, change their addresses, are renumbered
# while off, lose a link and get a new CA. A writer loses nothing that it has synced.
# shellcheck disable=SC2016 # for the nodes' shells
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/functions.sh"
. "$CFS_SRCDIR/tests/lib/late-boots.sh"
requires_packaging
requires_program python3

nodes=(node1 node2 node3)

nr_synced() { on node1 grep -c '' /var/lib/synced; }
has_synced() { (($(nr_synced) > $1)); }
must_write() { eventually 30 "the writer goes on" has_synced $(($(nr_synced) + 5)); }
has_hosts() { [[ $(says node1 '*(",".join(n["hosts"]) for n in s["nodes"])') == "$*" ]]; }
must_settle() # HOSTS...
{
	eventually 30 "the nodes are at $*" has_hosts "$@"
	wait_until_whole
	must_write
}
# A failover, and a replica that falls out of sync, raise the epoch.
epoch() { says node1 'f["server"], f["epoch"]'; }
ca_of() { on "$1" sha256sum /var/lib/cfs/tls/ca.crt; }

# From its next boot on, the node is 10.97.0.N, and 10.96.0.N on a second link.
rewire() # NODE
{
	on "$1" tee /etc/systemd/system/rewired.service >/dev/null <<-END
		[Unit]
		Before=network.target
		[Service]
		Type=oneshot
		ExecStart=ip address flush dev eth0
		ExecStart=ip address add 10.97.0.${1#node}/24 dev eth0
		ExecStart=sh -c "echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore"
		ExecStart=ip link add stor0 up link eth0 type macvlan mode bridge
		ExecStart=ip address add 10.96.0.${1#node}/24 dev stor0
		[Install]
		WantedBy=multi-user.target
	END
	on "$1" systemctl enable --quiet rewired
}

deb=$(build_package 1)
start_roots 3

step "install"
for node in "${nodes[@]}"; do roots install "$node" "$deb" >/dev/null; done
form_cluster

# It starts with every boot, and lists on its own machine each file that is synced.
on node1 tee /usr/local/bin/writer >/dev/null <<-'END'
	while sleep 0.2; do
		read -r name </proc/sys/kernel/random/uuid
		echo "$name" | dd of="/cluster/w/$name" conv=fsync status=none && echo "$name" >>/var/lib/synced
	done
END
on node1 tee /etc/systemd/system/writer.service >/dev/null <<-END
	[Unit]
	RequiresMountsFor=/cluster
	[Service]
	ExecStart=sh /usr/local/bin/writer
	StandardError=append:/var/lib/errors
	[Install]
	WantedBy=multi-user.target
END
on node1 sh -ec 'mkdir /cluster/w; : >/var/lib/synced; systemctl enable --quiet --now writer'
must_write

boot_late
must_settle 10.98.0.1 10.98.0.2 10.98.0.3

step "the server gets another address"
server=$(says node1 'f["server"]')
hosts=(10.98.0.1 10.98.0.2 10.98.0.3)
hosts[${server#node} - 1]=10.98.0.50
on "$server" sh -ec 'ip address flush dev eth0; ip address add 10.98.0.50/24 dev eth0; cfs up --address 10.98.0.50' >/dev/null
must_settle "${hosts[@]}"

step "the cluster is renumbered while it is off"
for node in "${nodes[@]}"; do rewire "$node"; done
roots poweroff
roots boot
must_fail "--peer 10.97.0.1" on node1 cfs up --address 10.97.0.1
on node2 cfs up --address 10.97.0.2 --peer 10.97.0.1 >/dev/null
on node3 cfs up --address 10.97.0.3 --peer 10.97.0.1 >/dev/null
must_settle 10.97.0.1 10.97.0.2 10.97.0.3

step "each node gets a second address, and the server loses its first link"
for n in 1 2 3; do
	on node$n cfs up --address 10.96.0.$n,10.97.0.$n >/dev/null
	wait_until_whole
done
must_settle 10.96.0.1,10.97.0.1 10.96.0.2,10.97.0.2 10.96.0.3,10.97.0.3
before=$(epoch)
server=${before% *}
on "$server" ip link set stor0 down
must_write
eventually 10 "cfs status names the link" status_says "at 10.96.0."

step "the CA is replaced, and the link returns"
old_ca=$(ca_of node1)
on node2 cfs key replace --ca
[[ $(ca_of node1) != "$old_ca" ]] || fail "node1 has the old CA"
for node in node2 node3; do must_be "the CA of $node" "$(ca_of "$node")" "$(ca_of node1)"; done
must_write
on "$server" ip link set stor0 up
wait_until_whole
must_be "the server and its epoch" "$(epoch)" "$before"

step "all nodes lose power, and nothing is lost"
roots kill
roots boot
wait_until_whole
must_write
on node1 systemctl stop writer
must_be "the writer's errors" "$(on node1 cat /var/lib/errors)" ""
synced=$(on node1 cat /var/lib/synced)
for node in "${nodes[@]}"; do
	must_be "the files that $node lacks" "$(on "$node" env -C /cluster/w xargs cat <<<"$synced" | diff - <(echo "$synced"))" ""
done
echo "$(wc -l <<<"$synced") files were synced, and all are there"
