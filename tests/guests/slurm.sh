#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# An ordinary user's jobs with cfs run --resume, under Debian 13's Slurm and kernel with only cgroup v2.
#
#   tests/guests/slurm.sh [SCENE...]
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
# shellcheck source=tests/lib/slurm-guests.sh
. "$CFS_SRCDIR/tests/lib/slurm-guests.sh"
SCENES=(travel endings slow_save)
declare -A ids=()	# Slurm's, by the name of the job

field() { as_ada squeue -h -t all -j "${ids[$1]}" -O "$2:"; } # NAME FIELD
has_state() { [[ $(field "$1" State) == "$2" ]]; }
has_printed() { as_ada grep -qs "^stage $2:" "$1/out"; } # NAME STAGE
end_stage() { as_ada touch "$1.$2"; } # NAME STAGE
open_node() { in_guest node1 scontrol update PartitionName=normal State=UP "Nodes=$1"; }
start_no_jobs() { in_guest node1 scontrol update PartitionName=normal State=DOWN; }
cores_of() { in_guest "$1" sed -n 's/^Cpus_allowed_list:.//p' "/proc/$(pid_of "$@")/status"; } # NODE NAME
pid_of() { in_guest "$1" pgrep -o -f "^/bin/bash [^ ]*/stages $2\$"; } # NODE NAME

# A probe takes a good part of a guest's processor.
pause_after_probe() { sleep 8; }

