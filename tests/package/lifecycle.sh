#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Install, upgrade, remove, install again and purge. No step deletes stored data.
# shellcheck source=tests/package/functions.sh
. "$(dirname "$0")/functions.sh"
requires_packaging

apt_get() { on node1 env DEBIAN_FRONTEND=noninteractive apt-get -qy "$@" </dev/null; }
stored_files() { on node1 sh -c 'find /var/lib/cfs -type f -exec sha256sum {} + | sort'; }
no_daemon_runs() { ! on node1 ps -e -o comm= | grep -Ex 'cfsd|cfs-.*|mount.fuse.cfs' >/dev/null; }

first=$(build_package 1) second=$(build_package 2)
start_roots 1

step "the installation starts nothing, and CRIU finds its libraries"
roots install node1 "$first"
no_daemon_runs || fail "the installation has started a daemon"
must_be "cfsd.service" "$(on node1 systemctl is-enabled cfsd || true)" disabled
on node1 /usr/libexec/cfs/criu --version
on node1 cfs up
on node1 sh -c 'echo precious >/cluster/kept && sync /cluster/kept'

step "updatedb skips the mount, although it is installed later"
roots install node1 plocate
on node1 updatedb
on node1 plocate /usr/sbin/cfsd
must_be "what plocate finds in the mount" "$(on node1 plocate /cluster/kept || true)" ""

step "an upgrade keeps the mount, open files, locks and jobs"
start_writer node1
on node1 cfs run --node node1 sh -c 'cd /cluster; i=0; until [ -e stop ]; do i=$((i + 1)); echo $i >>job; sleep 0.2; done
	: >job.done' </dev/null >/dev/null &
run=$!
eventually 10 "the job has begun" on node1 test -s /cluster/job
roots install node1 "$second"
eventually 20 "the new programs run" runs_installed_programs node1
must_go_on node1
must_go_on job
! on node1 flock -n /cluster/node1 true || fail "the writer has lost its lock"
must_be "cfsd.service" "$(on node1 systemctl is-enabled cfsd)" enabled
must_be "the mentions in updatedb.conf" "$(on node1 grep -o fuseblk.cfs /etc/updatedb.conf)" fuseblk.cfs

step "a removal is refused while programs use the mount"
must_fail "/cluster cannot be unmounted" apt_get remove cfs
must_go_on node1
finish_loops node1
wait "$run" || fail "cfs run has lost its job"

step "a removal unmounts and stops"
apt_get remove cfs
eventually 20 "all daemons have ended" no_daemon_runs
! on node1 mountpoint -q /cluster || fail "/cluster is still mounted"
must_be "what dpkg finds changed in plocate" "$(on node1 dpkg --verify plocate)" ""

step "a purge leaves only the stored data"
stored=$(stored_files)
[[ $stored == */var/lib/cfs/node* ]] || fail "the removal has deleted the node's state"
apt_get purge cfs
must_be "the stored data" "$(stored_files)" "$stored"
# The drop-in directory is that of tests/roots.
must_be "what is left" "$(on node1 find /etc /usr ! -name cfsd.service.d \( -name 'cfs*' -o -name '*.cfs*' \))" ""
! on node1 test -e /cluster || fail "/cluster still exists"
! on node1 grep cfs /etc/fstab || fail "/etc/fstab still mounts CFS"

step "a new installation finds the data"
roots install node1 "$second"
on node1 cfs up
must_be "the file" "$(on node1 cat /cluster/kept)" precious
