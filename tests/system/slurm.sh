#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# An ordinary user's jobs with cfs run --resume outlive Slurm's time limit, a preemption, and their
# node. The scenes overlap, because Slurm's shortest limit is a minute.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/slurm.sh"
requires_lab
requires_slurm
exec </dev/null
clean_up()
{
	local status=$?
	((status == 0)) || on node1 sh -c 'tail -n 5 /cluster/ada/*.out; tail -n 30 /var/log/slurm*.log' || true
	(set +e; (exit $status); lab_cleanup) || status=$?
	slurm_remove_cgroups
	exit "$status"
}
trap clean_up EXIT

submit() # NAME ARGUMENTS SBATCH-OPTION...
{
	printf '#!/bin/bash\necho begin\ncfs run --resume %s\necho end $?\n' "$2" |
		as_ada sbatch --parsable --requeue --output "$1.out" "${@:3}"
}
field() { as_ada squeue -h -t all -j "$1" -O "$2:"; } # JOB NAME
has_field() { [[ $(field "$1" "$2") == "$3" ]]; }
has_printed() { as_ada grep -qs "^$2 " "$1.out"; } # NAME STEP
must_equal_twin() # JOB NAME STEPS SUFFIX...
{
	local twin suffix
	eventually 200 "$2 is complete" has_field "$1" State COMPLETED
	twin=$(on node1 env -C /tmp python3 /cluster/ada/sim twin "$3")
	diff <(as_ada cat "$2.out") - <<<$'begin\n'"$twin"$'\nend 0'
	for suffix in "${@:4}"; do diff <(as_ada cat "$2.$suffix") - <<<"$twin"; done
	must_be "the starts of $2" "$(as_ada cat "$2.starts")" start
}

lab up 3
slurm_start
on node1 cp "$CFS_SRCDIR/tests/lib/long_computation.py" /cluster/ada/sim
as_ada touch {preempted,cancelled,task1,task2,left,right}.hold
on node1 install -d -o ada /cluster/careless
long=$(submit long "python3 sim long 1050 closes" --time 1 --nodelist node1)
changing=$(submit changing 'sleep 1000.$SLURM_RESTART_COUNT' --time 1 --nodelist node1)
raised=$(submit raised "python3 sim raised 600" --time 1 --nodelist node1)
eventually 30 "a job runs" has_printed raised 5
slurm node1 scontrol update "JobId=$raised" TimeLimit=10

