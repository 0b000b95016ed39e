#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A Linux guest of cfs run --vm writes and syncs numbered blocks, and holds TCP connections. It moves
# 10 times and is restarted from a checkpoint. No block is missing, and no move breaks a connection.
#
#   vm-linux.sh [stop|live]...    the kinds of migration; default: both
# shellcheck disable=SC2016 # for other shells
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
guests kernel
# shellcheck source=tests/lib/vm.sh
. "$CFS_SRCDIR/tests/lib/vm.sh"

kernel=${CFS_GUESTS_ROOT:-/var/tmp/cfs-guests}/kernel-$(sed -n 's/^VERSION_ID="\(.*\)"/\1/p' /etc/os-release)
address=10.99.0.100

# The kernel unpacks both archives, so the second /init replaces the first.
install_guest()
{
	cp "$CFS_SRCDIR/tests/guests/vm-init" "$work/init"
	echo init | cpio -D "$work" -o -H newc --quiet | gzip | cat "$kernel/initrd" - | as_user node1 sh -c 'cat >initrd'
	as_user node1 sh -c 'cat >vmlinuz' <"$kernel/vmlinuz"
}

# Sends numbers over one connection until the file `enough` exists, and prints each that came back.
client='import os, socket, sys, time
stream = socket.create_connection((sys.argv[1], 7), timeout=120).makefile("rw")
for n in range(50000):
    if os.path.exists(sys.argv[2] + "/enough") or not os.path.exists(sys.argv[2]):
        break
    print(n, file=stream, flush=True)
    assert stream.readline() == f"{n}\n"
    print(n, flush=True)
    time.sleep(0.05)'
has_lines() { (($(wc -l <"$1") >= $2)); }

connect()
{
	rm -f "$work/enough"
	touch "$work"/echoed.{4,6,node}
	on_lan python3 -c "$client" "$address" "$work" >"$work/echoed.4" &
	clients=($!)
	on_lan python3 -c "$client" fd99::100 "$work" >"$work/echoed.6" &
	clients+=($!)
	ON_LIMIT=600 on node2 python3 -c "$client" "$address" "$work" >"$work/echoed.node" &
	clients+=($!)
	connections_go_on
}

connections_go_on()
{
	local file
	for file in "$work"/echoed.*; do
		eventually 10 "${file##*/} grows" has_lines "$file" $(($(wc -l <"$file") + 2))
	done
}

disconnect()
{
	local pid
	touch "$work/enough"
	for pid in "${clients[@]}"; do wait "$pid" || fail "a connection has broken"; done
	rm "$work"/echoed.*
}

# Every block up to the last that the guest has reported holds its number, and at most one more does.
check_disk()
{
	check_console
	as_user node3 python3 - "$(tr -d '\r' <"$work/console" | grep -axE '[0-9a-f]{4}' | tail -n 1)" <<-'END' || fail "the disk"
		import sys
		last, disk = int(sys.argv[1], 16), open("disk.img", "rb").read()
		for n in range(1, last + 1):
		    assert disk[4096 * n : 4096 * (n + 1)].rstrip(b"\0") == b"%04x\n" % n, n
		assert not disk[4096 * (last + 2) :].strip(b"\0")
		print(last, "blocks")
	END
}

pings() { on_lan nstat -asz IcmpInEchos | awk '/Icmp/ { print $2 }'; }
check_source_filter()
{
	local before
	before=$(pings)
	type_in "ip address add 10.99.0.101/32 dev eth0; ping -c 1 -W 1 -I 10.99.0.101 10.99.0.254 >/dev/null; "
	type_in "ping -c 1 -I $address 10.99.0.254 >/dev/null && echo pinged"$'\n'
	eventually 10 "the guest reaches the LAN" grep -q ^pinged "$work/console"
	must_be "the pings that arrived, of one from its address and one from another" $(($(pings) - before)) 1
}

# Nothing listens on that port, so a request that arrives is refused.
check_port_filter()
{
	type_in 'cd /proc/sys/net/ipv4; echo 0 >ip_unprivileged_port_start; for p in 700 7000; do '
	type_in 'echo $p $((p + 9)) >ip_local_port_range; echo "port $p $(nc -w 2 10.99.0.254 9 2>&1 </dev/null)"; done'$'\n'
	eventually 10 "a connection from port 7000 arrives" grep -q '^port 7000 .*refused' "$work/console"
	grep -q '^port 700 .*timed out' "$work/console" || fail "a privileged port: $(grep ^port "$work/console")"
}

lan_up 3
on node1 cfs ip add --everybody "$address"
on node1 cfs ip add --everybody fd99::100
on node1 sh -c 'rm -f /etc/resolv.conf; echo nameserver 10.99.0.254 >/etc/resolv.conf'
make_vm_dir
install_guest

(($#)) || set -- stop live
for mode; do
	step "$mode: the guest boots, and gets its address by DHCP"
	as_user node1 sh -c 'rm -rf disk.img saved; truncate -s 64M disk.img'
	start_vm run --vm --memory "$((192 * 1024 + LIVE_EXTRA_KIB))K" --migration "$mode" --ip "$address" --ip fd99::100 \
		--kernel vmlinuz --initrd initrd --append "console=ttyS0 quiet no_timer_check" disk.img
	cat "$work/errors"
	must_say "lease $address/24 10.99.0.254 10.99.0.254" cat "$work/console"
	connect
	check_source_filter
	check_port_filter

	step "$mode: ten moves"
	for i in {1..10}; do
		as_user node1 cfs migrate "$vm" "node$((i % 3 + 1))"
		runs_only_on "node$((i % 3 + 1))"
		connections_go_on
	done

	step "$mode: the source's cfs-migrated dies in a move"
	arm node2 move_source_voted:kill
	must_fail "cannot be reached" as_user node1 cfs migrate "$vm" node3
	runs_only_on node2
	connections_go_on
	type_in $'udhcpc -q -s /bin/true >/dev/null 2>&1 && echo renewed\n'
	eventually 10 "the next daemon answers DHCP" grep -q ^renewed "$work/console"

	step "$mode: a checkpoint, and a restart on another node"
	as_user node1 cfs checkpoint "$vm" saved
	guest_goes_on
	connections_go_on
	disconnect
	power_off
	check_disk
	start_vm restart --node node3 saved
	connect
	as_user node1 cfs migrate "$vm" node2
	runs_only_on node2
	connections_go_on
	disconnect
	power_off
	! grep -q ^lease "$work/console" || fail "the guest has booted"
	check_disk
done
