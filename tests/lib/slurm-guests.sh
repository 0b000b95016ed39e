# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash disable=SC2016
#
# Debian 13's Slurm on two guests with two cores each, with the controller on node1, and the user ada.
# Jobs share cores, and those of the partition "urgent" preempt others. Each job has its own /tmp.
SLURM=/opt/cfs-test-slurm

as_ada() { in_guest node1 setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/ada "$@"; }
write_in_guest() { in_guest "$1" sh -c 'printf "%s\n" "$2" >"$1"' sh "$2" "$(cat)"; } # NODE FILE

# The guests have no systemd, which would make system.slice. The assembler code of libgcrypt, which
# munged uses, has an instruction that their processor refuses.
slurm_prepare_node() # NODE
{
	in_guest "$1" sh -ec "mkdir -p /etc/slurm /etc/munge /etc/gcrypt /run/munge /var/spool/slurmd /sys/fs/cgroup/system.slice
		echo all >/etc/gcrypt/hwf.deny
		echo ada:x:1234:1234::/cluster/ada:/bin/sh >>/etc/passwd
		echo ada:x:1234: >>/etc/group
		printf '10.98.0.%s node%s\n' 1 1 2 2 >>/etc/hosts
		ln -sf $SLURM/programs/* /usr/local/bin/
		printf '%s\n' CgroupPlugin=cgroup/v2 IgnoreSystemd=yes EnableControllers=yes \
			ConstrainCores=yes ConstrainRAMSpace=yes ConstrainSwapSpace=yes >/etc/slurm/cgroup.conf
		printf '%s\n' AutoBasePath=true BasePath=/run/slurm-containers >/etc/slurm/job_container.conf
		umask 077; echo a key that only these guests have, $CFS_LAB >/etc/munge/munge.key"
}

slurm_configure() # NODE
{
	write_in_guest "$1" /etc/slurm/slurm.conf <<-END
	ClusterName=guests
	SlurmctldHost=node1(10.98.0.1)
	PluginDir=$SLURM/usr/lib/x86_64-linux-gnu/slurm-wlm
	StateSaveLocation=/run/slurmctld
	SlurmdSpoolDir=/var/spool/slurmd
	SlurmctldLogFile=/run/slurmctld.log
	SlurmdLogFile=/run/slurmd.log
	MailProg=/bin/true
	AuthInfo=cred_expire=10
	MessageTimeout=60
	BatchStartTimeout=120
	SchedulerType=sched/builtin
	SchedulerParameters=sched_interval=1,batch_sched_delay=0
	ProctrackType=proctrack/cgroup
	TaskPlugin=task/cgroup
	JobAcctGatherType=jobacct_gather/cgroup
	JobContainerType=job_container/tmpfs
	PrologFlags=Contain
	PropagateResourceLimits=NONE
	SelectType=select/cons_tres
	SelectTypeParameters=CR_Core_Memory
	DefMemPerCPU=100
	PreemptType=preempt/partition_prio
	PreemptMode=REQUEUE
	KillWait=120
	MinJobAge=3600
	NodeName=node[1-2] NodeAddr=10.98.0.[1-2] Sockets=1 CoresPerSocket=2 RealMemory=900
	PartitionName=normal Nodes=ALL Default=YES PriorityTier=1 OverSubscribe=FORCE:4
	PartitionName=urgent Nodes=ALL PriorityTier=2
	END
}

slurm_is_idle() { [[ $(in_guest node1 sinfo -h -p normal -t idle -o %D) == 2 ]]; }

slurm_start()
{
	local node
	for node in node1 node2; do
		slurm_prepare_node $node
		slurm_configure $node
		in_guest $node munged --force --log-file /run/munged.log --seed-file /run/munge/seed
		[[ $node != node1 ]] || in_guest node1 slurmctld
		in_guest $node sh -ec 'cd /sys/fs/cgroup/system.slice
			mkdir -p slurmd.service; echo $$ >slurmd.service/cgroup.procs
			slurmd -d /usr/local/bin/slurmstepd'
	done
	in_guest node1 install -d -o ada -g ada /cluster/ada
	eventually 30 "Slurm has two nodes" slurm_is_idle
}
