#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A virtual machine with a qcow2 disk, with a terminal, pinned, and moved by the balancer.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_program qemu-img
grep -qw cpu /proc/cgroups || skip "needs the cpu controller of cgroups"
# shellcheck source=tests/lib/vm.sh
. "$CFS_SRCDIR/tests/lib/vm.sh"
NODES="node1 node2"

lab up 2 --cpu 50
make_vm_dir
make_counter_disk disk.img

step "a qcow2 image moves, is saved, and stays whole"
as_user node1 qemu-img create -q -f qcow2 -b disk.img -F raw top.qcow2
start_vm run --vm "${SMALL[@]}" --cpus 2 top.qcow2
as_user node1 cfs migrate "$vm" node2
as_user node1 cfs checkpoint "$vm" saved
must_fail "No such file" as_user node1 cfs checkpoint "$vm" missing/saved
must_say "checkpoint of pid $vm failed" lab log node2
runs_only_on node2
power_off
check_console

step "a restart looks for the backing file first, and a failure leaves the disk"
sum=$(as_user node1 cksum top.qcow2)
as_user node1 mv disk.img aside
must_fail "disk.img: No such file or directory: the saved disk needs" as_user node1 cfs restart saved
must_be "the disk" "$(as_user node1 cksum top.qcow2)" "$sum"
as_user node1 mkdir disk.img
must_fail "disk.img" as_user node1 cfs restart saved
must_be "the disk" "$(as_user node1 cksum top.qcow2)" "$sum"
as_user node1 sh -c 'rmdir disk.img; mv aside disk.img; rm top.qcow2'
start_vm restart saved
power_off
check_console
as_user node2 qemu-img check -q top.qcow2

step "with a local backing file, or pinned, it stays"
as_user node1 sh -c 'cp disk.img /tmp/base.img; qemu-img create -q -f qcow2 -b /tmp/base.img -F raw local.qcow2'
start_vm run --lock --vm "${SMALL[@]}" local.qcow2
must_say "warning: the backing file /tmp/base.img is not on a CFS" cat "$work/errors"
must_fail "/tmp/base.img is local to this node" as_user node1 cfs migrate "$vm" node2
must_say "pinned to its node" on node2 cat "/cluster/proc/$vm/cantmove"
power_off

step "with a terminal, ^C goes to the guest, also after a move"
start_command script -qec 'cfs run --tty --vm --memory 16M disk.img' /dev/null
! grep -qa $'\033' "$work/console" || fail "the BIOS has sent escape sequences to the terminal"
as_user node1 cfs migrate "$vm" node2
runs_only_on node2
type_in $'\003'
eventually 5 "the guest echoes it" grep -q $'^\003' "$work/console"
power_off
check_console

step "the balancer moves a busy guest away from a busy node"
start_vm run --balance --vm "${SMALL[@]}" disk.img
type_in S
on node1 sh -c 'for i in 1 2; do setsid -f timeout 200 cksum /dev/zero </dev/null >/dev/null 2>&1; done'
eventually 40 "the balancer moves it" on node2 grep -q 'balancer$' "/cluster/proc/$vm/mighist"
runs_only_on node2
must_be "its file balance" "$(on node2 cat "/cluster/proc/$vm/balance")" 1
power_off
check_console
