/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Can a processor run a job that has run on other processors?
 *
 * A processor is described by one line of words: its architecture, the instruction sets that
 * programs can use, and the register states that XSAVE saves. A job's history has one such line
 * for each kind of processor that it has run on. All of them count, not only the first: a library
 * may execute CPUID at any time, a child may have started anywhere, and the kernel records neither.
 */
#ifndef CFS_MIGRATE_CPU_H
#define CFS_MIGRATE_CPU_H

#include <stdbool.h>
#include <stddef.h>

#define CPU_TEXT_MAX 2048
#define CPU_HISTORY_MAX (64u << 10)
/* The history travels among CRIU's images, and stays in the job's layers until the next move. */
#define CPU_HISTORY_FILE "cfs-cpu.img"
/* The environment variable with the features that the administrator does not want compared. */
#define CPU_IGNORE_ENV "CFS_CPU_IGNORE"

/* A word such as pages=16 gives the page size in KiB. Without it, that is 4. */
#define CPU_PAGES_KEY "pages="
/* All that is known of a version of CFS that describes no processor: it ran nowhere else. */
#define CPU_UNDESCRIBED "x86_64"

/* Describes this node's processor, without a newline. */
void cpu_describe(char ret_text[CPU_TEXT_MAX]);

/* HISTORY (NULL: none) with the line CPU added unless it is there. malloc'ed; NULL: no memory. */
char *cpu_history_add(const char *history, const char *cpu);

/* Has TARGET the architecture and the page size of HISTORY? If not, RET_REASON names both. */
bool cpu_is_same_kind(const char *history, const char *target, char *ret_reason, size_t size);

/*
 * Can the processor TARGET run a job with this HISTORY? If not, RET_REASON names the features and
 * the remedy. IGNORED (NULL: none) lists words, separated by blanks or commas, that do not count.
 */
bool cpu_can_run(const char *history, const char *target, const char *ignored, char *ret_reason,
		 size_t size);

#endif
