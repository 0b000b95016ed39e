# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For the tests of cfs disk. A disk is an ext4 image at /run/NAME of its node. Each filesystem has a
# twin in /tmp of node3, which gets the same changes.
# shellcheck disable=SC2016 # for the nodes' shells
requires_lab
requires_program python3
requires_program mkfs.ext4
[[ -e /dev/loop-control ]] || skip "needs loop devices"

mount_disk() { on "$1" sh -ec 'mkdir -p "/run/$1"; mount -o loop "/tmp/$0.img" "/run/$1"' "$2" "${3:-$2}"; } # NODE NAME [PLACE]

make_disk() # NODE NAME SIZE
{
	on "$1" sh -ec 'truncate -s "$1" "/tmp/$0.img"; mkfs.ext4 -q -F -m 0 -b 4096 "/tmp/$0.img"' "$2" "$3"
	mount_disk "$1" "$2"
}

add_disk() { make_disk "$@" && on "$1" cfs disk add "/run/$2"; } # NODE NAME SIZE

# EXT4_IOC_SHUTDOWN without a flush: unsynced writes are lost, and every access gives EIO.
break_disk() # NODE NAME
{
	on "$1" python3 -c 'import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], 0), 0x8004587d, struct.pack("I", 2))' "/run/$2"
}

disks_say() # NODE EXPRESSION, of the list `disks`
{
	on node3 cfs disk list --node "$1" --json | python3 -c "import json, sys; disks = json.load(sys.stdin); print($2)"
}

is_on() { [[ $(disks_say "$1" "*[d['dir'] for d in disks if '$2' in d['replicas']]") == "$3" ]]; } # NODE FILESYSTEM DIR
has_state() { [[ $(disks_say "$1" "*[d['state'] for d in disks if d['dir'] == '$2']") == "$3" ]]; } # NODE DIR STATE
fs_says() { says node3 "*[$2 for f in s['filesystems'] if f['name'] == '$1']"; } # FILESYSTEM EXPRESSION
has_in_sync() { [[ $(fs_says "$1" "' '.join(f['in_sync'])") == "$2" ]]; } # FILESYSTEM NODES
is_healthy() { on node3 cfs status --check >/dev/null; }
must_contain() { [[ $1 == *"$2"* ]] || fail "expected to see $2 in: $1"; }

create_fs() # NAME SIZE OPTION...
{
	on node3 cfs fs create "$1" --at "/cluster/$1" "${@:3}" >/dev/null
	on node3 sh -ec 'mkdir "/tmp/$0"; head -c "$1" /dev/urandom >"/tmp/$0/large"; cp "/tmp/$0/large" "/cluster/$0"; sync "/cluster/$0/large"' "$1" "$2"
}

start_writers() # FILESYSTEM...
{
	local fs
	writers=()
	on node3 rm -f /tmp/stop
	for fs; do
		ON_LIMIT=900 on node3 python3 "$CFS_SRCDIR/tests/lib/twin_writer.py" "/cluster/$fs" "/tmp/$fs" /tmp/stop </dev/null &
		writers+=($!)
	done
}

stop_writers()
{
	local pid
	on node3 touch /tmp/stop
	for pid in "${writers[@]}"; do wait "$pid" || fail "a writer got an error"; done
}

sums() { on "$1" env -C "$2" sh -c 'cksum *'; } # NODE DIR

# Read on another node than the writer's. The scrub compares all replicas.
must_equal_twins() # FILESYSTEM...
{
	local fs
	for fs; do
		must_be "the files of $fs" "$(sums node2 "/cluster/$fs")" "$(sums node3 "/tmp/$fs")"
	done
	on node3 cfs scrub --rate 1G "$@" >/dev/null
	must_be "repaired blocks" "$(says node3 'sum(r["blocks_repaired"] or 0 for f in s["filesystems"] for r in f["replicas"])')" 0
}

has_no_cfsd() { on "$1" flock -n /var/lib/cfs/cfsd.lock true; }

stop_cfsd() # NODE
{
	on "$1" pkill -x cfsd
	eventually 60 "cfsd has stopped" has_no_cfsd "$1"
}
