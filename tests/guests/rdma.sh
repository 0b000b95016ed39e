#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Three nodes with software RoCE (rdma_rxe): bulk data goes by RDMA, and no fault reaches a program.
#
#   rdma.sh [SCENE...]    coherence failover move goto kill stop drop no-device; default: all
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_guests
requires_program nft
requires_program rdma
build=${CFS_BUILDDIR:-$CFS_SRCDIR/build}
[[ -x $build/tests/lib/coherence ]] || skip "needs tests/lib/coherence (make)"
all_scenes=(coherence failover move goto kill stop drop no-device)
for scene; do [[ " ${all_scenes[*]} " == *" $scene "* ]] || fail "unknown scene $scene: use ${all_scenes[*]}"; done
(($#)) || set -- "${all_scenes[@]}"
trap guests_cleanup EXIT
nodes=(node1 node2 node3)
MIB=1048576

# ---- the cluster ----

# The counters see what arrives from other nodes: RoCE, and TCP of the files and migration ports.
add_device() # NODE
{
	in_guest "$1" sh -ec 'modprobe -a rdma_rxe ib_uverbs; rdma link add rxe0 type rxe netdev eth0
		nft "add table inet t; add counter inet t roce; add counter inet t stream
			add chain inet t in { type filter hook input priority 0; }
			add chain inet t cut { type filter hook input priority -1; }
			add rule inet t in iif eth0 udp dport 4791 counter name roce
			add rule inet t in iif eth0 tcp dport 7481-7482 counter name stream
			add rule inet t in iif eth0 tcp sport 7481-7482 counter name stream"'
}
start_cfsd() { in_guest "$1" sh -c 'cfsd "$@" >>/run/cfsd.log 2>&1 </dev/null' sh "${@:2}"; } # NODE OPTION...
has_no() { ! in_guest "$1" pgrep -x "$2" -r R,S,D,T >/dev/null; } # NODE PROGRAM
end_cfsd() # NODE SIGNAL
{
	in_guest "$1" pkill "-$2" -x cfsd
	eventually 30 "cfsd on $1 has ended" has_no "$1" cfsd
	eventually 30 "cfs-migrated on $1 has ended" has_no "$1" cfs-migrated
}

# status NODE EXPRESSION: in Python, over the status s, its root filesystem f and its links
status()
{
	in_guest "$1" cfs status --json | python3 -c "
import json, sys
s = json.load(sys.stdin)
f = s['filesystems'][0]
links = {(l['from'], l['to'], l['kind']): l for l in s['transports']['links']}
print($2)"
}
status_is() { [[ $(status "$1" "$2" 2>/dev/null) == "$3" ]]; } # NODE EXPRESSION VALUE
link_is() { status_is node2 "links['$1', '$2', '$3']['$4']" "$5"; } # FROM TO KIND FIELD VALUE
prints() { grep -qE "$1" <<<"$(in_guest node3 cfs "$2" || true)"; } # PATTERN VERB
doctor_says() { prints "$1" doctor; }
in_sync() { eventually 120 "three replicas are in sync" status_is node2 'len(f["in_sync"])' 3; }
try_move() { in_guest node2 cfs fs move root "$1" >/dev/null && status_is node2 'f["server"]' "$1"; }
serve_on()
{
	in_sync
	status_is node2 'f["server"]' "$1" || eventually 60 "$1 serves" try_move "$1"
}

# ---- counters ----

# Prints the packets that the RDMA devices have received, and the bytes of RoCE and of TCP.
counters()
{
	local node
	for node in "${nodes[@]}"; do
		in_guest "$node" sh -c 'c=/sys/class/infiniband/rxe0/ports/1/hw_counters
			echo 0 >$c/lifespan
			echo $(cat $c/rcvd_pkts) $(nft list counters | sed -n "s/.* bytes //p")'
	done | awk '{ p += $1; r += $2; t += $3 } END { printf "%d %d %d\n", p, r, t }'
}
begin_count() { read -r packets0 roce0 tcp0 < <(counters); }
# The device's packets hold 1024 bytes at most.
mostly_rdma() # WHAT MIB
{
	local packets roce tcp
	read -r packets roce tcp < <(counters)
	packets=$((packets - packets0)) roce=$((roce - roce0)) tcp=$((tcp - tcp0))
	step "$1: $packets packets at the devices, $((roce / 1024)) KiB by RDMA, $((tcp / 1024)) KiB by TCP:" \
		"$((100 * roce / (roce + tcp))) % by RDMA"
	((packets * 1024 >= $2 * MIB)) || fail "$1: the devices received less than $2 MiB"
	((roce > 2 * tcp)) || fail "$1: less than two thirds of the bytes went by RDMA"
}

# ---- load: node2 writes, and another node checks ----

load() { in_guest "$1" python3 "$CFS_SRCDIR/tests/lib/rdma_load.py" "${@:2}"; }
start_load() # NAME
{
	load_dir=/cluster/$1
	in_guest node2 sh -c 'rm -f /run/stop; : >/run/load
		setsid -f python3 "$1" write "$2" /run/stop </dev/null >>/run/load 2>&1' \
		sh "$CFS_SRCDIR/tests/lib/rdma_load.py" "$load_dir"
}
written()
{
	local said
	said=$(in_guest node2 cat /run/load)
	[[ $said != *Error* ]] || fail "the writer got an error: $said"
	grep -c '^[0-9]' <<<"$said" || true
}
has_written()
{
	local count
	count=$(written) || exit 1
	((count >= $1))
}
goes_on() { eventually 60 "the writer goes on" has_written $(($(written) + $1)); } # FILES
finish_load() # NODE
{
	in_guest node2 touch /run/stop
	eventually 60 "the writer ends" in_guest node2 grep -qx 'done' /run/load
	load "$1" check "$load_dir" "$(written)"
	step "$1 reads all $(written) files as they were written"
}
# Starts the load with node1 as the server.
load_over_rdma() # NAME
{
	serve_on node1
	start_load "$1"
	eventually 90 "the mount uses RDMA" link_is node2 node1 mounts transport rdma
	eventually 90 "node2 replicates by RDMA" link_is node2 node1 replication transport rdma
	eventually 90 "node3 replicates by RDMA" link_is node3 node1 replication transport rdma
}

# ---- a process with 16 MiB of memory, which it checks at its end ----

process_said() # TEXT
{
	local said
	said=$(in_guest node1 cat /run/memory.out)
	[[ $said != *FAIL* && $said != *killed* ]] || fail "the process said: $said"
	[[ $said == *"$1"* ]]
}
start_process()
{
	in_guest node1 sh -c 'cd /; : >/run/memory.out
		setsid -f sh -c "python3 $1 hold 16 2>&1 | cat >>/run/memory.out" </dev/null >/dev/null 2>&1' \
		sh "$CFS_SRCDIR/tests/lib/rdma_load.py"
	eventually 60 "the process is ready" process_said ready
	pid=$(in_guest node1 pgrep -nx python3)
}
# An emulated node may not answer in time, and is asked again then.
try_goto() { ! has_no "$1" python3 || in_guest node1 sh -c "echo $1 >/cluster/proc/$pid/goto"; } # NODE
finish_process() # NODE
{
	in_guest node1 kill "$pid"
	eventually 60 "its memory is intact" process_said "intact on $1"
	eventually 60 "it has ended" has_no "$1" python3
}

# ---- scenes ----

scene_coherence()
{
	serve_on node1
	in_guest node2 sh -c 'mkdir /run/other /cluster/coherence && mount -t fuse.cfs -o rdma=require cfs /run/other'
	begin_count
	in_guest node2 sh -ec 'head -c 4M /dev/urandom >/run/data
		cp /run/data /cluster/coherence/a; cmp /run/data /run/other/coherence/a'
	eventually 60 "both mounts use RDMA" link_is node2 node1 mounts rdma_connections 2
	in_guest node2 "$build/tests/lib/coherence" /cluster/coherence /run/other/coherence 30
	mostly_rdma coherence 8

	step "status, doctor and metrics show the link"
	eventually 60 "cfs status" prints '^node2 +node1 +mounts +[0-9.]+ MiB .* rdma$' status
	eventually 60 "cfs doctor" doctor_says "node1 has the device rxe0/1"
	eventually 60 "cfs doctor" doctor_says "node2 to node1, mounts: rdma .[0-9.]+ MiB by RDMA"
	eventually 60 "cfs metrics" prints \
		'^cfs_link_bytes_total.*from="node2",to="node1",kind="mounts",transport="rdma". [0-9]{7,}$' metrics
	in_guest node2 umount /run/other
}

scene_failover()
{
	load_over_rdma failover
	begin_count
	end_cfsd node1 KILL
	goes_on 8
	eventually 60 "another node serves" status_is node2 'f["server"] != "node1"' True
	finish_load node3
	mostly_rdma failover 4

	step "node1 has lost its replica, and copies it"
	# TCP carries up to 10 MiB while an emulated node makes its queue pair.
	in_guest node2 sh -c 'head -c 32M /dev/urandom >/cluster/failover/large; sync /cluster/failover/large'
	in_guest node1 rm -r /var/lib/cfs/fs/1
	begin_count
	start_cfsd node1
	in_sync
	mostly_rdma resync 24
	serve_on node1
	load node1 check "$load_dir" "$(written)"
}

scene_move()
{
	load_over_rdma move
	begin_count
	serve_on node3
	goes_on 10
	finish_load node1
	mostly_rdma "filesystem move" 5
}

scene_goto()
{
	start_process
	begin_count
	eventually 60 "the goto" try_goto node2
	finish_process node2
	mostly_rdma goto 12

	start_process
	begin_count
	in_guest node1 cfs migrate --lazy "$pid" node3
	finish_process node3
	mostly_rdma "lazy move" 12
	eventually 60 "the pages were fetched" status_is node2 "links['node3', 'node1', 'jobs']['rdma_bytes'] > 8 * $MIB" True

	in_guest node1 sh -c 'head -c 8M /dev/urandom >/tmp/local; : >/tmp/sum'
	begin_count
	in_guest node1 sh -c 'cd /tmp; setsid -w sh -c "exec </dev/null >sum 2>&1
		echo node2 >/cluster/proc/\$\$/goto; hostname; cksum <local"'
	must_be "what the process read" "$(in_guest node1 cat /tmp/sum | xargs)" "node2 $(in_guest node1 sh -c 'cksum </tmp/local')"
	mostly_rdma "a local file of a moved process" 6
}

scene_kill()
{
	load_over_rdma kill
	step "the server loses power"
	guests kill node1
	goes_on 3
	guests boot node1
	add_device node1
	guests start node1
	in_sync
	finish_load node1
}

scene_stop()
{
	local node
	for node in node3 node1; do
		load_over_rdma "stop-$node"
		step "cfsd on $node is stopped"
		in_guest "$node" pkill -STOP -x cfsd
		goes_on 4
		in_guest "$node" pkill -CONT -x cfsd
		goes_on 2
		in_sync
		finish_load "$node"
	done
}

cut_fabric() { in_guest "$1" nft add rule inet t cut udp dport 4791 drop; }
mend_fabric() { in_guest "$1" nft flush chain inet t cut; }
mount_connection() { in_guest node2 ss -Htnp state established 'dport = 7481' dst 10.98.0.1 | awk '/mount.fuse/ { print $3 }'; }

scene_drop()
{
	local before
	load_over_rdma drop
	before=$(mount_connection)
	[[ $before ]] || fail "the mount has no connection to node1"
	step "the server drops RoCE"
	cut_fabric node1
	goes_on 3
	must_be "the connection of the mount" "$(mount_connection)" "$before"
	eventually 60 "the mount has fallen back" status_is node2 "links['node2', 'node1', 'mounts']['fallbacks'] > 0" True
	eventually 60 "so has replication" link_is node3 node1 replication transport tcp
	eventually 60 "cfs doctor names it" doctor_says "warning +node2 to node1, mounts: tcp .*(fabric failed|do not reach)"
	step "RDMA comes back"
	mend_fabric node1
	eventually 90 "the mount uses RDMA again" link_is node2 node1 mounts transport rdma
	goes_on 2
	finish_load node3

	step "the fabric fails in the middle of a goto"
	start_process
	in_guest node3 nft add rule inet t cut ip saddr 10.98.0.1 udp dport 4791 quota over 8 mbytes drop
	eventually 60 "the goto" try_goto node3
	finish_process node3
	eventually 30 "the move fell back" status_is node2 \
		"sum(l['fallbacks'] for l in links.values() if l['kind'] in ('migration', 'jobs')) > 0" True
	mend_fabric node3
}

scene_no-device()
{
	local limited=(setpriv --bounding-set -ipc_lock prlimit --memlock=65536)
	serve_on node1
	in_guest node3 umount /cluster
	end_cfsd node3 TERM
	eventually 60 "the mount's daemon has ended" has_no node3 mount.fuse.cfs

	step "a low limit of locked memory, and a port that is down"
	must_fail "locked-memory limit is too low" in_guest node3 "${limited[@]}" cfsd --rdma=require
	in_guest node3 sh -ec 'rdma link delete rxe0; ip link add spare type veth; rdma link add rxe1 type rxe netdev spare'
	start_cfsd node3
	eventually 60 "doctor names the port" doctor_says "node3 uses TCP: the port of the RDMA device is down"

	step "a device on a network that does not reach the others"
	in_guest node3 sh -ec 'ip address add 10.97.0.3/16 dev spare; ip link set spare up; ip link set veth0 up
		mount -t fuse.cfs cfs /cluster'
	serve_on node1
	start_load no-path
	eventually 90 "node3 uses TCP" link_is node3 node1 replication obstacle no_path
	goes_on 2
	finish_load node3
	in_guest node3 rdma link delete rxe1
	in_guest node3 umount /cluster

	step "node3 has no device"
	must_fail "rdma=require: there is no RDMA device" in_guest node3 mount -t fuse.cfs -o rdma=require cfs /cluster
	in_guest node3 mount -t fuse.cfs cfs /cluster
	serve_on node1
	start_load no-device
	eventually 90 "node2 uses RDMA" link_is node2 node1 mounts transport rdma
	eventually 90 "node3 uses TCP" link_is node3 node1 replication obstacle no_device
	eventually 60 "doctor names the cause" doctor_says "ok +node3 uses TCP: there is no RDMA device"
	serve_on node3
	eventually 90 "so does a mount that it serves" link_is node2 node3 mounts obstacle_node node3
	goes_on 2
	finish_load node3

	step "a mount that requires RDMA works there, and is reported"
	in_guest node2 sh -ec 'mkdir /run/strict; mount -t fuse.cfs -o rdma=require,log=/run/strict.log cfs /run/strict
		head -c 2M /dev/urandom >/run/strict/strict; sync /run/strict/strict'
	eventually 30 "its log has it" in_guest node2 grep -q "RDMA is required, but the connection uses TCP" /run/strict.log
	eventually 30 "doctor reports it" doctor_says "problem +node2 to node3, mounts: tcp"
	in_guest node2 umount /run/strict
}

# The kernel of Debian 12 has no lazy moves.
guests kernel --debian 13 || skip "needs the kernel of Debian 13 from the package archive"
slow_guests_up 3 --debian 13
for node in "${nodes[@]}"; do add_device "$node"; done
# Machines with RDMA have enough processors for these. Mounts and a restarted cfsd do without.
CFS_LAB_CFSD_OPTION=--tls-threads=2 guests cluster
# In the order of the list, because the last scene takes a device away.
for scene in "${all_scenes[@]}"; do
	[[ " $* " == *" $scene "* ]] || continue
	step "scene $scene"
	"scene_$scene"
done
