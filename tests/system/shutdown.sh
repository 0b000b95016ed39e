#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# With systemd as PID 1: a restart of cfsd keeps mounts and jobs, one node powers off without waiting, and when all power off at once,
# the files that services and jobs write while they stop are there after a cold boot. Programs outside any unit do not stall the power-off.
. "$(dirname "$0")/../lib/functions.sh"
criu=$(sed -n 's/^#define CFS_CRIU_PATH "\(.*\)"/\1/p' "$CFS_BUILDDIR/config.h")
[[ -x $criu ]] || skip "needs CRIU"

. "$CFS_SRCDIR/tests/lib/roots-test.sh"
NODES=(node1 node2 node3)

is_ready() { [[ $(on "$1" cat "/cluster/ready/$2" 2>/dev/null) == ready ]]; } # NODE NAME
mount_id() { on "$1" findmnt -n -o ID /cluster; }
has_logged() { [[ $(roots log "$1" -b 0) == *"$2"* ]]; } # NODE TEXT: in its last boot

power_off() # BOUND NODE...
{
	local start=$SECONDS node
	roots poweroff "${@:2}"
	time_bound "power-off of ${*:2}" $((SECONDS - start)) "$1"
	for node in "${@:2}"; do
		! roots log "$node" -b 0 | grep -E 'timed out\. |ordering cycle|Failed unmounting|not synced|killing the jobs|not waiting for|has not ended' ||
			fail "$node did not shut down cleanly"
	done
}

step "install into three fresh roots"
roots up 3
install -D "$criu" "$roots_stage$criu"
mkdir -p "$roots_stage/usr/local/bin"
cat >"$roots_stage/usr/local/bin/writer" <<-'END'
	#!/bin/bash
	# writer NAME DELAY [NODE]: moves to NODE; writes its file DELAY seconds after SIGTERM.
	trap 'stopping=1' TERM
	[[ -z $3 ]] || echo "$3" >/cluster/proc/$$/goto || exit
	echo ready >"/cluster/ready/$1"
	until [[ $stopping ]]; do sleep 0.2; done
	trap '' TERM
	sleep "$2"
	echo "$1 on $(</proc/sys/kernel/hostname)" >"/cluster/saved/$1"
END
cat >"$roots_stage/usr/local/bin/appender" <<-'END'
	#!/bin/bash
	# appender NAME DIR: ignores SIGTERM, and appends numbers to a file that it keeps open. /var/tmp/NAME lists the synced ones.
	trap '' TERM
	exec 3>>"$2/appended/$1"
	echo ready >"$2/ready/$1"
	for ((i = 1; i < 5000; i++)); do
		echo "$i" >&3 && sync /dev/fd/3 || exit
		echo "$i" >>"/var/tmp/$1"
		sleep 0.1
	done
END
cat >"$roots_stage/usr/local/bin/locker" <<-'END'
	#!/bin/bash
	exec 9>/var/tmp/lock
	flock 9 && echo node2 >/cluster/proc/$$/goto || exit
	echo ready >/cluster/ready/locker
	until [[ -e /cluster/unlock ]]; do sleep 0.2; done
END
chmod 755 "$roots_stage"/usr/local/bin/{writer,appender,locker}
roots_install_build "${NODES[@]}"
for node in "${NODES[@]}"; do
	if [[ $node == node1 ]]; then
		on node1 cfs init --address 10.98.0.1
	else
		on "$node" cfs join 10.98.0.1 "$(on node1 cfs token)" --address "10.98.0.${node#node}"
	fi >/dev/null
	# node3 has the line that older versions advised.
	options=_netdev,nofail,x-systemd.after=cfsd.service,x-systemd.before=remote-fs.target
	[[ $node != node3 ]] || options=_netdev,nofail
	on "$node" sh -ec "echo 'cfs /cluster fuse.cfs $options 0 0' >>/etc/fstab
		systemctl daemon-reload; systemctl enable --quiet --now cfsd; systemctl start cluster.mount"
done
eventually 20 "three replicas" copies_in_sync node1 3
on node1 mkdir /cluster/ready /cluster/saved /cluster/appended

step "one node powers off without waiting for the others"
power_off 5 node3
has_logged node3 "the other nodes can work without this node" || fail "node3 did not see that it is not needed"
on node1 touch /cluster/without-node3
roots boot node3
eventually 20 "three replicas again" copies_in_sync node1 3
eventually 5 "the mount of node3" on node3 test -e /cluster/without-node3

