#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Whatever fails or dies during the move of a virtual machine, exactly one copy goes on, and its disk
# matches its memory. With --restart it boots on another node when its own dies.
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/vm.sh
. "$CFS_SRCDIR/tests/lib/vm.sh"

arrived() { read -r from to <<<"$to $from"; }
is_stopped() { [[ $(on "$1" ps -o state= -p "$(migrated_pid "$1")") == T ]]; }
can_move() { as_user node1 cfs migrate --dry-run "$vm" "$to" >/dev/null 2>&1; }
has_boots() { [[ $(grep -acx B "$work/console") == "$1" ]]; }

arm_move() # POINT ACTION
{
	step "$mode: $1:$2"
	if [[ $1 == source_* ]]; then armed=$from; else armed=$to; fi
	arm "$armed" "move_$1:$2"
	eventually 10 "a move is possible" can_move
	daemon=$(migrated_pid "$armed")
}

kill_at() # POINT stays|moves
{
	arm_move "$1" kill
	as_user node1 cfs migrate "$vm" "$to" || true
	eventually 10 "cfs-migrated has died and is back" is_restarted "$armed" "$daemon"
	[[ $2 == stays ]] || arrived
	runs_only_on "$from"
}

fail_at() # POINT TEXT
{
	arm_move "$1" fail=5
	must_fail "$2" as_user node1 cfs migrate "$vm" "$to"
	runs_only_on "$from"
}

# Runs COMMAND while the move stands still at POINT. The move must then fail with TEXT.
interrupt_at() # POINT TEXT COMMAND...
{
	local move
	arm_move "$1" stop
	must_fail "$2" as_user node1 cfs migrate "$vm" "$to" &
	move=$!
	eventually 10 "the move reaches $1" is_stopped "$armed"
	"${@:3}"
	on "$armed" kill -CONT "$daemon"
	wait "$move"
	runs_only_on "$from"
}
kill_copy() { on "$to" kill -KILL "$(running "$to" ^qemu-system)"; }
boot_then_cancel()
{
	must_fail "another virtual machine uses this disk" as_user node1 cfs run --vm "${SMALL[@]}" disk.img
	cancel
}
cancel()
{
	must_say "$to" on "$from" cat "/cluster/proc/$vm/progress"
	as_user "$from" cfs migrate --cancel "$vm"
}

lan_up 3
on node1 cfs ip add --everybody 10.99.0.100
make_vm_dir
make_counter_disk disk.img

for mode in stop live; do
	from=node2 to=node3
	start_vm run --node "$from" --vm "${SMALL[@]}" --migration "$mode" disk.img
	kill_at source_pages stays
	kill_at target_pages stays
	kill_at source_frozen stays
	kill_at target_restored stays
	kill_at source_voted stays
	kill_at source_decided moves
	kill_at target_resumed moves
	fail_at source_pages "cannot send the memory"
	fail_at target_pages "cannot pass the memory to QEMU"
	fail_at source_voted "fault point"
	interrupt_at target_pages cancelled cancel
	interrupt_at target_restored cancelled boot_then_cancel
	interrupt_at target_pages "QEMU has ended" kill_copy
	interrupt_at source_frozen "QEMU has ended" kill_copy
	interrupt_at source_pages "disk.img was renamed meanwhile" as_user "$from" mv disk.img aside
	as_user "$from" mv aside disk.img
	interrupt_at source_pages "was removed or renamed" as_user node1 mv disk.img aside
	as_user node1 mv aside disk.img
	power_off
	check_console
done
for node in node2 node3; do
	! lab log "$node" | grep 'failed: .*\\012' || fail "a log line has an escaped newline"
	eventually 5 "nothing is left on $node" has_no_job_files "$node"
done

step "the target node dies with a complete copy"
from=node2 to=node3
start_vm run --node "$from" --vm "${SMALL[@]}" disk.img
arm_move target_restored stop
must_fail "$to cannot be reached" as_user node1 cfs migrate "$vm" "$to" &
eventually 10 "the copy is complete" is_stopped "$to"
lab crash "$to"
wait $!
lab start "$to"
runs_only_on "$from"
power_off
check_console
eventually 30 "$to is back" is_state "$to" UP
eventually 30 "all replicas are in sync" copies_in_sync node1 3

step "with --restart it boots on a node with QEMU when the node that it has moved to dies"
start_vm run --restart --ip 10.99.0.100 --vm "${SMALL[@]}" disk.img
as_user node1 cfs migrate "$vm" node3
runs_only_on node3
on node1 mount --bind /dev/null "$(command -v qemu-system-x86_64)"
lab crash node3
eventually 40 "the guest boots again" has_boots 2
eventually 10 "its address has followed" is_held_on 10.99.0.100 node2
guest_goes_on
NODES="node1 node2" power_off
! grep -qx '!' "$work/console" || fail "the guest's disk does not match its memory"
