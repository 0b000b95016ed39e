/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sets of processors, and how the bound threads of a tree fit onto another node. */
#ifndef CFS_MIGRATE_AFFINITY_H
#define CFS_MIGRATE_AFFINITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#define CPUS_MAX 8192u /* the kernel's largest NR_CPUS */

/* As the kernel's mask on a little-endian machine. */
struct cpus {
	uint8_t bits[CPUS_MAX / 8];
};

void cpus_add(struct cpus *set, unsigned cpu);
bool cpus_has(const struct cpus *set, unsigned cpu);
bool cpus_equal(const struct cpus *a, const struct cpus *b);
bool cpus_contain(const struct cpus *set, const struct cpus *part);
/* Both return 0 or -errno. */
int cpus_of_thread(pid_t tid, struct cpus *ret_set);
int cpus_bind_thread(pid_t tid, const struct cpus *set);

struct affinity {
	pid_t tid; /* in the thread's own pid namespace */
	struct cpus wanted; /* what the program or its user has set */
	struct cpus given; /* what stands for that on this node */
};

/* Init to zero, release with free(v). */
struct affinities {
	struct affinity *v;
	size_t nr;
};

/* 0 or -ENOMEM. */
int affinities_add(struct affinities *a, const struct affinity *thread);
const struct affinity *affinities_find(const struct affinities *a, pid_t tid);
/*
 * Sets `given` for a node with the processors AVAILABLE. A processor that exists there keeps its
 * number. Each other one is replaced by the least used one, the same for all threads, so that
 * threads that were apart stay apart. Each thread gets as many as it had, if there are so many.
 * Pure.
 */
void affinities_fit(struct affinities *a, const struct cpus *available);

/* One line for each thread: "TID WANTED GIVEN", the sets as hexadecimal bytes from processor 0 on.
 */
void affinities_write(const struct affinities *a, FILE *out);
/* 0, -EBADMSG or -ENOMEM. */
int affinities_read(FILE *in, struct affinities *a);

#endif