step "a preempted job is saved, although Slurm signals only its script"
preempted=$(submit preempted "--every 1h python3 sim preempted 300 closes" --nodelist node2)
array=$(submit task%a '--every 1h python3 sim task$SLURM_ARRAY_TASK_ID 100 closes' --array 1-2 --nodelist node2)
cancelled=$(submit cancelled "--every 1h python3 sim cancelled 100" --nodelist node2)
both=$(submit both "--every 1h python3 sim left 100 >left.out &
until [ -s left.out ]; do sleep 0.1; done
cfs run --resume python3 sim brief 10 >brief.out
cfs run --resume --every 1h python3 sim right 100 >right.out; wait" --nodelist node2)
careless=$(as_ada sbatch --parsable --requeue --nodelist node2 --chdir /cluster/careless --output said --wrap \
	'touch c.hold; [ -z "$SLURM_RESTART_COUNT" ] || rm c.hold; echo header >c.closed
	cfs run --resume --every 1h python3 ../ada/sim c 100 closes | tee -a c.out')
as_ada touch rank1.hold
ranks=$(as_ada sbatch --parsable --requeue --nodelist node2 --ntasks 2 --output ranks.out --wrap \
	"srun cfs run --resume --every 1h sh -c 'until [ \$SLURM_PROCID = 1 -o -s rank1.out ]; do sleep 0.1; done
	exec python3 sim rank\$SLURM_PROCID 20 >rank\$SLURM_PROCID.out'")
eventually 60 "one of two tasks has finished" as_ada sh -c "test -e .cfs-resume-$ranks-*/finished"
eventually 60 "one of three commands has finished" as_ada sh -c "test -e .cfs-resume-$both-*/finished"
for name in preempted cancelled task1 task2 left right rank1 ../careless/c; do eventually 30 "$name runs" has_printed $name 5; done
as_ada srun --partition urgent --nodelist node2 --cpus-per-task 8 true
as_ada rm {preempted,task1,task2,left,right,rank1}.hold

step "a resumed job is in Slurm's cgroups, does not move, and ends with scancel"
eventually 90 "the job runs again" has_field "$cancelled" State RUNNING
eventually 30 "the job is restored" as_ada sh -c '! grep -q PREEMPTION cancelled.out && grep -q "^5 " cancelled.out'
pid=$(on node2 pgrep -f '^python3 sim cancelled')
must_be "its cgroups" "$(on node2 grep -cE ":(freezer|memory|.*cpuacct):.*/job_$cancelled/step_batch" "/proc/$pid/cgroup")" 3
must_fail pinned on node2 cfs migrate "$pid" node1
as_ada scancel "$cancelled"
eventually 30 "the job is cancelled" has_field "$cancelled" State CANCELLED
must_fail "" on node2 pgrep -f 'sim cancelled'

step "the memory limit holds, and a checkpoint does not count against it"
greedy=$(submit greedy "python3 -c 'b\"x\" * (400 << 20)'" --exclude node3)
large=$(submit large "--every 1s python3 -c 'import os, time
memory = b\"x\" * (130 << 20)
while not os.path.exists(\"large.saved\"): time.sleep(0.2)'" --exclude node3)
eventually 30 "the greedy job is killed" has_field "$greedy" State OUT_OF_MEMORY
eventually 60 "the large job is saved" as_ada sh -c "test -e .cfs-resume-$large-*/checkpoint && touch large.saved"
eventually 60 "the large job is complete" has_field "$large" State COMPLETED
must_be "its output" "$(as_ada cat large.out)" $'begin\nend 0'

step "a job whose node dies continues on another"
as_ada mkdir own
as_ada touch own/orphan.hold
slurm node1 scontrol update 'NodeName=node[1-2]' State=DRAIN Reason=test
orphan=$(submit orphan "--every 3s python3 ../sim orphan 200" --chdir /cluster/ada/own)
eventually 60 "it has a checkpoint" as_ada sh -c "test -s own/orphan.starts -a .cfs-resume-$orphan-*/checkpoint -nt own/orphan.starts"
slurm node1 scontrol update 'NodeName=node[1-2]' State=RESUME
sleep 1
lab cut node3
lab crash node3
as_ada rm own/orphan.hold

step "under srun, a job warns exactly if its output is there twice"
requeue_once() # NAME BEFORE-CFS-RUN BEHIND-THE-COMMAND LINES WARNINGS
{
	local job dir=/cluster/$1
	on node1 install -d -o ada "$dir"
	job=$(as_ada sbatch --parsable --requeue --exclude node3 --chdir "$dir" --output "$1.%j.said" --wrap \
		"[ -z \"\$SLURM_RESTART_COUNT\" ] || touch go
		$2 cfs run --resume --every 1h sh -c 'echo 1 line; until [ -e go ]; do sleep 0.5; done' $3")
	eventually 60 "$1 runs" as_ada sh -c "grep -qs '^1 line' $dir/$1.*"
	as_ada scontrol requeue "$job"
	eventually 200 "$1 is complete" has_field "$job" State COMPLETED
	must_be "the lines and warnings of $1" \
		"$(as_ada sh -c "cat $dir/$1.*" | awk '/^1 line/ { l++ } /earlier runs again/ { w++ } END { print l + 0, w + 0 }')" "$4 $5"
}
scenes=()
requeue_once plain srun "sh --optimizer adam" 1 0 & scenes+=($!)
requeue_once replaced srun ">replaced.out" 1 0 & scenes+=($!)
requeue_once piped srun "| tee -a piped.out >/dev/null" 2 1 & scenes+=($!)
requeue_once appended "exec >>appended.out; srun" "" 2 1 & scenes+=($!)
requeue_once option "srun --output option.out --open-mode append" "" 2 1 & scenes+=($!)
for scene in "${scenes[@]}"; do wait "$scene"; done

step "all results equal those of undisturbed runs"
must_equal_twin "$preempted" preempted 300 open closed
for task in 1 2; do must_equal_twin "${array}_$task" task$task 100 open closed; done
for job in "$preempted" "$array"_{1,2}; do must_be "the restarts of $job" "$(field "$job" RestartCnt)" 1; done
eventually 200 "the job with two commands is complete" has_field "$both" State COMPLETED
must_be "its output" "$(as_ada cat both.out {left,right,brief}.starts | xargs)" "begin end 0 start start start"
as_ada cmp brief.out brief.open
for name in left right; do as_ada cmp $name.out task1.open; done
eventually 200 "the job with two tasks is complete" has_field "$ranks" State COMPLETED
must_be "its output" "$(as_ada cat ranks.out rank{0,1}.starts | xargs)" "start start"
as_ada cmp rank{0,1}.out
eventually 200 "the job that spoils its files is complete" has_field "$careless" State COMPLETED
said=$(as_ada cat /cluster/careless/said)
[[ $said == *"undone later changes to /cluster/careless/c.closed"*"a pipe gets the output of earlier runs again"* ]] || fail "it said: $said"
diff <(as_ada cat /cluster/careless/c.closed) <(echo header; as_ada cat task1.open)
must_be "the kept copy" "$(as_ada sh -c "cat .cfs-resume-$careless-*.newer-*/cluster/careless/c.closed; rm -r .cfs-resume-$careless-*.newer-*")" header
must_equal_twin "$raised" raised 600
must_be "the restarts after the limit was raised" "$(field "$raised" RestartCnt)" 0
eventually 200 "the job whose command changes has ended" has_field "$changing" State TIMEOUT
must_fail "" as_ada grep '^end' changing.out
as_ada sh -c "grep 'is not requeued' changing.out && rm -r .cfs-resume-$changing-*"
must_equal_twin "$orphan" own/orphan 200 open
must_equal_twin "$long" long 1050 open closed
(($(field "$long" RestartCnt) >= 2)) || fail "the long job did not need three runs"
must_be "what is left" "$(as_ada find . -name '.cfs-resume-*')" ""
