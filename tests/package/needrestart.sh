#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# After a library update, needrestart ends neither a job nor the mount. An administrator can still
# end the jobs by stopping their unit.
# shellcheck disable=SC2016 # for the node's shell
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/roots-test.sh
. "$CFS_SRCDIR/tests/lib/roots-test.sh"

lines() { on node1 grep -c '' /cluster/job; }
is_longer() { (($(lines) > $1)); }
main_pid() { on node1 systemctl show -P MainPID "$1"; }
has_no_sleeper() { ! on node1 pgrep -x sleep >/dev/null; }
must_go_on()
{
	must_be "the main process of cfs-jobs" "$(main_pid cfs-jobs)" "$keeper"
	must_be "the mount's holder" "$(on node1 pgrep -x cfs-holder)" "$holder"
	eventually 20 "the job goes on" is_longer "$(lines)"
}

roots up 1
roots_install_build node1
roots install node1 needrestart >/dev/null
on node1 cfs up >/dev/null
on node1 env -C / cfs run sh -c 'exec >/cluster/job; until [ -e /cluster/stop ]; do echo; sleep 0.2; done' \
	</dev/null >/dev/null &
run=$!
eventually 20 "the job has begun" on node1 test -s /cluster/job
keeper=$(main_pid cfs-jobs) daemon=$(main_pid cfsd) holder=$(on node1 pgrep -x cfs-holder)

step "needrestart restarts cfsd, and nothing that ends a job"
on node1 sh -ec 'libc=$(realpath /lib/*/libc.so.6); cp -p "$libc" "$libc.new"; mv "$libc.new" "$libc"'
[[ $(on node1 needrestart -b -l) == *"SVC: cfs-jobs.service"* ]] || fail "needrestart has not noticed the update"
on node1 needrestart -l -r a </dev/null
[[ $(main_pid cfsd) != "$daemon" ]] || fail "cfsd still runs with the old library"
must_go_on

step "so does an upgrade of the package"
roots copy node1 "$CFS_SRCDIR/packaging/package-hook" /root
on node1 /root/package-hook installed
must_go_on

step "so does killall sleep"
on node1 pkill -x sleep
sleep 1
must_go_on
on node1 touch /cluster/stop
wait "$run" || fail "the job has ended with status $?"

step "stopping the unit ends the jobs"
on node1 env -C / cfs run sh -c 'touch /run/begun; exec sleep 1000' </dev/null >/dev/null &
eventually 20 "the job has begun" on node1 test -e /run/begun
on node1 systemctl stop cfs-jobs
must_be "cfs-jobs.service" "$(on node1 systemctl is-active cfs-jobs || true)" inactive
has_no_sleeper || fail "a job is left"