# Each job has a directory of its own. Standard input is its batch script.
submit() # NAME SBATCH-OPTION...
{
	ids[$1]=$(as_ada sh -ec 'mkdir $1; cd $1; printf "%s\n" "$2" >batch; shift 2
		sbatch --parsable --requeue --output out "$@" batch' sh "$1" "$(cat)" "${@:2}")
}

submit_line() # NAME TIME-BETWEEN-SAVES SBATCH-OPTION...
{
	submit "$1" "${@:3}" <<-END
	#!/bin/bash
	echo begin
	cfs run --resume --every $2 ../stages $1
	echo end \$?
	END
}

is_confined() # NODE NAME
{
	local cgroup
	cgroup=$(in_guest "$1" cat "/proc/$(pid_of "$1" "$2")/cgroup")
	[[ $cgroup =~ ^0::/system.slice/[^/]*/job_$(field "$2" JobID)/step_[^/]*/user/task_0$ ]]
}

must_run_confined() # NODE NAME STAGE
{
	eventually 30 "$2 is in stage $3" has_printed "$2" "$3"
	is_confined "$1" "$2" || fail "$2 is not in Slurm's cgroup on $1"
	[[ $(cores_of "$1" "$2") == [01] ]] || fail "$2 is not bound to one core"
}

directory_of() { as_ada cfs saved --json "$1" | python3 -c 'import json, sys; print(*(d["directory"] for d in json.load(sys.stdin)))'; } # NAME
has_checkpoint() { as_ada test -d "$(directory_of "$1")/checkpoint"; }
has_no_job_cgroups() { [[ -z $(in_guest "$1" find /sys/fs/cgroup -name 'job_*' -o -name 'cfs-move-*' -o -name '*@*') ]]; }
has_no_jobs() { [[ -z $(in_guest "$1" sh -c 'pgrep -u ada; pgrep -x cfs-job') ]]; }

must_be_clean()
{
	local node
	for node in node1 node2; do
		eventually 10 "$node has no process of a job" has_no_jobs $node
		eventually 10 "$node has no cgroup of a job" has_no_job_cgroups $node
	done
}

# The twin is the same script, without Slurm and CFS.
must_equal_twin() # NAME
{
	local twin
	eventually 30 "$1 is complete" has_state "$1" COMPLETED
	twin=$(as_ada sh -ec 'mkdir $1.twin; cd $1.twin
		sed "s/^cfs run --resume --every [^ ]*//; s/^srun //" ../$1/batch >batch
		SLURM_JOB_ID=$1 SLURM_ARRAY_TASK_ID=${1#task} bash batch' sh "$1")
	diff <(as_ada cat "$1/out") - <<<"$twin"
	must_be "the starts of $1" "$(as_ada cat "$1/$1.starts")" start
	must_be "the restarts of $1" "$(field "$1" RestartCnt)" 2
	must_be "what $1 has left" "$(directory_of "$1")" ""
}

submit_whole_scripts()
{
	submit task7 --time 1 --array 7 <<-'END'
	#!/usr/bin/env -S cfs run --resume bash
	export SCRATCH=/tmp/$SLURM_JOB_ID/states
	mkdir "${SCRATCH%/*}"
	echo input >"$SCRATCH"
	exec 3>"$SCRATCH.open"
	echo before >&3
	../stages "task$SLURM_ARRAY_TASK_ID"
	echo "after $?" >&3
	cat "$SCRATCH" "$SCRATCH.open"
	END
	ids[task7]+=_7
	submit step --time 1 <<-'END'
	#!/usr/bin/env -S cfs run --resume bash
	echo begin
	srun ../stages step
	echo end $?
	END
}

# The scripts requeue themselves before their limit. That of "line" is lowered, so Slurm ends it.
scene_travel()
{
	local name
	set -- task7 step line
	step "on node1: a whole script as a task of an array, another with srun, and one line of a third"
	submit_line line 30s --time 60
	submit_whole_scripts
	for name; do eventually 30 "$name has started" has_printed "$name" 1; done
	start_no_jobs
	must_run_confined node1 line 1
	as_ada scontrol update "JobId=${ids[line]}" TimeLimit=1

	step "after the time limit, on node2"
	for name; do
		eventually 60 "$name is requeued" has_state "$name" PENDING
		in_guest node1 scontrol update "JobId=${ids[$name]}" TimeLimit=60
		end_stage "$name" 1
	done
	must_be_clean
	open_node node2
	for name; do must_run_confined node2 "$name" 2; done
	must_fail "No such file" in_guest node2 ls "/tmp/$(field task7 JobID)"	# It is in the job's own /tmp.

	step "after a periodic save"
	for name; do
		eventually 60 "$name is saved" as_ada test "$(directory_of "$name")/checkpoint" -nt "$name.1"
		must_run_confined node2 "$name" 2
	done

	step "after a preemption, on node1"
	start_no_jobs
	as_ada srun --quiet --partition urgent --nodelist node2 --cpus-per-task 2 true
	for name; do
		eventually 30 "$name is preempted" has_state "$name" PENDING
		as_ada test -e "$(directory_of "$name")/clean-end" || fail "the preemption did not save $name"
		end_stage "$name" 2
	done
	open_node node1
	for name; do
		must_run_confined node1 "$name" 3
		end_stage "$name" 3
	done
	for name; do must_equal_twin "$name"; done
}

scene_endings()
{
	local name core names=(greedy cancelled)
	step "two jobs are requeued to node2, where they exchange their cores"
	for name in "${names[@]}"; do submit_line "$name" 1h; done
	for name in "${names[@]}"; do must_run_confined node1 "$name" 1; done
	core=$(cores_of node1 greedy)
	start_no_jobs
	as_ada scontrol requeue "${ids[greedy]},${ids[cancelled]}"
	for name in "${names[@]}"; do
		eventually 30 "$name is requeued" has_state "$name" PENDING
		end_stage "$name" 1
	done
	as_ada scontrol hold "${ids[greedy]}"
	open_node node2
	eventually 30 "the second job runs first" has_state cancelled RUNNING
	as_ada scontrol release "${ids[greedy]}"
	for name in "${names[@]}"; do
		must_run_confined node2 "$name" 2
		must_be "the starts of $name" "$(as_ada cat "$name/$name.starts")" start
	done
	must_be "the new core of the first job" "$(cores_of node2 greedy)" $((1 - core))

	step "one exceeds its memory limit, and scancel ends the other"
	as_ada touch greedy.greedy
	as_ada scancel "${ids[cancelled]}"
	eventually 30 "the greedy job is killed" has_state greedy OUT_OF_MEMORY
	has_checkpoint greedy || fail "the killed job has lost its checkpoint"
	eventually 30 "the other is cancelled" has_state cancelled CANCELLED
	must_be "what it has left" "$(directory_of cancelled)" ""
}

scene_slow_save()
{
	step "Slurm kills a job in the middle of a save, because its script has died"
	submit_line slow 2s
	must_run_confined node1 slow 1
	in_guest node1 bash -c 'daemon=$(pgrep -o -x cfs-migrated)
		is_saving() { [[ $(</proc/$1/status) == *"tracing stop"* ]]; }
		until is_saving $1 && kill -STOP $daemon && is_saving $1; do kill -CONT $daemon; sleep 0.05; done' bash "$(pid_of node1 slow)"
	is_confined node1 slow || fail "Slurm does not see the job during a save"
	as_ada sh -c 'kill -KILL $(pgrep -u ada -f "slurm_script$|^cfs run")'
	eventually 30 "Slurm is done with the job" in_guest node1 sh -c '! pgrep -f "^slurmstepd: ." >/dev/null'
	in_guest node1 sh -c 'kill -CONT $(pgrep -o -x cfs-migrated)'
}

clean_up()
{
	local status=$? node
	if ((status)); then
		as_ada sh -c 'tail */out; squeue -t all' || true
		for node in node1 node2; do in_guest $node sh -c 'tail -n 20 /run/slurm*.log; find /sys/fs/cgroup -type d' || true; done
	fi
	set +e
	(exit $status)
	guests_cleanup
}

requires_guests
(($#)) || set -- "${SCENES[@]}"
for scene; do [[ " ${SCENES[*]} " == *" $scene "* ]] || fail "there is no scene $scene: give some of ${SCENES[*]}"; done
"$CFS_SRCDIR/install-deps" --guest-slurm
trap clean_up EXIT
slow_guests_up 2 --debian 13 --processors 2 --memory 1536
guests cluster
slurm_start
in_guest node1 cp "$CFS_SRCDIR/tests/guests/slurm-stages" /cluster/ada/stages
step "$(in_guest node1 sh -c 'echo "$(sinfo --version) on Linux $(uname -r)"')"
for scene; do
	open_node node1
	"scene_$scene"
	must_be_clean
done
