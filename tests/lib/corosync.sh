# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# Debian's corosync, DLM and GFS2 tools, as `install-deps --corosync` unpacks them.
# A test defines `on NODE COMMAND...`.
# shellcheck disable=SC2016

corosync_root=/var/lib/cfs-deps/corosync

requires_corosync()
{
	grep -q '^#define HAVE_COROSYNC' "$CFS_BUILDDIR/config.h" || skip "needs a build with libquorum-dev"
	[[ -x $corosync_root/usr/sbin/corosync ]] || skip "needs ./install-deps --corosync"
}

with_corosync() # NODE COMMAND...
{
	on "$1" env "PATH=$corosync_root/usr/sbin:$corosync_root/sbin:$PATH" \
		"LD_LIBRARY_PATH=$(printf '%s:' "$corosync_root"{,/usr}/lib/*-linux-gnu)/usr/lib" "${@:2}"
}

corosync_conf() # NETWORK NODES [QUORUM-LINE]
{
	local i
	printf '%s\n' 'totem {' 'version: 2' 'cluster_name: site' '}' \
		'system {' 'state_dir: /run/corosync' 'sched_rr: no' 'priority: max' 'move_to_root_cgroup: no' \
		'allow_knet_handle_fallback: yes' '}' \
		'logging {' 'to_syslog: no' 'to_stderr: yes' 'timestamp: on' '}' \
		'quorum {' "${3-provider: corosync_votequorum}" '}' 'nodelist {'
	for ((i = 1; i <= $2; i++)); do
		printf '%s\n' 'node {' "name: node$i" "nodeid: $i" "ring0_addr: $1.$i" '}'
	done
	echo '}'
}

start_corosync() # NODE ARGUMENT-OF-corosync_conf...
{
	with_corosync "$1" sh -c 'mkdir -p /run/corosync && cd /run/corosync && echo "$1" >conf || exit
		setsid corosync -f -c "$PWD/conf" </dev/null >>log 2>&1 &
		echo $! >pid' sh "$(corosync_conf "${@:2}")"
}

stop_cfsd() { on "$1" sh -c 'kill $(pgrep -x cfsd); flock /var/lib/cfs/cfsd.lock true'; } # NODE
signal_corosync() { on "$1" sh -c 'kill -s "$1" "$(cat /run/corosync/pid)"' sh "$2"; } # NODE SIGNAL
corosync_is() { [[ $(says node1 "*[n['corosync'] for n in s['nodes']]") == "$*" ]]; } # STATE-OF-EACH-NODE...
