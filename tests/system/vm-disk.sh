#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A virtual machine that has lost its disk's lock or writes is ended, and changes the disk no more.
# One cut hits several machines, each in another state. A full disk only pauses a machine.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_program qemu-img
# shellcheck source=tests/lib/vm.sh
. "$CFS_SRCDIR/tests/lib/vm.sh"

declare -A pids commands keyboards sums
ENDED="the virtual machine is ended"

make_keyboard() # NAME
{
	local fd
	mkfifo "$work/$1.in"
	exec {fd}<>"$work/$1.in"
	keyboards[$1]=$fd
}

boot() # DISK OPTION...
{
	make_keyboard "$1"
	ON_LIMIT=600 as_user node2 cfs run --node node2 --pid --vm "${SMALL[@]}" "${@:2}" "$1" \
		<&"${keyboards[$1]}" >"$work/$1.out" 2>"$work/$1.err" &
	commands[$1]=$!
	eventually 60 "$1 starts" grep -qsax 0002 "$work/$1.out"
	pids[$1]=$(grep -ahxE '[0-9]{6,}' "$work/$1.err" "$work/$1.out")
}
press() { printf %s "$2" >&"${keyboards[$1]}"; } # DISK KEY
sum_of() { as_user node1 cksum "$1"; }
is_stopped() { [[ $(on node3 ps -o state= -p "$daemon") == T ]]; }
has_booted_twice() { [[ $(grep -acx B "$work/again.out") == 2 ]]; }

was_ended() # DISK
{
	command_pid=${commands[$1]}
	eventually 30 "$1 ends" has_ended
	! wait "$command_pid" || fail "$1 has ended with status 0"
	must_be "the messages of $1" "$(grep -c "/cluster/vm/$1: $ENDED" "$work/$1.err")" 1
	must_be "the disk $1" "$(sum_of "$1")" "${sums[$1]}"
	! grep -qax '!' "$work/$1.out" || fail "$1 has run on with a wrong disk"
}

lab up 3
make_vm_dir

step "the node of several machines is cut off"
for disk in busy idle moving spared again; do make_counter_disk "$disk"; done
for disk in busy idle moving spared; do boot "$disk"; done
press idle H
press spared H
arm node3 move_target_restored:stop
eventually 10 "a move is possible" as_user node2 cfs migrate --dry-run "${pids[moving]}" node3
daemon=$(migrated_pid node3)
as_user node2 cfs migrate "${pids[moving]}" node3 &
eventually 10 "neither QEMU has its locks" is_stopped
# node2 answers writes to its own new files before the server has them.
for disk in read read-idle; do
	as_user node2 sh -c 'cat >"$0" && truncate -s 8M "$0"' "$disk" <"$work/counter.img"
	boot "$disk"
	press "$disk" C
done
press read-idle H
eventually 5 "the guest halts" grep -qax H "$work/read-idle.out"
make_keyboard writer
# This write stands for the guest's last one.
as_user node2 sh -c 'exec 3<>read-idle; printf x >&3; echo open; read -r _; printf y >&3' \
	<&"${keyboards[writer]}" >"$work/writer.out" &
eventually 5 "the file is open" test -s "$work/writer.out"
lab cut node2
press writer $'\n'
on node3 kill -KILL "$(running node3 ^qemu-system)"
on node3 kill -CONT "$daemon"
eventually 30 "node2 is down" is_state node2 DOWN
for disk in busy idle moving; do
	eventually 30 "$disk boots elsewhere" as_user node1 sh -c \
		'yes Q | cfs run --node node1 --vm --memory 16M "$0" >/dev/null' "$disk"
done
for disk in busy idle moving read read-idle; do sums[$disk]=$(sum_of "$disk"); done
lab heal node2

step "those whose disk was booted elsewhere are ended"
for disk in busy idle moving; do was_ended "$disk"; done

# Their user has lost the locks of the other disks.
step "those whose writes are in conflict files neither run on nor are saved"
is_kept() { [[ $(lab log node2 mount.log) == *"/$1.conflict-node2-"* ]]; } # DISK
for disk in read read-idle; do
	eventually 30 "the log names the conflict file of $disk" is_kept "$disk"
done
was_ended read
eventually 30 "node2 is back" is_state node2 UP
must_fail "$ENDED" as_user node2 cfs checkpoint "${pids[read-idle]}" saved
was_ended read-idle

step "one that has lost nothing goes on"
press spared g
eventually 20 "it moves" as_user node2 cfs migrate "${pids[spared]}" node3
press spared Q
wait "${commands[spared]}"
cp "$work/spared.out" "$work/console"
check_console

step "with --restart, a machine boots again after its disk has failed"
boot again --restart
on node1 chattr +i /cluster/vm/again
eventually 10 "it is ended" grep -q "$ENDED" "$work/again.err"
on node1 chattr -i /cluster/vm/again
eventually 30 "it boots again" has_booted_twice
press again Q
wait "${commands[again]}"

step "a full quota pauses a machine until there is space"
as_user node1 qemu-img create -q -f qcow2 -b again -F raw full.qcow2
on node1 cfs quota set --user 65534 4K
{
	eventually 30 "the user is told" grep -qs "is paused, because" "$work/errors"
	on node1 cfs quota set --user 65534 none
} &
start_vm run --vm "${SMALL[@]}" full.qcow2
must_be "the messages" "$(grep -c "is paused, because" "$work/errors")" 1
guest_goes_on
power_off
check_console
