#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A drain names the jobs that may use an agent which the reboot ends.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
requires_program gpg-agent
requires_program ssh-agent
trap lab_cleanup EXIT

as() { on node1 setpriv --reuid "$1" --regid "$1" --clear-groups env -C /tmp HOME="$2" sh -c "exec </dev/null >/dev/null 2>&1; $3"; } # UID HOME SCRIPT
pid_of() { echo $((4194304 + $(on node1 pgrep "$@"))); }
start_job() # UID HOME SECONDS
{
	as "$1" "$2" "setsid -f sleep $3"
	eventually 30 "the job runs" on node1 pgrep -fx "sleep $3" >/dev/null
	pid_of -fx "sleep $3"
}
drain_names() # JOBS [OPTION]
{
	local json status=0
	json=$(on node1 cfs node drain --detached --json "${@:2}" node1) || status=$?
	must_be "the jobs at risk" "$(python3 -c "import json, sys
print(*sorted(p['pid'] for p in json.load(sys.stdin)['processes'] if p['at_risk']))" <<<"$json")" "$1"
	must_be "whether the drain has failed" $((status != 0)) $((${#1} > 0))
}

lab up 3
on node1 cfs upgrade --wait >/dev/null
on node1 cfs balance off
job=$(start_job 1234 /tmp/ann 1001)
elsewhere=$(start_job 1234 /tmp/project 1002)
start_job 1235 /tmp/ann 1003 >/dev/null

step "gpg-agent serves the jobs with its user and home directory"
as 1234 /tmp/ann 'mkdir -p -m 700 ann/.gnupg; gpg-agent --daemon'
drain_names "$job" --dry-run
drain_names "$job"
gpg=$(pid_of -x gpg-agent)
must_fail "agent (gpg-agent $gpg): it LOSES" on node1 cfs node drain --detached node1
on node1 kill $((gpg - 4194304))
eventually 30 "it has ended" on node1 sh -c '! pgrep -x gpg-agent'
drain_names ""

step "ssh-agent serves all jobs of its user, and can leave too"
as 1234 /tmp/ann ssh-agent
drain_names "$job $elsewhere"
on node1 cfs migrate "$(pid_of -x ssh-agent)" node2
drain_names ""
