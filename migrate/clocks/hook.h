/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The clock hook: a page of code and a table of offsets in a moved process
 * (docs/design/clocks.md). A thread can be stopped inside the code, and the next node can run
 * another version. So installed code is never replaced, and another layout needs another signature.
 */
#ifndef CFS_MIGRATE_CLOCKS_HOOK_H
#define CFS_MIGRATE_CLOCKS_HOOK_H

/* The page of code: the entry points of hook_code_*.S, then one trampoline for each call site. */
#define HOOK_PROXY 0x000
#define HOOK_CLOCK_GETTIME 0x020
#define HOOK_GETRUSAGE 0x100
#define HOOK_TIMES 0x200
#define HOOK_SIGNATURE 0x3f0
#define HOOK_TRAMPOLINES 0x400
#define HOOK_TRAMPOLINE_SIZE 0x40

/* Both are multiples of each page size of the architecture. */
#ifdef __aarch64__
#define HOOK_CODE_SIZE 0x10000
#define HOOK_TABLE_SIZE 0x20000
#else
#define HOOK_CODE_SIZE 0x1000
#define HOOK_TABLE_SIZE 0x1f000
#endif

/* The table follows the code. These are the offsets of the structures below. */
#define HOOK_GENERATION 0
#define HOOK_MAY_GETTID 8
#define HOOK_NR_THREADS 16
#define HOOK_TICKS 24
#define HOOK_NONE 56
#define HOOK_PROCESS 88
#define HOOK_CHILDREN 120
#define HOOK_THREADS 152
#define HOOK_ROW_RUN 8
#define HOOK_ROW_USER 16
#define HOOK_ROW_SYSTEM 24
#define HOOK_ROW_SIZE 32
#define HOOK_THREADS_MAX ((HOOK_TABLE_SIZE - HOOK_THREADS) / HOOK_ROW_SIZE)

#ifdef __ASSEMBLER__

#define CLOCK_PROCESS 2
#define CLOCK_THREAD 3
/* A negative clock id is ~ID << 3 | KIND. The ID 0 means the caller. */
#define KIND_PROCESS 2
#define KIND_THREAD 6
#define RUSAGE_CHILDREN (-1)
#define RUSAGE_THREAD 1

#else

#include <stddef.h>
#include <stdint.h>

#include "common/proc.h"

/* What the hook adds to the kernel's figures, modulo 2^64. */
struct hook_row {
	uint64_t id; /* pid or tid */
	uint64_t run_ns, user_us, system_us;
};

/* A fork leaves all zeros in the child. */
struct hook_table {
	uint64_t generation; /* changes at each move */
	uint64_t may_gettid;
	uint64_t nr_threads;
	uint64_t ticks[PROC_TIMES]; /* for times(2) */
	struct hook_row none; /* zeros */
	struct hook_row process, children;
	struct hook_row threads[HOOK_THREADS_MAX];
};

_Static_assert(offsetof(struct hook_table, threads) == HOOK_THREADS, "the layout is frozen");
_Static_assert(sizeof(struct hook_row) == HOOK_ROW_SIZE, "the layout is frozen");

extern const uint8_t hook_code[HOOK_TRAMPOLINES];

#endif
#endif
