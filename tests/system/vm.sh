#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# An ordinary user runs, moves, saves and restarts a virtual machine, and is told what cannot work.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/vm.sh
. "$CFS_SRCDIR/tests/lib/vm.sh"

disk='a disk,readonly=on.img'
qemu=$(command -v qemu-system-x86_64)
refused() { must_fail "$1" as_user node1 cfs "${@:2}"; } # TEXT ARGUMENT...
has_echoed() { [[ $(grep -ax '[g-z]' "$work/console" | tr -d '\n') == "$(<"$work/typed")" ]]; }
is_stopped() { on node1 grep -q '^State:.T' "/cluster/proc/$vm/status"; }

lab up 3
make_vm_dir
make_counter_disk "$disk"

step "bad input"
refused "the disk is missing" run --vm
refused "only one disk" run --vm "$disk" other
refused "for virtual machines only" run --memory 1G true
refused "from 8M to 512G" run --vm --memory 512 "$disk"
refused "give kvm or tcg" run --vm --accel xen "$disk"
refused "need --kernel" run --vm --append quiet "$disk"
refused "missing: No such file" run --vm missing
refused "node9" run --node node9 --vm "$disk"
refused "no regular file" run --vm .
as_user node1 sh -c 'cp "$0" /tmp/local.img; printf "QFI\373...." >cloud.img' "$disk"
refused "copy it to /cluster" run --vm /tmp/local.img
refused "give --format" run --vm cloud.img
as_user node1 sh -c 'echo KDMV >a.vmdk; echo vhdxfile >a.vhdx; printf "%64s\177\020\332\276" "" >a.vdi'
for format in vmdk vhdx vdi; do
	refused "looks like $format, which is not supported: convert it" run --vm "a.$format"
done
on node1 cp "/cluster/vm/$disk" /cluster/roots.img
refused "Permission denied" run --vm /cluster/roots.img
if ! as_user node1 test -w /dev/kvm; then
	refused "node1: the virtual machine needs KVM, but" run --vm --accel kvm "$disk"
else
	skip_scene "the refusal of --accel kvm" "needs a user who cannot open /dev/kvm"
fi

step "it runs, and is listed"
start_vm run --vm "${SMALL[@]}" --accel tcg "$disk"
must_say "under emulation; a move pauses it" cat "$work/errors"
must_say qemu-system on node2 cfs top --batch --iterations 1 --filter qemu
must_be cantmove "$(on node2 cat "/cluster/proc/$vm/cantmove")" ""
refused "another virtual machine uses this disk" run --node node2 --vm "${SMALL[@]}" "$disk"

step "it moves while its user types"
while [[ -d $work && ! -e $work/enough ]]; do
	type_in ghijk
	printf ghijk
	sleep 0.05
done >"$work/typed" &
typist=$!
must_say "can move to node2" as_user node1 cfs migrate --dry-run "$vm" node2
must_say "while all its memory was copied" as_user node1 cfs migrate "$vm" node2
runs_only_on node2
must_say "has moved; the virtual machine was paused" as_user node1 cfs migrate "$vm" node3
for node in node1 node2; do
	as_user node3 sh -c "echo $node >/cluster/proc/$vm/goto"
done
runs_only_on node2
touch "$work/enough"
wait "$typist"
eventually 30 "all input has arrived once" has_echoed
must_be "the moves in mighist" "$(on node1 grep -c . "/cluster/proc/$vm/mighist")" 4
must_be "the rights of QEMU" "$(on node1 grep -E '^(Uid|Gid|Groups|CapPrm|Seccomp):' "/cluster/proc/$vm/status" | xargs)" \
	"Uid: 65534 65534 65534 65534 Gid: 65534 65534 65534 65534 Groups: CapPrm: 0000000000000000 Seccomp: 2"
end_if_short

step "moves that are refused"
refused "leave out --lazy" migrate --lazy "$vm" node3
on node3 mount --bind /dev/null "$qemu"
refused "node3: qemu-system-x86_64 is not installed" migrate "$vm" node3
refused "node3: qemu-system-x86_64 is not installed" migrate --dry-run "$vm" node3
refused "node3: qemu-system-x86_64 is not installed" run --node node3 --vm "$disk"
as_user node1 chmod 400 "$disk"
refused "$disk: Permission denied" migrate "$vm" node1
as_user node1 sh -c 'chmod 600 "$0"; mv "$0" aside; cp aside "$0"' "$disk"
must_say "was removed or renamed" on node1 cat "/cluster/proc/$vm/cantmove"
refused "was removed or renamed" migrate "$vm" node1
as_user node1 mv aside "$disk"
on node2 kill -STOP "$(running node2 ^qemu-system)"
eventually 5 "QEMU is stopped" is_stopped
refused "send it SIGCONT" migrate "$vm" node1
on node2 kill -CONT "$(running node2 ^qemu-system)"
runs_only_on node2

step "a restart takes the disk back to the moment of the memory"
as_user node1 cfs checkpoint "$vm" saved
guest_goes_on
refused "still runs on node2" restart saved
refused "uses this file: end it first" restart --force saved
guest_goes_on
power_off
check_console
last=$(tail -n 1 "$work/console")
sum=$(as_user node1 cksum "$disk")
refused "node3: qemu-system-x86_64 is not installed" restart --node node3 saved
must_be "the disk after a refused restart" "$(as_user node1 cksum "$disk")" "$sum"
on node3 umount "$qemu"
start_vm restart --node node3 saved
eventually 30 "the guest repeats its last step" grep -qx "$last" "$work/console"
! grep -qx B "$work/console" || fail "the guest has booted"

step "a drain moves it"
on node1 cfs node drain --processes node3
NODES=node3 eventually 5 "it has left" qemus_are ""
guest_goes_on
power_off
check_console
for node in node1 node2 node3; do
	eventually 5 "nothing is left on $node" has_no_job_files "$node"
done

step "a node that shuts down presses the power button"
start_vm restart saved
on node1 touch /run/cfs/shutting-down
eventually 30 "the command ends" has_ended
wait "$command_pid" || fail "the command ended with status $?: $(cat "$work/errors")"
grep -aq '^P' "$work/console" || fail "the guest has not shut down by itself"
