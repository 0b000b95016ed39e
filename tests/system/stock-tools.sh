#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Unmodified monitoring tools under globalview, compared with the nodes' own /proc; and the node
# exporter of Prometheus on /cluster/proc and on /cluster/proc/nodes/NAME.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/screen.sh"
requires_lab
for program in htop btop lsof pstree ss lsns; do requires_program $program; done
/usr/bin/python3 -c 'import psutil' || skip "needs python3-psutil"
monitors=/var/lib/cfs-deps/monitors
[[ -x $monitors/usr/bin/mpstat ]] || skip "needs the programs in $monitors: run install-deps"
trap screen_cleanup EXIT

node=4194304 proc=/cluster/proc
cpus=$((3 * $(grep -c '^cpu[0-9]' /proc/stat)))
with_monitors=(env "LD_LIBRARY_PATH=$monitors/usr/lib/$(uname -m)-linux-gnu" "PATH=$PATH:$monitors/usr/bin")
view() { on node1 "${with_monitors[@]}" globalview "$@" </dev/null; }
sum_over_nodes() { for n in 1 2 3; do on "node$n" "$@"; done | awk '{ s += $1 } END { printf "%.0f\n", s }'; }
# A node that is slow to answer is left out, so on a busy machine one look is not enough.
expect() # WHAT EXPECTED COMMAND...
{
	gives() { got=$("${@:2}") && [[ $got == "$1" ]] || { echo "got ${got:-nothing}, expected $1"; false; }; }
	eventually 3 "$1" gives "${@:2}"
}
pipe() { view bash -c "set -o pipefail; $1"; }

lab up 3
step "node2 gets a process with a file and 7 UDP sockets, and a setting of its own"
on node2 sh -c 'echo 123456 >/tmp/held; echo 77 >/proc/sys/net/ipv4/ip_default_ttl'
on node1 sh -c 'echo 1 >/tmp/held; : >/cluster/held'
on node2 sh -c 'cp /bin/sleep /tmp/holder; setsid bash -c "$0" </dev/null >/dev/null 2>&1 &' \
	'for fd in {11..17}; do eval "exec $fd<>/dev/udp/127.0.0.1/9"; done; exec /tmp/holder 999 3</tmp/held 4</cluster/held'
eventually 5 "the process runs" on node2 pgrep -x holder >/dev/null
pid=$(on node2 pgrep -x holder)
cpid=$((2 * node + pid))

step "ps, top, pidstat, pmap and pstree"
expect ps "$(on node2 ps -o comm=,vsz=,user= -p "$pid")" view ps -o comm=,vsz=,user= -p "$cpid"
expect top holder pipe "top -b -n 1 -w 200 | awk '\$1 == $cpid { print \$NF }'"
expect pidstat "$(on node2 ps -o vsz= -p "$pid" | tr -d ' ')" pipe "pidstat -r -p $cpid | awk '/holder/ { print \$6 }'"
expect pmap "$(on node2 pmap -q "$pid" | tail -n +2)" pipe "pmap -q $cpid | tail -n +2"
expect "pstree's root" "$(on node1 cat $proc/cluster/name)(1)" pipe "pstree -pA | sed -n '1s/-+-.*//p'"
expect "pstree's nodes" 3 pipe "pstree -pAl | grep -cE -- '-cfsd\([0-9]+\)'"
expect "pstree of one process" "$(on node1 cat $proc/cluster/name)---$(on node2 pstree -sA "$pid")" view pstree -sA "$cpid"
expect "only pstree gets a process 1" "" pipe "ps -eo pid= | awk '\$1 < $node'"

step "free, vmstat and uptime"
memory=$(sum_over_nodes awk '/^MemTotal/ { print $2 }' /proc/meminfo)
expect free "$memory" pipe "free | awk '/^Mem/ { print \$2 }'"
# vmstat computes with floats.
expect "vmstat's share of that" 1.00000 pipe "vmstat -s | awk '/total memory/ { printf \"%.5f\", \$1 / $memory }'"
same_uptime() { [[ $(view uptime -p) == "$(on node1 uptime -p)" ]]; }
eventually 3 uptime same_uptime
end_if_short

step "the processors of all nodes"
expect mpstat "$cpus" pipe "mpstat -P ALL | awk '\$2 ~ /^[0-9]+$/ && \$NF > 0' | wc -l"
expect "mpstat's interrupts" "$cpus" pipe "mpstat -P ALL -I SUM | awk '\$2 ~ /^[0-9]+$/ && \$3 > 0' | wc -l"
expect lscpu "$cpus" pipe "lscpu -p | grep -vc '^#'"
counts='import psutil; print(psutil.cpu_count(), psutil.cpu_count(False), len(psutil.cpu_times(True)))'
expect psutil "$(/usr/bin/python3 -c "$counts" | awk '{ print 3 * $1, 3 * $2, 3 * $3 }')" view /usr/bin/python3 -c "$counts"
must_be "the processors under localview" "$(view localview getconf _NPROCESSORS_ONLN)" $((cpus / 3))
expect atop "$cpus" pipe "atop -P cpu 1 1 | grep -c '^cpu '"
screen_start env HOME=/tmp globalview htop -F holder
screen_tmux resize-window -x 200 -y $((cpus + 24))
shows " $((cpus - 1))\["
shows "^ *$cpid root"
screen_start env HOME=/tmp LC_ALL=C.UTF-8 globalview btop
screen_tmux resize-window -x 250 -y $((cpus + 60))
shows "C$((cpus - 1)) "

