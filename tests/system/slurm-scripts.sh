#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Batch scripts give their twins' results after a preemption and two time limits, each of which takes
# them to another node. See tests/batch/README.md.
#
#   slurm-scripts.sh [NAME...]      default: all
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/slurm.sh"
requires_lab
requires_slurm
exec </dev/null

BATCH=$CFS_SRCDIR/tests/batch
CPUS=24
names=()
declare -A job_of

clean_up()
{
	local status=$?
	((status == 0 || status == 77)) || {
		ON_LIMIT=30 queue -t all -O JobID,Name,State,Reason,RestartCnt,NodeList
		ON_LIMIT=30 on node1 sh -c 'tail -n 5 /cluster/ada/jobs/*/*.out /cluster/ada/jobs/*/*.err /var/log/slurm*.log'
	} || true
	(set +e; (exit $status); lab_cleanup) || status=$?
	slurm_remove_cgroups
	exit "$status"
}

header() { sed -n "s/^# $2: //p" "$BATCH/scripts/$1.sh"; } # NAME KEY
queue() { as_ada squeue --noheader --array --partition normal "$@"; }
our_jobs() { local IFS=,; queue --jobs "${job_of[*]}" "$@"; }
set_partition() { slurm node1 scontrol update PartitionName=normal "State=$1"; }
allow_steps() { as_ada sh -c "cd /cluster/steps/allowed && seq $(($1 - 1)) $1 | xargs touch"; } # SECOND-OF-TWO

# The nodes have no route to conda-forge, so the environment is made outside and copied.
install_conda()
{
	local conda made hook status=0
	conda=$(command -v micromamba || command -v conda) || return
	made=$(mktemp -d)
	CONDA_REGISTER_ENVS=false timeout 300 "$conda" create --quiet --yes --prefix "$made/envs/statistics" \
		--override-channels --channel conda-forge datamash || status=$?
	((status)) || tar -cC "$made" envs | as_ada tar -x || fail "cannot copy the conda environment"
	rm -r "$made"
	((status == 0)) || return 1
	hook="eval \"\$(${conda@Q} shell.bash hook)\""
	if [[ $conda == */micromamba ]]; then
		on node1 cp "$conda" /cluster/apps
		hook='eval "$(micromamba shell hook --shell bash)"; conda() { micromamba "$@"; }'
	fi
	on node1 tee /cluster/apps/conda.sh <<<"$hook" >/dev/null
}

can_run() # NAME
{
	local need
	for need in $(header "$1" needs); do
		if [[ $need == conda ]]; then
			install_conda || { skip_scene "$1" "needs micromamba or conda, and access to conda-forge"; return 1; }
		else
			on node1 which "$need" >/dev/null || { skip_scene "$1" "needs the program $need"; return 1; }
		fi
	done
}

