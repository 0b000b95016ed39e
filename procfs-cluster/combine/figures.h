/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The record that each node of a large cluster sends to the leader, and sums of records. Pure. */
#ifndef CFS_PROCFS_FIGURES_H
#define CFS_PROCFS_FIGURES_H

#include "common/text.h"
#include "wire/codec.h"

enum { FIGURES_EVERY_MS = 5000, FIGURES_VERSION_SIZE = 32, CPU_COLUMNS = 10, SOFTIRQ_COLUMNS = 11 };

/* The values are wire format. Loads and uptimes are in hundredths. */
enum figure {
	FIGURE_LEVEL, /* the highest that cfsd supports */
	FIGURE_SHARED, /* shared_states_digest() */
	FIGURE_BUSY_PERMILLE, /* since the previous record */
	FIGURE_BTIME,
	FIGURE_CPUS,
	FIGURE_TICKS,
	FIGURE_LOADS = FIGURE_TICKS + CPU_COLUMNS,
	FIGURE_MEMORY_KIB = FIGURE_LOADS + 3,
	FIGURE_AVAILABLE_KIB,
	FIGURES_PER_NODE, /* A summary has the figures above for each node. */
	FIGURE_RUNNABLE = FIGURES_PER_NODE,
	FIGURE_THREADS,
	FIGURE_LAST_PID,
	FIGURE_UPTIME,
	FIGURE_IDLE,
	FIGURE_INTR,
	FIGURE_CTXT,
	FIGURE_FORKS,
	FIGURE_RUNNING,
	FIGURE_BLOCKED,
	FIGURE_SOFTIRQ,
	FIGURE_LINES = FIGURE_SOFTIRQ + SOFTIRQ_COLUMNS,
	FIGURES_NR = FIGURE_LINES + sizeof((char[]){
#define LINE(...) 0,
#include "procfs-cluster/combine/figures.def"
#undef LINE
				    })
};

struct figures {
	char version[FIGURES_VERSION_SIZE];
	uint64_t v[FIGURES_NR];
	bool has[FIGURES_NR]; /* Kernels differ in their lines. */
};

/* Whether the record covers FILE, a NODE_FILE_* of files.def. */
bool figures_cover(unsigned file);
void figures_set(struct figures *f, unsigned figure, uint64_t value);
/* Takes the figures of FILE from the kernel's TEXT. */
void figures_parse(struct figures *f, unsigned file, struct text text);
/* Completes F from the same node's PREVIOUS record, which is all zero at first. */
void figures_follow(struct figures *f, const struct figures *previous);
/* Of the CPU_COLUMNS in TICKS. */
uint64_t figures_busy_ticks(const uint64_t *ticks);
uint64_t figures_total_ticks(const uint64_t *ticks);

/* Advances the uptime. */
void figures_age(struct figures *f, uint64_t age_ms);
void figures_add(struct figures *sums, const struct figures *f);
/* Writes FILE in the kernel's format. Of stat it leaves out the lines of the processors. */
int figures_show(const struct figures *f, unsigned file, struct wire_writer *out);

/* Writes the version and the first NR figures. 0 or the writer's error. */
int figures_put(struct wire_writer *w, const struct figures *f, unsigned nr);
/* Skips the figures of a later version. 0 or -EBADMSG. */
int figures_get(struct wire_reader *r, struct figures *ret);

#endif