step "a drained node reboots, and a service there cannot take the lock of a job"
on node3 systemd-run --quiet -p StandardOutput=null -p StandardError=null locker
eventually 20 "the start of the job" is_ready node1 locker
on node3 tee /etc/systemd/system/rival.service >/dev/null <<-'END'
	[Service]
	ExecStart=sh -c "flock -n /var/tmp/lock true; echo $$? >/var/tmp/rival"
	[Install]
	WantedBy=multi-user.target
END
on node3 systemctl enable --quiet rival
on node3 cfs node drain --processes node3 >/dev/null
power_off 10 node3
roots boot node3
eventually 10 "the service has run" on node3 test -s /var/tmp/rival
must_be "the exit status of the rival's flock" "$(on node3 cat /var/tmp/rival)" 1
on node1 touch /cluster/unlock
eventually 20 "the job releases its lock" on node3 flock -n /var/tmp/lock true
on node3 cfs node drain --undo node3 >/dev/null
eventually 30 "three replicas after the drain" copies_in_sync node1 3

step "add an external filesystem, and a mount made by hand"
for node in "${NODES[@]}"; do on "$node" mkdir /srv/data /mnt/by-hand; done
on node1 cfs fs create data --type shared --source bind:/srv/data --at /cluster/data >/dev/null 2>&1
on node2 mount -t fuse.cfs cfs /mnt/by-hand </dev/null >/dev/null 2>&1
for dir in /cluster/data /mnt/by-hand/data; do eventually 10 "the mount on $dir" on node2 mountpoint -q "$dir"; done

step "start services and jobs"
on node1 systemd-run --quiet -p After=remote-fs.target writer ordered 1
on node2 systemd-run --quiet writer unordered 2
# It takes longer than cfsd waits for a node that is not shutting down, and node3 finishes last.
on node3 systemd-run --quiet -p RequiresMountsFor=/cluster writer slow 8
on node1 systemd-run --quiet -p StandardOutput=null -p StandardError=null writer moved 2 node2
# No unit stops this job's stub, so only node3 can end the job.
on node2 sh -c 'setsid -f cfs run --node node3 writer remote 1 </dev/null >/dev/null 2>&1'
for name in ordered unordered slow moved remote; do eventually 20 "the start of $name" is_ready node1 "$name"; done

step "start programs outside any unit"
start_outside() { on "$1" setsid -f "${@:2}" </dev/null >/dev/null 2>&1; } # NODE COMMAND...
start_outside node1 env -C /cluster/saved writer outside 1
start_outside node2 env -C /cluster/data sleep 600
start_outside node3 appender stubborn /cluster
# Its path is no mount point in the node's own mount namespace.
start_outside node1 unshare --mount sh -c 'mount --bind /cluster /media && exec appender hidden /media'
for name in outside stubborn hidden; do eventually 20 "the start of $name" is_ready node1 "$name"; done

step "a restart of the units keeps the mount, the jobs and the programs"
before=$(mount_id node2)
on node2 systemctl restart cfsd cfs-shutdown
must_be "the mount's id" "$(mount_id node2)" "$before"
on node2 pgrep -fx 'sleep 600' >/dev/null || fail "a restart of cfsd ended a program that uses the mount"
must_be "the list of saved files" "$(on node2 ls /cluster/saved)" ""
! has_logged node2 "waiting for node" || fail "a restart of cfsd waited for other nodes"
eventually 20 "three replicas after the restart" copies_in_sync node1 3

step "all power off at once"
power_off 30 "${NODES[@]}"
for node in node1 node2; do has_logged "$node" "waiting for node3" || fail "$node did not wait for node3"; done
has_logged node3 "killing the processes that still use a mount" || fail "node3 did not kill the program that ignores SIGTERM"
has_logged node1 "ending a mount that is still in use" || fail "node1 did not end the mount in the other namespace"

step "cold boot"
roots boot
for node in "${NODES[@]}"; do
	eventually 5 "the mount of $node" on "$node" mountpoint -q /cluster
	must_be "what $node reads" "$(on "$node" sh -c 'cat /cluster/saved/*' | xargs)" \
		"moved on node2 ordered on node1 outside on node1 remote on node3 slow on node3 unordered on node2"
done
for pair in node3:stubborn node1:hidden; do
	synced=$(on "${pair%:*}" tail -n 1 "/var/tmp/${pair#*:}")
	must_be "what ${pair#*:} has synced" "$(on node3 head -n "$synced" "/cluster/appended/${pair#*:}")" "$(seq "$synced")"
done
