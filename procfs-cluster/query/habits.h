/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which files of every process a program reads, by the program's name. A scan fetches only these:
 * top needs two small files, and `status` alone would cost a node more than both. Pure.
 */
#ifndef CFS_PROCFS_HABITS_H
#define CFS_PROCFS_HABITS_H

#include <stdint.h>

#include "procfs-cluster/files.h"

enum {
	HABITS_MAX = 32,
	HABIT_NAME_MAX = 16,
	HABIT_SCANS =
		4, /* A program that has not read a file in so many scans no longer gets it. */
};

/* It starts zeroed. */
struct habits {
	struct habit {
		char program[HABIT_NAME_MAX];
		uint64_t turn; /* the value of `turns` at its last scan; 0: a free entry */
		uint32_t read[HABIT_SCANS]; /* bits 1 << PROC_FILE_*, for its last scan first */
	} programs[HABITS_MAX];
	uint64_t turns;
};

/* PROGRAM starts a scan. Returns the files to fetch, as bits. */
uint32_t habits_scan(struct habits *h, const char *program);
/* PROGRAM reads FILE of a process that it has scanned. */
void habits_read(struct habits *h, const char *program, unsigned file);

#endif
