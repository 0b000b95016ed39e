/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cluster/cpu: the processors of all nodes in the form of /sys/devices/system/cpu, where htop,
 * mpstat and the C library count them. globalview mounts it there. Pure.
 */
#ifndef CFS_PROCFS_CPU_TREE_H
#define CFS_PROCFS_CPU_TREE_H

#include "wire/text.h"

struct cpu_tree {
	unsigned nr_cpus; /* of the cluster; at least 1 */
	unsigned nr_possible; /* of the reader's kernel, which sizes its masks and arrays by this */
	/* Of the node that has the processor which cpu_tree_needs_cpuinfo() names: */
	unsigned first_cpu;
	struct text cpuinfo;
};

/* The processor whose topology PATH describes, or -1. */
int cpu_tree_needs_cpuinfo(const char *path);
/* Returns the enum path_kind of PATH, or -errno. Appends the contents to OUT, unless it is NULL. */
int cpu_tree_show(const struct cpu_tree *tree, const char *path, struct wire_writer *out);

#endif
