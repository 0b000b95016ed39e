# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For tests/lab: disks that lose power.  Each is a process (faulty_disk.c) in a mount namespace of its
# own, a loop device over the file it serves, and a filesystem on that which only the node has mounted;
# /var/lib/cfs is a directory there.  The loop device goes by itself when nobody has it mounted.

disk_is_real() { [[ $(cat "$(node_dir "$1")/disk" 2>/dev/null) == *:* ]]; }
need_disk() { disk_is_real "$1" || die "$1 has no disk of its own: up N --disk ext4:SIZE or xfs:SIZE"; }

in_disk() # NODE COMMAND...: where the disk's files can be seen
{
	local pid
	pid=$(cat "$(node_dir "$1")/disk.pid")
	shift
	nsenter --target "$pid" --mount -- "$@"
}

disk_command() # NODE COMMAND
{
	# shellcheck disable=SC2016
	in_disk "$1" sh -c 'printf %s "$1" >"$2"' sh "$2" "$(node_dir "$1")/power/control" ||
		die "the disk of $1 refuses: $2"
}

disk_answers() { in_disk "$1" test -e "$(node_dir "$1")/power/control"; }

disk_attach() # NODE
{
	in_disk "$1" losetup --show -f "$(node_dir "$1")/power/disk" >"$(node_dir "$1")/loop"
}

disk_create() # NODE FILESYSTEM:SIZE
{
	local dir bytes fs=${2%%:*} cg=$LAB_CG/disks
	dir=$(node_dir "$1")
	bytes=$(numfmt --from=iec "$(tr a-z A-Z <<<"${2#*:}")") || die "a disk's size is like 512m, not ${2#*:}"
	mkdir -p "$dir/power" "$cg"
	(
		echo 0 >"$cg/cgroup.procs"
		exec </dev/null >>"$dir/disk.log" 2>&1
		close_descriptors
		# shellcheck disable=SC2016
		exec setsid unshare --mount sh -c 'echo $$ >"$1"; shift; exec "$@"' sh "$dir/disk.pid" \
			"$(cat "$LAB_DIR/build")/tests/lib/faulty_disk" serve "$dir/disk.img" "$dir/power" "$bytes"
	) &
	disown
	wait_for "$WAIT" "the disk of $1" disk_answers "$1" 2>/dev/null || { cat "$dir/disk.log" >&2; return 1; }
	disk_attach "$1"
	"mkfs.$fs" -q "$(cat "$dir/loop")" >>"$dir/disk.log" 2>&1 || { cat "$dir/disk.log" >&2; return 1; }
}

# In the node's mount namespace.
disk_mount() # NODE
{
	local loop
	loop=$(cat "$(node_dir "$1")/loop")
	mkdir -p /run/disk
	mount "$loop" /run/disk
	losetup -d "$loop"
	[[ -d /run/disk/state ]] || mkdir -m 700 /run/disk/state
	mount --bind /run/disk/state /var/lib/cfs
}

# The machine that comes back is another one by its boot id.
disk_unmount()
{
	# A killed daemon has no /proc/PID/exe any more while the kernel still closes its files.
	wait_for 20 "the files on the disk to be closed" umount /var/lib/cfs 2>/dev/null || umount /var/lib/cfs
	umount /run/disk
	[[ -e /run/boot_id ]] || { touch /run/boot_id; mount --bind /run/boot_id /proc/sys/kernel/random/boot_id; }
	cat /proc/sys/kernel/random/uuid >/run/boot_id
}

power_back() # NODE
{
	node_run "$WAIT" "$1" "$SELF" _disk --name "$NAME" "$1" unmount || die "somebody on $1 still uses /var/lib/cfs"
	disk_command "$1" on
	disk_attach "$1"
	node_run "$WAIT" "$1" "$SELF" _disk --name "$NAME" "$1" mount
}

# The daemons die with the power.  Mounts and programs live on, as if they were on other machines: who wants
# them dead, too, kills them before.
verb_lose_power() # NODE...
{
	local node seed=${SEED:-$RANDOM} pids=() pid
	for node; do need_node "$node"; need_disk "$node"; done
	say "lose-power with --seed $seed"
	# At one moment: nobody shall see another one die.
	for node; do echo 1 >"$(node_cgroup "$node")/cgroup.freeze"; done
	for node; do verb_freeze "$node" 1; done
	for node; do
		"$(cat "$LAB_DIR/build")/tests/lib/faulty_disk" scatter "/proc/$(node_pid "$node")/root/run/disk" "$seed"
		disk_command "$node" "lose $seed"
		wait_for "$WAIT" "the daemons of $node to end" kill_daemons "$node" cfs-exitwatch cfsd cfs-migrated
		((seed == 0)) || ((++seed))	# not the same on all
	done
	for node; do verb_freeze "$node" 0; done
	for node; do power_back "$node" & pids+=($!); done
	for pid in "${pids[@]}"; do wait "$pid" || die "not all disks are back"; done
}

# verb_disk NODE flip FILE OFFSET, or a command of the disk's.
verb_disk()
{
	local node=$1 at
	need_node "$node"
	need_disk "$node"
	shift
	if [[ $1 == flip && $# == 3 ]]; then
		at=$("$(cat "$LAB_DIR/build")/tests/lib/faulty_disk" where "/proc/$(node_pid "$node")/root$2" "$3") || die "nothing is flipped"
		set -- flip "$at"
	fi
	disk_command "$node" "$*"
}
