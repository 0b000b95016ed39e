#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs run --vm with KVM and live migration. The nodes are emulated machines whose processors have
# AMD-V, so their kernels run KVM even where this machine has none.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/vm-counter.sh
. "$CFS_SRCDIR/tests/lib/vm-counter.sh"
requires_guests
work=${CFS_GUESTS_ROOT:-/var/tmp/cfs-guests}/$CFS_LAB	# goes with the guests
trap guests_cleanup EXIT

as_user() { in_guest node1 setpriv --reuid 65534 --regid 65534 --clear-groups env -C /cluster/vm "$@"; }
are_up() { [[ $(in_guest node1 cfs status --json | grep -o '"UP"' | wc -l) == 2 ]]; }
steps() { in_guest node1 cat /tmp/console | tee "$work/console" | grep -acxE '[0-9a-f]{4}' || true; }
has_steps() { (($(steps) >= $1)); }
guest_goes_on() { eventually 20 "the guest goes on" has_steps $(($(steps) + 3)); }
has_no_qemu() { ! in_guest "$1" pgrep ^qemu-system >/dev/null; }
start_vm() # ARGUMENT-OF-CFS...
{
	as_user sh -c 'setsid -f cfs "$@" </dev/null >/tmp/console 2>/tmp/errors' sh "$@"
	guest_goes_on
}

slow_guests_up 2
guests cluster
eventually 120 "both nodes are up" are_up
assemble_counter "$work/counter.img"
in_guest node1 install -d -o 65534 /cluster/vm
as_user sh -c 'echo "$0" | base64 -d >disk.img; truncate -s 1M disk.img' "$(base64 "$work/counter.img")"
in_guest node1 sh -c 'modprobe kvm_amd && chmod 666 /dev/kvm'

step "it uses KVM without being asked"
start_vm run --vm --memory 16M disk.img
must_say "runs with KVM; it moves by live migration" in_guest node1 cat /tmp/errors
vm=$((4194304 + $(in_guest node1 pgrep ^qemu-system)))

step "a node refuses it unless its user can use KVM there"
must_fail "node2: the virtual machine needs KVM, but the node has no /dev/kvm" as_user cfs migrate "$vm" node2
in_guest node2 modprobe kvm_amd
must_fail "the user is not in the group of /dev/kvm" as_user cfs migrate "$vm" node2
in_guest node2 chmod 666 /dev/kvm

step "live migrations"
for node in node2 node1 node2 node1; do
	must_say "at the end of a live migration" as_user cfs migrate "$vm" "$node"
	guest_goes_on
	must_say kvm-vcpu in_guest "$node" sh -c 'ls -l "/proc/$(pgrep -n ^qemu-system)/fd"'
done

step "a checkpoint and its restart"
as_user cfs checkpoint "$vm" saved
guest_goes_on
check_console
as_user sh -c "echo TERM >/cluster/proc/$vm/signal"
eventually 20 "it ends" has_no_qemu node1
start_vm restart --node node2 saved
check_console
! grep -qx B "$work/console" || fail "the guest has booted"
