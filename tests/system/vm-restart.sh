#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A restart of a virtual machine that fails leaves the newer disk, and a machine keeps its type
# among other versions of QEMU.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_program qemu-img
# shellcheck source=tests/lib/vm.sh
. "$CFS_SRCDIR/tests/lib/vm.sh"
NODES="node1 node2"
qemu=$(command -v qemu-system-x86_64)

# The node's QEMU runs SCRIPT first, in which $real is the program.
wrap_qemu() # NODE SCRIPT
{
	on "$1" sh -ec 'printf "#!/bin/sh\nreal=/run/bin/%s\n%s\nexec \$real \"\$@\"\n" "${0##*/}" "$1" >/run/qemu
		[ ! -d /run/bin ] || exit 0
		mkdir /run/bin
		ln -s /usr/share /run/share
		ln -s /usr/lib /run/lib
		chmod 755 /run/qemu
		touch "/run/bin/${0##*/}"
		mount --bind "$0" "/run/bin/${0##*/}"
		mount --bind /run/qemu "$0"' "$qemu" "$2"
}
sum() { as_user node1 cksum "$disk"; }
mtime() { as_user node1 stat -c %y "$disk"; }
backups() { as_user node1 find . -name '*.before-restart*'; }
machine_type() { on node1 cat "/cluster/proc/$vm/cmdline" | grep -ao 'pc-i440fx-[0-9.]*'; }

save_and_go_on()
{
	as_user node1 rm -rf saved
	start_vm run --vm "${SMALL[@]}" "$disk"
	as_user node1 cfs checkpoint "$vm" saved
	guest_goes_on
	power_off
}

restart_fails() # TEXT
{
	local before
	before=$(sum)
	must_fail "$1" as_user node1 cfs restart --node node2 saved
	must_be "the disk" "$(sum)" "$before"
	must_be "the backups" "$(backups)" ""
	eventually 5 "no QEMU is left" qemus_are ""
}

restart_works()
{
	start_vm restart --node node2 saved
	guest_goes_on
	power_off
	check_console
	! grep -qx B "$work/console" || fail "the guest has booted"
	must_be "the backups" "$(backups)" ""
}

stop_before_vote()
{
	arm node2 move_target_restored:stop
	eventually 10 "node2 runs jobs" as_user node1 cfs run --node node2 true </dev/null
	daemon=$(migrated_pid node2)
}
is_stopped() { [[ $(on node2 ps -o state= -p "$daemon") == T ]]; }

lab up 3
make_vm_dir
make_counter_disk base.img
as_user node1 cp base.img disk.img
as_user node1 qemu-img create -q -f qcow2 -b base.img -F raw disk.qcow2
# It warns as QEMU 11 does, and then cannot load the state.
other_hardware='printf "%s\n" "qemu-system-x86_64: warning: this is deprecated" "Use that." >&2
	set -- "$@" -m 32M'

for disk in disk.img disk.qcow2; do
	step "$disk is not written before QEMU has loaded the state"
	save_and_go_on
	written=$(mtime)
	wrap_qemu node2 "$other_hardware"
	restart_fails "pc.ram"
	must_be "the disk's time" "$(mtime)" "$written"
	wrap_qemu node2 ""
	restart_works
done

step "a disk with another backing file is replaced first, and put back after a failure"
as_user node1 sh -c 'truncate -s 8M empty.img; qemu-img create -q -f qcow2 -b empty.img -F raw disk.qcow2'
wrap_qemu node2 "$other_hardware"
restart_fails "pc.ram"
wrap_qemu node2 ""
restart_works

step "a disk that is no image any more, in a directory where its user can create no backup"
as_user node1 sh -c 'echo damaged >disk.qcow2; chmod 555 .'
wrap_qemu node2 "$other_hardware"
restart_fails "pc.ram"
wrap_qemu node2 ""
restart_works
as_user node1 chmod 755 .

step "the backup of an interrupted restart is not overwritten"
as_user node1 touch disk.qcow2.before-restart
must_fail "rename or delete it" as_user node1 cfs restart --node node2 saved
as_user node1 rm disk.qcow2.before-restart

step "a restart that is killed at any step leaves the newer disk or its complete backup"
for nr in 1 2 3 4; do
	as_user node1 sh -c 'echo newer >disk.qcow2'
	arm node1 "restart_file:kill:$nr"
	eventually 30 "node1 runs jobs" as_user node1 cfs run true </dev/null
	! as_user node1 cfs restart saved </dev/null || fail "step $nr has not killed the restart"
	((nr == 1)) || as_user node1 mv disk.qcow2.before-restart disk.qcow2
	must_be "the disk after step $nr" "$(as_user node1 cat disk.qcow2)" newer
	eventually 30 "node1 runs jobs" as_user node1 cfs run true </dev/null
done
restart_works

step "the disk is put back if the machine dies between its vote and the commit"
stop_before_vote
restart_fails "ended before it could run" &
restart=$!
eventually 30 "QEMU has loaded the state" is_stopped
on node2 kill -KILL "$(on node2 ps -o ppid= -p "$(running node2 ^qemu-system)" | xargs)"
on node2 kill -CONT "$daemon"
wait "$restart"

step "a machine keeps its type, and a node without that type refuses it"
disk=disk.img
must_fail "give a type with its version" as_user node1 cfs run --vm --machine pc,usb=on "$disk"
must_fail "lacks the machine type pc-i440fx-99.0" as_user node1 cfs run --vm --machine pc-i440fx-99.0 "$disk"
wrap_qemu node2 '[ "$2" != help ] || { $real "$@" | grep -v pc-i440fx-7.1; exit; }'
start_vm run --vm "${SMALL[@]}" --machine pc-i440fx-7.1 "$disk"
must_fail "node2: its QEMU lacks the machine type pc-i440fx-7.1" as_user node1 cfs migrate --dry-run "$vm" node2
as_user node1 sh -c 'rm -r saved; cfs checkpoint "$0" saved' "$vm"
power_off
restart_fails "node2: its QEMU lacks the machine type pc-i440fx-7.1"
wrap_qemu node2 ""
start_vm restart --node node2 saved
as_user node1 cfs migrate "$vm" node1
must_be "the machine type" "$(machine_type)" pc-i440fx-7.1
power_off
check_console

step "a QEMU without the first type boots its oldest one that is not deprecated"
wrap_qemu node2 'case $2 in help) printf "%s\n" "pc-i440fx-20.0 a" "pc-i440fx-19.0 b" "pc-i440fx-18.0 c (deprecated)"; exit ;; esac
	echo "$*" >&2; exit 1'
must_fail "-machine pc-i440fx-19.0," as_user node1 cfs run --node node2 --vm "$disk"

step "the saved memory never runs with the newer disk, if the node of the command is gone for good"
wrap_qemu node2 ""
before=$(sum)
stop_before_vote
as_user node3 cfs restart --node node2 saved </dev/null &
eventually 30 "QEMU has loaded the state" is_stopped
lab crash node3
on node2 kill -CONT "$daemon"
eventually 30 "node3 is down" is_state node3 DOWN
eventually 30 "node3 is removed" on node1 cfs node remove node3
eventually 30 "no QEMU is left" qemus_are ""
must_be "the disk" "$(sum)" "$before"
