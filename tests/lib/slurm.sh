# SPDX-License-Identifier: GPL-2.0-or-later
# shellcheck shell=bash
#
# Debian's Slurm on three lab nodes, with the controller on node1, and the user ada. Jobs of the
# partition "urgent" preempt others. Each node's Slurm has its cgroups below those of the caller.
SLURM=/var/lib/cfs-deps/slurm
SLURM_CONTROLLERS=(freezer memory cpuacct cpuset)
SLURM_SCRATCH=(/tmp /var/tmp /scratch /dev/shm)

requires_slurm()
{
	[[ -x $SLURM/usr/sbin/slurmd-wlm ]] || skip "needs Slurm, which install-deps unpacks"
	[[ -e /sys/fs/cgroup/freezer/tasks ]] || skip "needs cgroup v1: Slurm uses v2 only with systemd, which lab nodes lack"
}

slurm() { on "$1" env "PATH=$SLURM/usr/bin:$SLURM/usr/sbin:$PATH" "${@:2}"; } # NODE COMMAND...
as_ada() { slurm node1 setpriv --reuid 1234 --regid 1234 --clear-groups env -C /cluster/ada "$@"; }

slurm_cgroup() { echo "/sys/fs/cgroup/$1$(sed -n "s/^[0-9]*:\(.*,\)\?$1://p" /proc/self/cgroup)/$CFS_LAB"; } # CONTROLLER

slurm_give_cgroups() # NODE
{
	local controller dir file
	for controller in "${SLURM_CONTROLLERS[@]}"; do
		dir=$(slurm_cgroup "$controller")-$1
		mkdir -p "$dir"
		[[ $controller != cpuset ]] || for file in cpuset.{cpus,mems}; do cat "$dir/../$file" >"$dir/$file"; done
		on "$1" mount --mkdir --bind "$dir" "/run/slurm/cgroup/$controller"
	done
}

# Lab nodes share /var/tmp and have no /scratch. This gives each its own, on a disk. The last lab
# removes the mount points that are listed in "made".
slurm_give_scratch()
{
	local root=${CFS_LAB_ROOT:-/var/tmp/cfs-lab} node
	[[ -d /scratch ]] || { echo /scratch >>"$root/made"; mkdir -p /scratch; }
	for node in node1 node2 node3; do
		on $node bash -ec 'for dir in /scratch /var/tmp; do
			install -d -m 1777 "$0$dir"
			for kept; do [[ $kept != $dir/* ]] || mount --mkdir --bind "$kept" "$0$kept"; done
			mount --rbind "$0$dir" $dir
		done' "$root/$CFS_LAB/$node/own" "$root" "$CFS_SRCDIR" "$CFS_BUILDDIR"
		on $node mkdir "${SLURM_SCRATCH[@]/%//only-here}" || fail "$node shares a scratch directory"
	done
}

# The daemons need their plain names.
slurm_configure() # NODE CPUS
{
	local libraries=("$SLURM"/usr/lib/*/slurm-wlm)
	on "$1" sh -ec "mkdir -p /etc/slurm /etc/munge /run/munge /run/slurm
		echo ada:x:1234:1234::/cluster/ada:/bin/sh >>/etc/passwd
		echo ada:x:1234: >>/etc/group
		printf '%s\n' ${libraries[0]} ${libraries[0]%/*} >/etc/ld.so.conf.d/slurm.conf
		for i in 1 2 3; do echo 10.99.0.\$i node\$i; done >>/etc/hosts
		for name in slurmctld slurmd slurmstepd; do ln -s $SLURM/usr/sbin/\$name-wlm /run/slurm/\$name; done
		ldconfig -X
		umask 077; echo a key that only this lab has, $CFS_LAB >/etc/munge/munge.key"
	on "$1" tee /etc/slurm/cgroup.conf >/dev/null <<-END
	CgroupPlugin=cgroup/v1
	CgroupMountpoint=/run/slurm/cgroup
	ConstrainRAMSpace=yes
	END
	on "$1" tee /etc/slurm/slurm.conf >/dev/null <<-END
	ClusterName=lab
	SlurmctldHost=node1(10.99.0.1)
	PluginDir=${libraries[0]}
	StateSaveLocation=/run/slurm/state
	SlurmdSpoolDir=/run/slurm/spool
	SlurmctldLogFile=/var/log/slurmctld.log
	SlurmdLogFile=/var/log/slurmd.log
	SlurmdParameters=config_overrides
	MailProg=/bin/true
	AuthInfo=cred_expire=10
	SchedulerParameters=sched_interval=1,bf_interval=1,batch_sched_delay=0
	ProctrackType=proctrack/cgroup
	TaskPlugin=task/cgroup
	JobAcctGatherType=jobacct_gather/cgroup
	PropagateResourceLimits=NONE
	SelectType=select/cons_tres
	SelectTypeParameters=CR_CPU_Memory
	DefMemPerCPU=200
	PreemptType=preempt/partition_prio
	PreemptMode=REQUEUE
	SlurmdTimeout=30
	KillWait=120
	MinJobAge=3600
	NodeName=node[1-3] NodeAddr=10.99.0.[1-3] CPUs=$2 RealMemory=$(($2 * 500))
	PartitionName=normal Nodes=ALL Default=YES PriorityTier=1
	PartitionName=urgent Nodes=ALL PriorityTier=2
	END
}

slurm_is_idle() { [[ $(slurm node1 sinfo -h -p normal -t idle -o %D) == 3 ]]; }

slurm_start() # [CPUS-PER-NODE]
{
	local node
	for node in node1 node2 node3; do
		slurm_configure $node "${1:-8}"
		slurm_give_cgroups $node
		slurm $node munged --force --log-file /var/log/munged.log --seed-file /run/munge/seed
		[[ $node != node1 ]] || slurm node1 /run/slurm/slurmctld
		slurm $node /run/slurm/slurmd -d /run/slurm/slurmstepd
	done
	on node1 install -d -o 1234 -g 1234 /cluster/ada
	eventually 30 "Slurm has three nodes" slurm_is_idle
}

# After the lab is down.
slurm_remove_cgroups()
{
	local controller
	for controller in "${SLURM_CONTROLLERS[@]}"; do
		find "$(slurm_cgroup "$controller")"-node? -depth -type d -delete 2>/dev/null || true
	done
}
