# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# The part of tests/roots for nodes that are virtual machines (--guests). It replaces the functions that make, enter and end a
# node in namespaces. tests/guests/guests runs the machines, and keeps their disks in $DIR/guests.
# shellcheck disable=SC2016 # for the nodes' shells

# shellcheck source=tests/lib/roots-image.sh
. "${SELF%/*}/lib/roots-image.sh"

GUESTS=${SELF%/*}/guests/guests
SLOWDOWN=${CFS_SLOWDOWN:-5}
WAIT=$((WAIT * SLOWDOWN))
export CFS_GUESTS_ROOT=$DIR/guests CFS_GUESTS_WAIT=$WAIT CFS_GUESTS=guests

is_off() { ! "$GUESTS" runs "$1"; }
node_become() { exec "$GUESTS" exec "$1" -- env -i -C / PATH="$PATH" HOME=/root LANG=C.UTF-8 TERM="${TERM:-dumb}" "${@:2}"; }

for_each_at_once() # FUNCTION NODE...
{
	local node pid pids=() status=0
	for node in "${@:2}"; do
		"$1" "$node" </dev/null &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid" || status=1; done
	return "$status"
}

# Waits until systemd has finished booting. After the first boot, it names the node and its address, as Debian's installer does.
finish_boot() # NODE
{
	local state
	state=$(in_node "$1" timeout $((WAIT / SLOWDOWN)) systemctl is-system-running --wait) || true
	[[ $state =~ ^(running|degraded)$ ]] || die "$1 has not finished booting: systemd says '$state'"
	[[ ! -d $DIR/$1 ]] || return 0
	mkdir "$DIR/$1"
	in_node "$1" sh -ec 'echo "$0" >/etc/hostname; hostname "$0"
		printf "127.0.0.1 localhost\n127.0.1.1 %s\n" "$0" >/etc/hosts
		link=$(basename /sys/class/net/en*)
		printf "allow-hotplug %s\niface %s inet static\n\taddress %s/24\n" "$link" "$link" "$1" >/etc/network/interfaces.d/lan
		systemctl start "ifup@$link"; sync' "$1" "$NET.${1#node}"
}

# It gets the date of the other guests, whose slow clocks lag behind this machine's.
boot_guest() # NODE
{
	local created
	created=$(<"$DIR/created")
	"$GUESTS" boot "$1" --clock "@$((created + (EPOCHSECONDS - created) / SLOWDOWN))" && finish_boot "$1"
}

nodes_create() # NODE...
{
	local node cpus=()
	mkdir "$DIR/guests"
	echo "$EPOCHSECONDS" >"$DIR/created"
	# QEMU is slow at five levels of page tables, and at the C library's fastest ways to copy. AVX goes with
	# AVX2, because Debian 12's libgcrypt takes the one for the other.
	for node; do cpus+=(--cpu "$node=max,-la57,-avx,-avx2,-vaes,-erms,-svm"); done
	"$GUESTS" up $# --image "$(image_dir)" --switch "$(switch_pid)" --slow-clocks "$SLOWDOWN" "${cpus[@]}"
	for_each_at_once finish_boot "$@"
}

node_erase() { "$GUESTS" renew "$1" && rm -rf "${DIR:?}/$1"; } # NODE

# The shutdown may end the connection before the answer is back.
order_poweroff() { in_node "$1" systemctl poweroff || (($? == 255)); } # NODE
begin_poweroff() { for_each_at_once order_poweroff "$@"; }

cut_power() { is_off "$1" || "$GUESTS" kill "$1"; } # NODE

# An emulated apt would take minutes to read the whole lists, so they name only the packages that were fetched.
copy_lists() # NODE APT-DIRECTORY FILE...
{
	local list
	for list in "$2"/lists/*_Packages; do
		awk -v RS= -v ORS='\n\n' -v files="${*:3}" '
			BEGIN { for (i = split(files, file, " "); i; i--) { sub(/_.*/, "", file[i]); wanted[file[i]] } }
			$2 in wanted' "$list" | in_node "$1" tee "/var/lib/apt/lists/${list##*/}" >/dev/null
	done
	do_copy "$1" "$2"/lists/*Release /var/lib/apt/lists
}

do_prepare()
{
	local program
	for program in qemu-system-x86_64 mkfs.ext4 ssh socat; do
		command -v "$program" >/dev/null || lacks "$program is not installed: run install-deps --machines"
	done
	compgen -G '/usr/lib/*/faketime' >/dev/null || lacks "libfaketime is not installed: run install-deps --machines"
	[[ $HOSTTYPE == x86_64 && -c /dev/net/tun ]] || lacks "guests need an x86-64 machine with /dev/net/tun"
	image_prepare
}

do_boot() { for_each_at_once boot_guest "$@"; }
do_kill() { for_each_at_once cut_power "$@"; }

do_down()
{
	"$GUESTS" down
	cgroup_remove "$CG"
	rm -rf "$DIR"
	rmdir "${CG%/*}" "$TOP" 2>/dev/null || true
}

# The journal of a guest that is off cannot be read, so its console stands in.
do_log() # NODE OPTION...
{
	if is_off "$1"; then "$GUESTS" log "$1"; else in_node "$1" journalctl --no-pager -o short-precise "${@:2}" </dev/null; fi
}
