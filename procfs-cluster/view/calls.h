/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * System calls about processes of other nodes, for programs that see them in /proc and do not know that they are elsewhere: kill(1),
 * pkill, killall, renice, taskset, htop. Those calls that name a cluster pid, which is larger than any pid of this node, are answered by a
 * process beside them (seccomp_unotify(2)); all others go to the kernel as ever, and cost nothing.
 *
 * It does what the caller might do himself: it writes to the process's files, as his user. It stays outside the view's
 * namespaces, and is also the view's voucher (procfs-cluster/voucher.h).
 */
#ifndef CFS_PROCFS_CALLS_H
#define CFS_PROCFS_CALLS_H

/* Its descriptors close at execve(2). */
struct calls {
	int node_proc, sock;
	unsigned pid_bits;
};

/* Starts that process, before this one enters the view. CLUSTER_PROC is the path of the cluster's /proc. 0 or -errno. */
int calls_prepare(struct calls *c, const char *cluster_proc);
/* In the view: from here on for this process and all that it starts. 0; -errno: the kernel cannot do it, and all is as before. */
int calls_reach_the_cluster(const struct calls *c);

#endif
