/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The locks that the processes of one job hold on one file. Pure. */
#ifndef CFS_MIGRATE_LOCK_TABLE_H
#define CFS_MIGRATE_LOCK_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LOCK_END ((uint64_t)INT64_MAX)

struct file_lock {
	uint64_t owner;
	uint64_t handle; /* the open file through which it was taken */
	uint64_t start, end; /* both included */
	uint32_t pid;
	int type; /* F_RDLCK or F_WRLCK; in a request also F_UNLCK */
	bool is_flock;
	bool is_guard; /* cfs-home's own, against the processes at home: no process conflicts */
};

/* Initialise with zeros. */
struct lock_table {
	struct file_lock *v;
	size_t nr;
};

/* A lock of another owner that keeps WANTED from being granted, or NULL. */
const struct file_lock *lock_table_conflict(const struct lock_table *t,
					    const struct file_lock *wanted);
/* Replaces what the owner of L holds in its range, as fcntl(2) does. 0 or -ENOLCK. */
int lock_table_set(struct lock_table *t, const struct file_lock *l);
/*
 * Finds the first part of RANGE that no lock of its kind covers, and sets RET_GAP to it. False:
 * there is none.
 */
bool lock_table_gap(const struct lock_table *t, const struct file_lock *range,
		    struct file_lock *ret_gap);
void lock_table_release(struct lock_table *t);

#endif
