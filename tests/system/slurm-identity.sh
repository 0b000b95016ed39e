#!/bin/bash
# SPDX-License-Identifier: GPL-2.0-or-later
#
# Under Slurm with a private /tmp for each job, a job continues only its own checkpoint, and only on
# its own files.
# shellcheck disable=SC2016 # for the nodes' shells
. "$(dirname "$0")/../lib/functions.sh"
. "$CFS_SRCDIR/tests/lib/slurm.sh"
requires_lab
requires_slurm
exec </dev/null
clean_up()
{
	local status=$?
	((status == 0)) || on node1 sh -c 'tail /cluster/ada/*/said; tail /var/log/slurm*.log' || true
	(set +e; (exit $status); lab_cleanup) || status=$?
	slurm_remove_cgroups
	exit "$status"
}
trap clean_up EXIT

WHOLE='#!/usr/bin/env -S cfs run --resume bash'
PAUSE='mkdir waits; until [ -e go ]; do sleep 0.5; done'
declare -A jobs
field() { as_ada squeue -h -t all -j "${jobs[$1]}" -O "$2:"; } # NAME FIELD
is_in_state() { [[ $(field "$1" State) =~ $2 ]]; }
submit() # NAME FIRST-LINE SCRIPT [VARIABLE=VALUE...]
{
	as_ada mkdir -p "$1"
	jobs[$1]=$(as_ada env -C "$1" "${@:4}" sbatch --parsable --requeue --output said <<<"$2"$'\n'"$3")
}
hold() # NAME
{
	# This version of Slurm removes /tmp before the last save, so the job needs an earlier one.
	eventually 150 "$1 has a checkpoint" as_ada sh -c \
		"test -e $1/waits && find $1/saved/checkpoint .cfs-resume-${jobs[$1]}-*/checkpoint -prune -newer $1/waits 2>/dev/null | grep -q ."
	as_ada scontrol requeuehold "${jobs[$1]}"
	eventually 150 "$1 is saved" is_in_state "$1" PENDING
	as_ada mkdir "$1/go"
}
# This version of Slurm sometimes starts a requeued job before it has made the job's private /tmp.
has_ended() # NAME
{
	is_in_state "$1" 'COMPLETED|FAILED|CANCELLED' || return
	as_ada grep -q 'container_g_join failed' "$1/said" || return 0
	as_ada scontrol requeue "${jobs[$1]}"
	return 1
}
must_end() # NAME STATE OUTPUT-PATTERN
{
	local said
	eventually 150 "$1 has ended" has_ended "$1"
	must_be "the state of $1" "$(field "$1" State)" "$2"
	said=$(as_ada cat "$1/said")
	# shellcheck disable=SC2053 # a pattern
	[[ ${said//$'\n'/ } == $3 ]] || fail "$1 said: $said"
}

eval "plain_$(declare -f slurm_configure)"
slurm_configure()
{
	plain_slurm_configure "$@"
	on "$1" sh -c 'printf "%s\n" AutoBasePath=true BasePath=/run/slurm/containers >/etc/slurm/job_container.conf
		printf "%s\n" JobContainerType=job_container/tmpfs PrologFlags=Contain >>/etc/slurm/slurm.conf'
}
lab up 3
# Slurm binds a job's mount namespace to a file, for which its id must exceed that of the node's.
# Linux 6.18 gives each processor its own batch of 4,096 ids, so use up the batches of before.
python3 -c 'import ctypes, os
CLONE_NEWUTS = 0x04000000
for cpu in os.sched_getaffinity(0):
    os.sched_setaffinity(0, {cpu})
    for _ in range(4096):
        ctypes.CDLL(None).unshare(CLONE_NEWUTS)'
slurm_start
as_ada sh -c 'echo old >input'

submit private "$WHOLE" "mkdir /tmp/d; echo 1 >/tmp/d/f; echo 2 >/dev/shm/f; ln -s d /tmp/link; exec 3>>/tmp/d/f
	srun sh -c '$PAUSE'; echo 3 >&3; cfs run --resume cat /tmp/link/f /dev/shm/f; srun --label echo 4"
submit staged '#!/bin/bash' "echo 0 | tee state /tmp/state /tmp/input >/tmp/todo
	cfs run --resume sh -c 'cat /tmp/input; rm /tmp/todo; echo 1 | tee state >/tmp/state; $PAUSE; cat state /tmp/*'"
submit heir '#!/bin/bash' "cfs run --resume sh -c 'echo start >>starts; $PAUSE; cat starts'" \
	SLURM_ARRAY_JOB_ID="${jobs[private]}" SLURM_ARRAY_TASK_ID=7 SLURM_RESTART_COUNT=5 SLURM_STEP_NUM_TASKS=2
submit steps "$WHOLE" "srun -o out.%s printenv SLURM_STEP_ID; sbcast ../input /tmp/sent; srun --label mkdir /tmp/ada /tmp/d
	srun --label cp ../input /tmp/d/a; echo own >/tmp/d/b; srun --label -o real.%s echo a
	$PAUSE; srun -o out.%s printenv SLURM_STEP_ID; srun -l true; srun -l true; srun -l --output=real.%s echo b
	echo real.*; cat out.* /tmp/sent /tmp/d/*; rmdir /tmp/ada"
submit consumer '#!/bin/bash' "echo text | gzip >d.gz; rm -rf done; mkdir -p queue done; touch queue/{a,b}; ln -sfn none last
	cfs run --resume sh -c 'gunzip d.gz; mv queue/a done; ln -sfn a last; $PAUSE; cat d; ls queue done; readlink last'; echo d*z"
submit temporary '#!/bin/bash' "export HERE=\$(mktemp -d -p \$PWD) LOCAL=\$(mktemp -d); echo staged >\$LOCAL/b; touch \$HERE/0
	cfs run --resume sh -c 'mv \$HERE/0 \$HERE/1; echo one | tee \$HERE/1 >\$LOCAL/a; $PAUSE; cp \$LOCAL/b \$HERE/2'
	cat \$LOCAL/a; ls \$HERE; cat \$HERE/*"
reader="sh -c 'read word <../input; $PAUSE; echo \$word'; echo end"
submit again '#!/bin/bash' "cfs run --resume=saved $reader"
submit reused '#!/bin/bash' "cfs run --resume $reader"
submit cancelled "$WHOLE" "trap 'echo cleaned' EXIT; $PAUSE"
for name in private staged heir steps consumer temporary again reused; do hold $name; done

step "cfs saved tells waiting jobs from abandoned ones"
as_ada scancel "${jobs[again]}" "${jobs[reused]}"
must_be "the states" "$(as_ada cfs saved private again reused | awk 'NR > 1 { print $2 }' | xargs)" "waiting stopped abandoned"
must_fail "Slurm still has job" as_ada sh -c "cfs saved --remove .cfs-resume-${jobs[private]}-*"
as_ada cfs saved --remove private
for name in private staged heir steps consumer temporary; do as_ada scontrol release "${jobs[$name]}"; done

step "scancel runs the traps of a whole script"
eventually 90 "the job waits" as_ada test -e cancelled/waits
as_ada scancel "${jobs[cancelled]}"
must_end cancelled CANCELLED '*cleaned'

step "a new job does not continue a checkpoint whose input has changed"
as_ada sh -c 'echo new >input'
submit again '#!/bin/bash' "cfs run --resume=saved $reader"
must_end again FAILED '*/cluster/ada/input has changed*remove that directory'

step "a new job with an older job's id starts anew"
old=${jobs[reused]} new=$((jobs[again] + 1))
as_ada bash -ec "rmdir reused/waits; dir=\$(echo .cfs-resume-$old-*)
	sed -i 's/^$old /$new /' \$dir/cfs-job; sed -i 's/-resume-$old-/-resume-$new-/' \$dir/command; mv \$dir \${dir/-$old-/-$new-}"
submit reused '#!/bin/bash' "cfs run --resume $reader"
must_end reused COMPLETED 'new end'
must_be "the removed checkpoints" "$(as_ada cfs saved --remove reused | grep -c 'removed.*cfs-resume-old-')" 1

step "the private /tmp goes along, reset files are put back, and inherited variables do not count"
must_end private COMPLETED '1 3 2 0: 4'
must_end staged COMPLETED '*undone later changes*0 1 0 1'
must_end steps COMPLETED 'real.3 real.7 0 4 old old own'
must_end consumer COMPLETED '*undone later changes* text done: a  queue: b a d[*]z'
must_end temporary COMPLETED '*one 1 2 one staged'
must_end heir COMPLETED start
for node in node1 node2 node3; do on $node test ! -e /tmp/d; done

step "a mount namespace that is not Slurm's is still a sandbox"
must_fail "does not work in a sandbox" on node1 unshare --mount setpriv --reuid 1234 cfs run --resume=/cluster/ada/boxed true
