#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A shared filesystem that is a real one, and can hang and die.
#
#   tests/system/shared-moosefs.sh FILES [PJDFSTEST]
#
# FILES is where MooseFS's packages are unpacked, as tests/bench/compare does it. With PJDFSTEST, its built source, that runs, too.
# shellcheck disable=SC2016
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
files=${1:-/var/cache/cfs-bench/moosefs}
[[ -x $files/usr/bin/mfsmount ]] || skip "needs MooseFS in $files"
trap lab_cleanup EXIT
dir=${CFS_LAB_ROOT:-/var/tmp/cfs-lab}/$CFS_LAB/moose	# It goes with the lab.

status_has() { [[ $(on node1 cfs status) == *"$1"* ]]; }
no_drift() { ! status_has DRIFT; }
as_user() { on "$1" setpriv --reuid 1000 --regid 1000 --clear-groups sh -c "$2"; }
server() # PROGRAM SETTING...
{
	mkdir -p "$dir/$1"
	printf '%s\n' "WORKING_USER = root" "WORKING_GROUP = root" "DATA_PATH = $dir/$1" "${@:2}" >"$dir/$1/cfg"
	on node1 "$files/usr/sbin/$1" -c "$dir/$1/cfg" start >"$dir/$1/log" 2>&1
}

lab up 3
mkdir -p "$dir/mfsmaster" "$dir/chunks"
cp "$files/var/lib/mfs/metadata.mfs.empty" "$dir/mfsmaster/metadata.mfs"
echo '* / rw,alldirs,admin,maproot=0:0,password=open-sesame' >"$dir/exports"
echo "$dir/chunks" >"$dir/disks"
server mfsmaster "EXPORTS_FILENAME = $dir/exports"
server mfschunkserver "MASTER_HOST = 10.99.0.1" "HDD_CONF_FILENAME = $dir/disks"
# What its package would install: the helper of mount(8), for each node alone.
install -D /dev/stdin "$dir/sbin/mount.moosefs" <<-END
	#!/bin/sh
	LD_LIBRARY_PATH=$(echo "$files"/usr/lib/*-linux-*) exec $files/usr/bin/mfsmount "\$@"
END
for node in node1 node2 node3; do
	on $node mount -t overlay -o "lowerdir=$dir/sbin:/usr/sbin" helper /usr/sbin
	[[ $node == node3 ]] || on $node sh -c 'umask 077; echo open-sesame >/etc/moose.pass'
done

step "mounted where the password is"
on node1 cfs fs create moose --type shared --source moosefs:10.99.0.1:/ --options mfspassfile=/etc/moose.pass,suid,dev --at /cluster/moose
status_has "moose on node3: not mounted" || fail "node3 is not shown"
on node3 sh -c 'umask 077; echo open-sesame >/etc/moose.pass'
eventually 30 "node3 has it, too" no_drift
on node1 cfs status
as_user node2 'echo hello >/cluster/moose/file'
must_be "what node3 reads" "$(as_user node3 'cat /cluster/moose/file')" hello

step "locks hold between nodes, and keep their process where it is"
for lock in 'flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)' 'lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)'; do
	take="import fcntl, time; f = open('/cluster/moose/file', 'r+'); fcntl.$lock"
	on node2 sh -c 'cd / && setsid -f python3 -c "$1; time.sleep(99)" </dev/null >/dev/null 2>&1; sleep 0.5' sh "$take"
	must_fail "temporarily unavailable" on node3 python3 -c "$take"
	must_fail foreign-lock on node2 sh -c 'cfs migrate $(pgrep -x python3) node3'
	on node2 pkill -x python3
done

step "a process goes round with its directory and files"
on node2 sh -c 'cd /cluster/moose && setsid -f sh -c "exec 3>counted 4<file; n=0
	until [ -e stop ]; do n=\$((n + 1)); echo \$n >&3; sleep 0.02; done; /bin/pwd >ended" </dev/null >/dev/null 2>&1; sleep 0.5'
pid=$(on node2 sh -c 'echo $((2 << 22 | $(pgrep -o -f "^sh -c exec")))')
for node in node3 node1 node2 node3; do
	on node1 sh -c "echo $node >/cluster/proc/$pid/goto"
	sleep 0.3
done
on node3 touch /cluster/moose/stop
eventually 10 "it ends" on node3 test -s /cluster/moose/ended
must_be "where it ended" "$(on node3 cat /cluster/moose/ended)" /cluster/moose
on node3 sh -c 'cd /cluster/moose && seq $(wc -l <counted) | cmp - counted && wc -l counted'

step "a source that hangs holds up its users, and nobody else"
on node2 sh -c 'setsid -f sleep 998 </cluster/moose/file >/dev/null 2>&1; cd / && setsid -f sleep 999 </dev/null >/dev/null 2>&1'
on node2 pkill -STOP -x mfsmount
on node2 sh -c 'cat /cluster/moose/file >/tmp/read 2>&1 &'
eventually 10 "it is shown" status_has "moose on node2: mounted, but not usable: the filesystem does not answer"
ON_LIMIT=3 on node2 sh -c 'ls /cluster && echo x >/cluster/x && cfs run --node node2 true'
ON_LIMIT=10 on node2 sh -c 'cfs migrate $(pgrep -f "^sleep 999") node3'
on node2 pkill -CONT -x mfsmount
eventually 10 "it answers again" no_drift
must_be "what was read" "$(on node2 cat /tmp/read)" hello

step "one that died is mounted again"
on node2 pkill -KILL -x mfsmount
eventually 15 "it is back" on node2 cat /cluster/moose/file 2>/dev/null

if [[ -n ${2:-} ]]; then
	step pjdfstest
	# MooseFS fails these three wherever it is mounted.
	ON_LIMIT=3600 on node2 sh -c 'mkdir /cluster/moose/pjd && cd /cluster/moose/pjd &&
		find "$1/tests" -name "*.t" | grep -v "open/06\|utimensat/0[89]" | sort | xargs prove -Q' sh "$2"
else
	skip_scene "pjdfstest" "needs its directory as the second argument"
fi

step "destroyed"
on node1 cfs fs destroy moose
for node in node1 node2 node3; do
	eventually 10 "mfsmount ends on $node" on $node sh -c '! pgrep -x mfsmount >/dev/null'
done
