# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# A pid namespace on node1 with an undo log, for tests/system/undo.sh and tests/bench/undo.
log=0

undo() { on "$1" "$CFS_BUILDDIR/tests/lib/undo_driver" "$2" "$log" "${@:3}"; } # NODE VERB [NUMBER]
in_job() { on node1 nsenter --target "$job" --pid -- "$@"; }
find_job() { job=$(on node1 pgrep -P "$1"); }

new_job()
{
	local parent
	log=$((log + 1))
	# shellcheck disable=SC2016
	parent=$(on node1 sh -c 'setsid unshare --pid --fork sleep 1000 >/dev/null 2>&1 & echo $!')
	eventually 5 "the job starts" find_job "$parent"
}

begin_log()
{
	undo node1 begin "$job"
	undo node1 mark 1
}
