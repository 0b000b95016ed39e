#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# cfs run --vm on arm64 nodes. The guest is a few instructions, because it is emulated twice.
# shellcheck source=tests/arm64/functions.sh
. "$(dirname "$0")/functions.sh"
# shellcheck source=tests/arm64/cross.sh
. "$CFS_SRCDIR/tests/arm64/cross.sh"
kernel=$movers/vm-kernel

# It prints B when it boots, and then dots.
"$TRIPLET-as" -o "$kernel" <<'END'
	mov x1, 0x9000000	// the serial port
	mov w0, 'B'
1:	str w0, [x1]
	mov w0, '.'
	mov x2, 0x400000
2:	subs x2, x2, 1
	b.ne 2b
	b 1b
END
"$TRIPLET-objcopy" -O binary "$kernel"

start_vm() # DISK OPTION...
{
	on node1 sh -c "cd /cluster; truncate -s 8M $1; setsid -f nice cfs run --node node1 --vm $* </dev/null >/run/console 2>>/run/cfsd.log"
}
console() { on node1 cat /run/console; }
console_has() { [[ $(console) == *"$1"* ]]; }

cluster_up 13 arm64 arm64
step "it boots, moves, and goes on"
on node1 cp "$kernel" /cluster/kernel
start_vm a.img --memory 16M --kernel kernel
eventually 60 "it has booted" console_has B.
pid=$(on node1 globalview pgrep qemu-system)
on node1 cfs migrate "$pid" node2
eventually 60 "it goes on" console_has "$(console)..."
must_be "its boots" "$(console | tr -d .)" B
on node2 pkill -KILL qemu-system

step "without a kernel, UEFI starts"
start_vm b.img --memory 128M
eventually 120 "the firmware speaks" console_has UEFI