step "sockets, interfaces and disks"
expect "ss -s" 7 pipe "ss -s | awk '\$1 == \"UDP\" { print \$2 }'"
must_be "the reader's own sockets" "$(view grep -c : /proc/net/udp)" 0
expect interfaces "eth0 lo node2/eth0 node2/lo node3/eth0 node3/lo" view /usr/bin/python3 -c \
	'import psutil; print(*sorted(n for n in psutil.net_io_counters(True) if n.endswith(("eth0", "lo"))))'
disk=$(awk 'END { print $3 }' /proc/diskstats)
expect disks "$disk node2/$disk node3/$disk" pipe "awk '{ print \$3 }' /proc/diskstats | grep -E '^(node./)?$disk$' | xargs"

step "lsof and lsns"
fields='-a -d cwd,txt,3,4 -F fatsin'
expect "lsof's files" "$(on node2 sh -c "lsof -w -p $pid $fields" | tail -n +2)" pipe "lsof -w -p $cpid $fields | tail -n +2"
expect "lsof's sockets" 7 pipe "lsof -w -p $cpid | grep -c 'protocol: UDP'"
must_be "who has the reader's file of the same name" "$(view lsof -wt /tmp/held || true)" ""
expect "lsns" 3 pipe "lsns -n -t uts | wc -l"

step "settings are the reader's, and each node has its whole /proc"
must_be sysctl "$(view sysctl -n net.ipv4.ip_default_ttl)" "$(on node1 sysctl -n net.ipv4.ip_default_ttl)"
must_be "node2's setting" "$(on node1 cat $proc/nodes/node2/sys/net/ipv4/ip_default_ttl)" 77
must_be "node2's sockets" "$(on node1 grep -c : $proc/nodes/node2/net/udp $proc/$cpid/net/udp -h | xargs)" "7 7"
must_be "node2's process" "$(on node1 cat "$proc/nodes/node2/$pid/comm")" holder
must_be "node2's mounts" "$(on node1 cat $proc/nodes/node2/mounts)" "$(on node2 cat /proc/1/mounts)"
names() { on "$1" sh -c "cd $2; find -L net/ pressure sys/fs sys/kernel sys/vm sysvipc -type f -perm -400 2>/dev/null | sort" || true; }
must_be "node2's names" "$(names node1 $proc/nodes/node2)" "$(names node2 /proc)"
must_be "the reader's names" "$(names node1 $proc)" "$(names node1 /proc)"
must_fail "Permission denied" on node1 sh -c "echo 64 >$proc/nodes/node2/sys/net/ipv4/ip_default_ttl"
must_fail "Permission denied" on node1 setpriv --reuid 65534 cat $proc/nodes/node2/sys/kernel/cad_pid

step "the node exporter"
# Other tests mount XFS meanwhile, and the exporter cannot parse a new kernel's statistics of it.
for n in 1 2; do on node$n sh -c '[ ! -d /sys/fs/xfs ] || mount -t tmpfs hidden /sys/fs/xfs'; done
scrape() # NODE PROCFS PORT
{
	on "$1" sh -c '"$0" --path.procfs="$1" --web.listen-address="127.0.0.1:$2" --collector.processes \
		--collector.interrupts --collector.buddyinfo --collector.zoneinfo --collector.mountstats 2>/dev/null &
		python3 -c "$3" "$2"; status=$?; kill $!; exit $status' "$monitors/usr/bin/prometheus-node-exporter" "$2" "$3" '
import socket, sys, time, urllib.request
for _ in range(600):
    if not socket.socket().connect_ex(("127.0.0.1", int(sys.argv[1]))): break
    time.sleep(0.1)
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
print(opener.open(f"http://127.0.0.1:{sys.argv[1]}/metrics").read().decode())'
}
collectors() { scrape "$@" | sed -n 's/^node_scrape_collector_success{collector="\(.*\)"} 1$/\1/p' | xargs; }
locally=$(collectors node2 /proc 9100)
step "$(wc -w <<<"$locally") collectors work locally"
(($(wc -w <<<"$locally") >= 25)) || fail "only these collectors work: $locally"
expect "the collectors on one node's directory" "$locally" collectors node1 $proc/nodes/node2 9100
expect "the collectors on the cluster" "$locally" collectors node1 $proc 9101
must_be "node2's UDP sockets" "$(scrape node1 $proc/nodes/node2 9102 | grep ^node_sockstat_UDP_inuse)" "node_sockstat_UDP_inuse 7"

step "a node that is down is an error in its directory, and missing from the sums"
lab kill node2
eventually 15 "node2 is down" is_state node2 DOWN
must_fail "No route to host" on node1 cat $proc/nodes/node2/net/snmp
expect "the processors" $((2 * cpus / 3)) view getconf _NPROCESSORS_ONLN
expect "ss -s" 0 pipe "ss -s | awk '\$1 == \"UDP\" { print \$2 }'"
