# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# For tests/lab: links with a rate and a delay. Some kernels lack netem, so VDE's wirefilter delays
# the packets, between two tap devices in the switch's namespace.

in_switch() { nsenter --target "$(switch_pid)" --net -- "$@"; }

# The bridge to which the node's link belongs.
link_bridge() { if [[ -d $(node_dir "$1")/vde ]]; then echo "b-$1"; else echo br0; fi; }

link_delay() # NODE MILLISECONDS
{
	local node=$1 dir device pid
	dir=$(node_dir "$node") pid=$(switch_pid)
	command -v wirefilter vde_switch >/dev/null ||
		die "a delay needs vde-switch and vde-wirefilter: run install-deps --bench DIRECTORY"
	[[ ! -d $dir/vde ]] || die "the link of $node has a delay already"
	in_switch ip link add "b-$node" up type bridge stp_state 0 forward_delay 0
	for device in "near-$node" "far-$node"; do in_switch ip tuntap add "$device" mode tap; done
	(
		echo 0 >"$LAB_CG/switch/cgroup.procs"
		exec </dev/null >>"$dir/link.log" 2>&1
		close_descriptors
		nsenter --target "$pid" --net vde_switch --daemon --hub --tap "near-$node" --sock "$dir/vde"
		# shellcheck disable=SC2016
		nsenter --target "$pid" --net setsid -f \
			sh -c 'sleep infinity | wirefilter -v "$1" -d "$2"' sh "$dir/vde:tap://far-$node" "$2"
	) || { cat "$dir/link.log" >&2; return 1; }
	in_switch ip link set "near-$node" master "b-$node" up
	in_switch ip link set "far-$node" master br0 up
	wait_for "$WAIT" "the delayed link of $node" in_switch sh -c "ip link show far-$node | grep -q LOWER_UP"
	in_switch ip link set "v-$node" master "b-$node"
}

verb_link() # NODE RATE [MILLISECONDS]
{
	local qdisc=(root tbf rate "$2" burst 128k latency 20ms)
	need_node "$1"
	nsenter --target "$(node_pid "$1")" --net tc qdisc replace dev eth0 "${qdisc[@]}" ||
		die "a rate is like 100mbit, not $2"
	in_switch tc qdisc replace dev "v-$1" "${qdisc[@]}"
	[[ -z ${3:-} ]] || link_delay "$1" "$3"
}
