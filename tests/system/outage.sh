#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A node that is cut off and fenced loses nothing: its changes take their place when it returns, or are in conflict files that people
# are told of. owned.sh has what its programs are told.
. "$(dirname "$0")/../lib/functions.sh"
requires_lab
requires_program python3
trap lab_cleanup EXIT

as_user() { on "$1" setpriv --reuid 1500 --regid 1500 --clear-groups bash -ec "$2"; } # NODE SCRIPT
is_healthy() { on node1 cfs status --check >/dev/null; }
nr_returns() { lab log node2 mount.log | grep -c 'that an outage had cut off' || true; }
conflicts() { says node1 'f["conflicts"]["count"]'; }
must_say() { [[ $("${@:2}") == *"$1"* ]] || fail "${*:2} does not say: $1"; } # TEXT COMMAND...

# Runs WORK on node2, cuts that node off once it has begun, and runs RIVAL on node3. Both get the directory as $d.
# False: the cut has come between two write-backs, so it shows nothing.
outage() # DIRECTORY WORK RIVAL [AFTERWARDS]
{
	local returns worker
	eventually 60 "the cluster is healthy" is_healthy
	returns=$(nr_returns)
	as_user node2 "mkdir /cluster/user/$1"
	as_user node2 "d=/cluster/user/$1; $2" &
	worker=$!
	eventually 30 "the work has begun" on node2 test -e "/tmp/$1.begun"
	lab cut node2
	as_user node3 "d=/cluster/user/$1; $3"
	on node2 sh -c ": >/tmp/$1.end; ${4:-}"
	lab heal node2
	wait "$worker" || fail "the program on node2 has failed"
	on node2 cfs sync /cluster 2>/dev/null || [[ $1 != moved* ]] || fail "cfs sync reports a loss"
	(($(nr_returns) > returns))
}

# SCENE gets a number, and ends in outage().
until_fenced() # SCENE
{
	for try in 1 2 3 4 5; do "$1" "$try" && return; done
	fail "no outage has cut a change off"
}

lab up 3
eventually 60 "three copies are in sync" copies_in_sync node1 3
on node1 sh -c 'cfs fs move root node1 >/dev/null; install -d -o 1500 /cluster/user'

step "files that mv has moved are in their place, though the mount's daemon dies during the outage"
move_files()
{
	local status=0
	as_user node2 "mkdir /tmp/moved$1; cd /tmp/moved$1; for i in {1000..3999}; do echo result \$i >\$i; done"
	outage "moved$1" "cd /tmp/moved$1; (while [ -e 1300 ]; do sleep 0.01; done; : >/tmp/moved$1.begun) & mv * \$d" \
		'ls $d >/dev/null; echo other >$d/other' 'pkill -KILL -x mount.fuse.cfs' || status=1
	must_be "the files that node3 reads" "$(on node3 sh -c "cd /cluster/user/moved$1; grep -H result * | grep -c '^\(....\):result \1\$'")" 3000
	return $status
}
until_fenced move_files
must_be "the number of conflict files" "$(conflicts)" 0

step "what both nodes have changed is kept twice"
cat_all() { on node3 sh -c "cat $*" | tr -d '\0'; }
write_both()
{
	dir=/cluster/user/both$1
	outage "both$1" "for ((i = 1; ; i++)); do echo ours \$i >>\$d/log || echo ours \$i >>\$d/log; echo \$i >/tmp/last
			((i != 300)) || : >/tmp/both$1.begun; [ ! -e /tmp/both$1.end ] || break; done 2>/dev/null" 'echo theirs >>$d/log'
}
until_fenced write_both
kept=$(on node3 sh -c "cd /cluster; echo ${dir#/cluster/}/log.conflict-node2-*")
must_be "the lines of node2" "$(cat_all "$dir/log*" | grep ours | sort -u | wc -l)" "$(on node2 cat /tmp/last)"
must_be "the lines of node3" "$(cat_all "$dir/log" | grep -c theirs)" 1
must_be "the conflict file's owner and mode" "$(on node3 stat -c '%u %a' "/cluster/$kept")" "1500 600"

step "the status, an event and the logs name the conflict file, until it is removed"
must_say "  $kept" on node3 cfs status
must_be "the paths in JSON" "$(says node1 'f["conflicts"]["paths"]')" "['$kept']"
must_say "path=$kept" on node3 cfs events
must_say "are kept in $kept" lab log node2 mount.log
must_say "are kept in $kept" lab log node1
eventually 60 "the cluster is healthy" is_healthy
stranger=$(on node3 setpriv --reuid 1501 --regid 1501 --clear-groups sh -c 'cfs status; cfs status --json; cfs events')
[[ $stranger == *fs-conflict* && $stranger != *"$kept"* ]] || fail "another user sees the path, or no event: $stranger"
on node3 sh -c "rm /cluster/$kept; cfs sync /cluster"
must_be "the number of conflict files" "$(conflicts)" 0
end_if_short

step "a node that has lost its lock does not overwrite the new holder's work, nor what that has only read"
lose_lock()
{
	dir=/cluster/user/locked$1
	outage "locked$1" "exec 3>\$d/lock; flock 3; for ((i = 1; ; i++)); do echo \$i >>\$d/data || break
			((i != 300)) || : >/tmp/locked$1.begun; [ ! -e /tmp/locked$1.end ] || break; done 2>/dev/null" \
		'flock $d/lock cp $d/data $d/seen'
}
until_fenced lose_lock
first_kept=$(cat_all "$dir/data.conflict-node2-*" | head -n 1)
must_be "the first line that is kept" "$first_kept" "$(($(cat_all "$dir/seen" | tail -n 1) + 1))"
must_be "that line in the file itself" "$(cat_all "$dir/data" | grep -cx "$first_kept" || true)" 0
