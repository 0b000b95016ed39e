# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
# shellcheck disable=SC2016 # for the nodes' shells
#
# For the tests of cfs run --vm, after functions.sh. They have one machine at a time, with the
# cluster pid $vm. Its user is nobody, and its guest prints a line of hex digits for each step.
[[ $HOSTTYPE == x86_64 ]] || skip "needs x86-64, for its guest"
requires_program qemu-system-x86_64
# shellcheck source=tests/lib/addresses.sh
. "$CFS_SRCDIR/tests/lib/addresses.sh"
# shellcheck source=tests/lib/vm-counter.sh
. "$CFS_SRCDIR/tests/lib/vm-counter.sh"

# A precaution for live migration under emulation: QEMU 7.2 resets the guest's TLB after each pass
# only if the size of the memory is no multiple of 256 KiB, and can otherwise miss writes.
LIVE_EXTRA_KIB=8
# shellcheck disable=SC2034 # for the tests
SMALL=(--memory "$((16 * 1024 + LIVE_EXTRA_KIB))K")

as_user() { on "$1" setpriv --reuid 65534 --regid 65534 --clear-groups env -C /cluster/vm "${@:2}"; } # NODE COMMAND...
make_vm_dir() { on node1 install -d -o 65534 /cluster/vm; }

make_counter_disk() # NAME
{
	assemble_counter "$work/counter.img"
	as_user node1 sh -c 'cat >"$0" && truncate -s 8M "$0"' "$1" <"$work/counter.img"
}

find_vm() { vm=$(on node1 sh -c 'grep -ls ^qemu-system /cluster/proc/[0-9]*/comm' | cut -d / -f 4 || true) && [[ $vm =~ ^[0-9]+$ ]]; }
steps() { grep -acE '^[0-9a-f]{4}.?$' "$work/console" || true; }
has_steps() { (($(steps) >= $1)); }
has_ended() { ! kill -0 "$command_pid" 2>/dev/null; }
has_started()
{
	! has_ended || fail "the machine has ended: $(tail "$work/errors" "$work/console")"
	has_steps 1
}
guest_goes_on() { eventually 10 "the guest goes on" has_steps $(($(steps) + 3)); }
type_in() { printf %s "$1" >&"$keyboard"; }

start_vm() { start_command cfs "$@"; }
start_command()
{
	rm -f "$work/keyboard"
	mkfifo "$work/keyboard"
	exec {keyboard}<>"$work/keyboard"
	: >"$work/console"
	# Without the shell, nsenter would stop for good when the job is stopped.
	ON_LIMIT=1200 as_user node1 sh -c '"$@"; exit' sh "$@" <"$work/keyboard" >"$work/console" 2>"$work/errors" &
	command_pid=$!
	eventually 60 "the guest starts" has_started
	eventually 5 "the machine is listed" find_vm
}

power_off()
{
	type_in $'Q\n'
	eventually 10 "the command ends" has_ended
	wait "$command_pid" || fail "the command ended with status $?: $(cat "$work/errors")"
	eventually 5 "no QEMU is left" qemus_are ""
}

# The nodes of all QEMU processes, paused ones included.
qemus_are()
{
	local node
	[[ $(for node in ${NODES:-node1 node2 node3}; do
		running "$node" '^qemu-system' | sed "s/.*/$node/"
	done | xargs) == "$1" ]]
}

runs_only_on() # NODE
{
	eventually 10 "the only QEMU is on $1" qemus_are "$1"
	guest_goes_on
}

has_no_job_files() { [[ -z $(on "$1" find /run/cfs/images /run/cfs/jobs -mindepth 1) ]]; }