# Both kinds of job have the same paths.
submit_all() # SED-SCRIPT
{
	local name
	as_ada mkdir jobs /cluster/steps/{allowed,begun}
	for name in "${names[@]}"; do
		job_of[$name]=$(sed "$1" "$BATCH/scripts/$name.sh" |
			as_ada env -i HOME=/cluster/ada USER=ada "PATH=$SLURM/usr/bin:/usr/local/bin:/usr/bin:/bin" bash -ec '
				. /cluster/apps/modules.sh
				cat >"$0.sh"
				mkdir "jobs/$0"
				cd "jobs/$0"
				seq 2000 >input.dat
				sbatch --parsable --requeue --job-name "$0" "$HOME/$0.sh"' "$name")
	done
}

none_runs() { local jobs; jobs=$(our_jobs -t running,completing) && [[ -z $jobs ]]; }
none_waits() { local jobs; jobs=$(our_jobs -t pending) && [[ -z $jobs ]]; }
all_have_ended() { local jobs; jobs=$(queue -o %r) && ! grep -qvx 'DependencyNeverSatisfied\|' <<<"$jobs"; }
all_have_begun() # STEP
{
	our_jobs -t running -o %j%K | sed 's,N/A,,' |
		as_ada sh -c 'while read -r task; do grep -qsx "$0" "/cluster/steps/begun/$task" || exit; done' "$1"
}

# The partition is down between runs, so a requeued job waits until it has been given its next node.
start_run() # NODE-OFFSET MINUTES LAST-STEP
{
	local job node places
	places=$(our_jobs -t pending -o '%i %F' | awk -v offset="$1" '{ print $1, "node" ($2 + offset) % 3 + 1 }' | sort)
	[[ $places ]] || fail "no job waits for another run"
	while read -r job node; do
		echo "update JobId=$job ReqNodeList=$node TimeLimit=$2"
	done <<<"$places" | slurm node1 xargs -L 1 scontrol
	allow_steps "$3"
	set_partition UP
	eventually 30 "all jobs have started" none_waits
	set_partition DOWN
	step "$(wc -l <<<"$places") jobs have started"
	must_be "the list of misplaced jobs" "$(our_jobs -t all -o '%i %N' | sort | comm -13 - <(echo "$places"))" ""
}

# Later runs empty the output files, so look for warnings now. On a busy machine, a time limit can come
# before a job has reached STEP.
end_run() # STEP
{
	eventually 100 "all jobs are requeued" none_runs
	as_ada sh -c 'grep -s "^cfs[ :]" jobs/*/*.out jobs/*/*.err | tee -a warnings'
	as_ada sh -c 'cd /cluster/steps/begun; grep -Lx "$0" * | xargs -r echo "not yet in step $0:"' "$1"
}

collect() # DIRECTORY
{
	set_partition UP
	eventually 120 "all jobs have ended" all_have_ended
	as_ada bash -ec 'shopt -s extglob nullglob
		for file in jobs/*/*-[0-9]*.{out,err}; do mv "$file" "${file/-+([0-9])/}"; done
		mv jobs "$0"
		mv /cluster/steps/* "$0"' "$1"
}

has_ended_well() # NAME DIRECTORY RESTARTS
{
	local status ends
	status=$(header "$1" status)
	ends=$(as_ada scontrol show job "${job_of[$1]}" | grep -oE '\<(Restarts|ExitCode)=\S*' | sort -u | xargs)
	[[ $ends == "ExitCode=${status:-0}:0 Restarts=$3" ]] &&
		as_ada bash -ec 'for task in "$0"*; do sort -n "$task" | diff <(seq 8) -; done' "$2/begun/$1" && return
	echo "$1 has ended with $ends"
	as_ada find "$2/$1" \( -name '*.out' -o -name '*.err' \) -exec tail {} +
	return 1
}

equals_twin() # NAME
{
	as_ada bash -ec 'modes() { find "$1" -printf "%P %M\n" | sort; }
		diff -r --no-dereference {twins,resumed}/"$0"
		diff <(modes "twins/$0") <(modes "resumed/$0")
		! grep "^jobs/$0/" warnings' "$1"
}

(($#)) || set -- "$BATCH"/scripts/*.sh
trap clean_up EXIT
lab up 3
slurm_give_scratch
slurm_start $CPUS
on node1 cp -r "$BATCH/site" /cluster/apps
on node1 install -d -o ada /cluster/steps
for name in $(basename -s .sh "$@"); do
	[[ -e $BATCH/scripts/$name.sh ]] || fail "there is no script $name in tests/batch/scripts"
	if can_run "$name"; then names+=("$name"); fi
done
((${#names[@]})) || skip "needs the programs of at least one script"

step "the twins run undisturbed"
submit_all '1c#!/bin/bash'
as_ada touch /cluster/steps/allowed/{1..8}
collect twins
for name in "${names[@]}"; do has_ended_well "$name" twins 0 || fail "the twin of $name does not work"; done
for node in node1 node2 node3; do on $node find "${SLURM_SCRATCH[@]}" -maxdepth 1 -user ada -exec rm -r {} +; done

step "the first run is preempted"
set_partition DOWN
submit_all ''
start_run 0 60 2
eventually 60 "all jobs are in their third step" all_have_begun 3
as_ada srun --quiet --partition urgent --nodes 3 --cpus-per-task $CPUS true
end_run 3

step "the second run, on another node, meets its time limit"
start_run 1 1 4
end_run 5

step "the third run, on the first node again, meets its time limit"
start_run 0 1 6
end_run 7

step "the fourth run, on the third node, finishes"
start_run 2 60 8
collect resumed

failed=()
for name in "${names[@]}"; do
	has_ended_well "$name" resumed 3 && equals_twin "$name" || failed+=("$name")
done
step "$((${#names[@]} - ${#failed[@]})) of ${#names[@]} scripts have given their twins' results"
((${#failed[@]} == 0)) || fail "these have not: ${failed[*]}"
