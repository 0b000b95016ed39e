#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# A whole batch script gets the steps, signals and output file that it would have in an undisturbed run.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/slurm.sh"
requires_lab
requires_slurm
exec </dev/null
clean_up()
{
	local status=$?
	((status == 0)) || on node1 sh -c 'tail /cluster/ada/*/said /cluster/ada/*/result /var/log/slurm*.log' || true
	(set +e; (exit $status); lab_cleanup) || status=$?
	slurm_remove_cgroups
	exit "$status"
}
trap clean_up EXIT

PAUSE='touch waits; until [ -e go ]; do sleep 0.5; done'
declare -A jobs
is_in_state() { [[ $(as_ada squeue -h -t all -j "${jobs[$1]}" -O State:) =~ ^($2) ]]; } # NAME STATES
has() { as_ada sh -c "test -e $1"; } # PATTERN
submit() # NAME TIME-BETWEEN-SAVES SCRIPT SBATCH-OPTION...
{
	as_ada mkdir "$1"
	jobs[$1]=$(as_ada env -C "$1" sbatch --parsable --requeue --output said "${@:4}" \
		<<<"#!/usr/bin/env -S cfs run --resume --every $2 bash"$'\n'"$3")
}
must_give() # NAME RESULT
{
	eventually 150 "$1 has ended" is_in_state "$1" 'COMPLETED|FAILED|CANCELLED'
	must_be "the result of $1" "$(as_ada cat "$1/result" | xargs)" "$2"
	is_in_state "$1" COMPLETED || fail "$1 has failed"
}
restart() # NAME
{
	eventually 150 "$1 waits for its next run" is_in_state "$1" PENDING
	as_ada touch "$1/go"
	as_ada scontrol release "${jobs[$1]}"
}

eval "plain_$(declare -f slurm_configure)"
slurm_configure()
{
	plain_slurm_configure "$@"
	on "$1" sh -c 'echo JobFileAppend=1 >>/etc/slurm/slurm.conf'
}
lab up 3
slurm_start
slurm node1 scontrol update PartitionName=normal GraceTime=5

# Its tasks end with 0 when they are told to.
TWO_TASKS="echo start >>result; until [ -e \$CFS_RESUME_DIR/checkpoint ]; do sleep 0.5; done
	srun -n 2 sh -c 'trap \"exit 0\" TERM; $PAUSE; echo whole >part.\$SLURM_PROCID'"
submit requeued 3s "$TWO_TASKS; sleep 5; cat part.* >>result" --ntasks 2 --nodelist node1
submit direct 3s "${TWO_TASKS/srun/$SLURM/usr/bin/srun}; cat part.* >>result" --ntasks 2 --nodelist node1
submit direct-later 1h "$SLURM/usr/bin/srun true; $PAUSE; $SLURM/usr/bin/srun touch result" --nodelist node1
submit direct-beside 3s "srun -n 2 sh -c '$PAUSE' & until [ -e waits ]; do sleep 0.5; done
	$SLURM/usr/bin/srun --overlap true; sleep 2; touch go; wait; echo end >result" --ntasks 2 --nodelist node1
submit preempted 3s "$TWO_TASKS; cat part.* >>result" --ntasks 2 --nodelist node2
submit stepless 1h "echo start >>result; $PAUSE; echo end >>result" --nodelist node2
submit warned 1h "#SBATCH --time=60 --signal=B:USR1@3600
	trap 'echo warned >>result' USR1; $PAUSE; echo end >>result" --nodelist node1
submit signalled 1h "echo start >>result; trap 'scontrol requeuehold \$SLURM_JOB_ID' USR1
	($PAUSE; echo whole >part) & wait; sleep 5; cat part >>result" --nodelist node1
submit tasks 1h 'srun -c 2 printenv SLURM_PROCID | sort >result
	for i in a b; do srun -n 1 -o logs/all echo $i; done; cat logs/all >>result
	srun -n 2 sh -c "exit 3"; echo $? >>result
	srun -n 2 sh -c "touch began; sleep 600" & until [ -e began ]; do sleep 0.5; done; kill $!; wait' --exclusive --nodelist node3
submit reader 1h 'for i in $(seq 20); do echo line; grep -c ^line said >>result; done' --nodelist node1

step "a script finds all its output in Slurm's file"
must_give reader "$(seq -s ' ' 20)"

step "srun starts as many tasks as Slurm would, and writes its output as the site says"
must_give tasks "0 1 2 3 a b 3"
submit parts 1h "#SBATCH --ntasks=1 --nodelist=node3
#SBATCH hetjob
#SBATCH --ntasks=1 --nodelist=node1
	srun echo a : echo b | sort >result; $PAUSE"

