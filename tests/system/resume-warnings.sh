#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# The warnings of cfs run --resume about lost work, each with its harm.
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/resume.sh"
requires_lab
exec </dev/null
trap lab_cleanup EXIT

lab up 1
on node1 install -d -o 1234 /cluster/w

step "a job that ends without a checkpoint does its work again"
counts() { echo "sh -c '${2:-:}; echo start >>$1.starts; until [ -e $1.go ]; do sleep 0.2; done'"; } # NAME [FIRST]
must_start_twice() { must_be "the starts" "$(user node1 "touch $1.go; $2; xargs <$1.starts")" "start start"; } # NAME COMMAND
job="--resume=saved $(counts unsaved 'exec 3>/proc/self/comm')"
said=$(interrupt node1 "$job 2>&1" 'test -s unsaved.starts' TERM)
[[ $said == *"the job has no checkpoint"*": check the files"* ]] || fail "it said: $said"
must_start_twice unsaved "cfs run $job"

# These stand for Slurm's commands. squeue knows only job 1.
user node1 'mkdir bin; cd bin
	printf "#!/bin/sh\n%s\n" "[ \$5 = 1 ] && echo \"RUNNING|UNLIMITED|1|1|\${RESTARTS:-0}|N/A|None|0:01|1|1|1700000000|\"" >squeue
	printf "#!/bin/sh\n%s\n" "echo \$* >>/cluster/w/requests" >scontrol; chmod +x *'
in_slurm() { settings="export PATH=/cluster/w/bin:\$PATH SLURM_JOB_ID=$1; " "${@:2}"; } # ID COMMAND...

step "a requeued job whose command has changed does its work again"
must_be "the status" "$(in_slurm 1 interrupt node1 "--resume $(counts changed)" 'test -s changed.starts' TERM)" 143
in_slurm 1 must_start_twice changed "RESTARTS=1 cfs run --resume $(counts changed true) 2>why"
user node1 "grep 'has a checkpoint of another' why && rm why"

step "a job that squeue does not tell about is not requeued"
must_be "the status" "$(in_slurm 2 interrupt node1 "--resume sleep 1000 2>why" 'grep -qs "squeue does not tell" why' TERM)" 143
must_be "the requests to Slurm" "$(user node1 'grep requeue requests')" "requeue 1"

step "a job that cannot trace its batch script is not saved when Slurm ends that script"
job="cfs run --resume=saved $(counts untraced)"
# The script is root's. Slurm kills all that is left when it has ended.
on node1 env -C /cluster/w SLURM_JOB_ID=1 bash -c "PATH=/cluster/w/bin:\$PATH
	SLURM_TASK_PID=\$\$ setpriv --reuid 1234 --regid 1234 --clear-groups $job 2>why &
	echo \$! >run.pid; until [ -s untraced.starts ]; do sleep 0.1; done; kill \$\$" && fail "the script has survived"
user node1 'kill -KILL $(<run.pid); grep "cannot trace the batch script" why'
eventually 10 "no process is left" is_gone node1
must_start_twice untraced "$job"