step "a step that Slurm has killed runs again"
for name in requeued direct direct-later preempted stepless signalled; do eventually 90 "$name waits" has $name/waits; done
as_ada scontrol requeuehold "${jobs[requeued]},${jobs[direct]},${jobs[direct-later]}"
as_ada scancel --batch --signal USR1 "${jobs[signalled]}"
as_ada srun --quiet --partition urgent --nodelist node2 --cpus-per-task 8 touch {preempted,stepless}/go
for name in requeued direct direct-later signalled; do restart $name; done
for name in requeued preempted; do must_give $name "start whole whole"; done
must_give stepless "start end"
for name in preempted stepless; do ! has ".cfs-resume-${jobs[$name]}-*" || fail "the directory of $name stays"; done
TASK="srun -w \$SLURM_JOB_NODELIST sh -c 'trap \"echo got >>result\" USR1; $PAUSE; echo \$SLURM_STEP_NODELIST >>result' 2>/dev/null"
submit task-signalled 1h "$TASK" --nodelist node2
submit task-warned 1h "#SBATCH --time=60 --signal=USR1@3570
	$TASK" --nodelist node2
submit tidy 1h "echo start >>../tidy.starts; find /cluster/ada -maxdepth 1 -name '.cfs*' >../tidy.seen; cd ..; mv tidy tidy.old; rm -r tidy.old
	mkdir tidy; cd tidy; $PAUSE; cat ../tidy.starts ../tidy.seen >result" --nodelist node2 --output ../tidy.said
submit robbed 1h "echo start >>result; $PAUSE; rm waits go; $PAUSE" --nodelist node2 --open-mode truncate

step "a script that calls Slurm's srun by its path is stopped if it may lack a step's result"
for name in direct direct-later; do
	eventually 150 "$name has failed" is_in_state $name FAILED
	as_ada grep -q "stopped, because it has called Slurm's srun directly" $name/said || fail "$name does not say why"
done
must_give direct-beside end
for name in direct-later direct-beside; do
	must_be "the warnings of $name" "$(as_ada grep -c 'warning: .*srun directly' $name/said)" 1
done
must_be "other warnings" "$(as_ada sh -c 'cat requeued/said preempted/said tasks/said' | grep -c 'srun directly' || :)" 0

step "a script neither sees nor harms its checkpoint, and one that has lost it says so in its last output"
for name in tidy robbed; do eventually 90 "$name waits" has $name/waits; done
as_ada scontrol requeuehold "${jobs[tidy]},${jobs[robbed]}"
restart tidy
eventually 150 "robbed waits for its next run" is_in_state robbed PENDING
as_ada sh -c "rm -r .cfs-resume-${jobs[robbed]}-*"
restart robbed
eventually 90 "robbed has started over" as_ada test ! -e robbed/go
as_ada scontrol requeuehold "${jobs[robbed]}"
restart robbed
must_give tidy start
must_give robbed "start start"
as_ada grep -q "is gone, so the job starts from its beginning" robbed/said || fail "robbed says: $(as_ada cat robbed/said)"

step "a script that requeues itself after a signal starts over"
must_give signalled "start start whole"

step "a job that can be saved gets no warning of its time limit"
eventually 90 "the warning has caused a save" has ".cfs-resume-${jobs[warned]}-*/checkpoint"
as_ada touch warned/go
must_give warned end

eventually 90 "the tasks' warning has caused a save" has ".cfs-resume-${jobs[task-warned]}-*/checkpoint"
as_ada touch task-warned/go
must_give task-warned node2

step "a task that runs in place gets the signals for the job's steps"
has_signal_step() { [[ $(as_ada squeue -h -s -j "${jobs[task-signalled]}" -o %j) == *cfs-signals* ]]; }
eventually 30 "the job has its step" has_signal_step
as_ada scancel --signal USR1 "${jobs[task-signalled]}"
eventually 30 "the task has got the signal" has task-signalled/result
as_ada touch task-signalled/go
must_give task-signalled "got node2"

step "cfs saved keeps the checkpoints of a heterogeneous job, and of another Slurm cluster"
eventually 90 "the job waits" has parts/waits
as_ada scontrol requeuehold "${jobs[parts]}"
eventually 150 "it is saved" is_in_state parts PENDING
state_of_parts() { as_ada cfs saved parts | awk 'NR > 1 { print $2 }'; }
must_be "its state" "$(state_of_parts)" waiting
must_be "its result" "$(as_ada cat parts/result | xargs)" "a b"
as_ada scancel "${jobs[parts]}"
eventually 30 "it is cancelled" is_in_state parts CANCELLED
must_be "its state" "$(state_of_parts)" abandoned
as_ada sh -c "sed -i 's/ lab\$/ other/' .cfs-resume-${jobs[parts]}-*/cfs-job"
must_be "its state" "$(state_of_parts)" unknown
