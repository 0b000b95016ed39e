/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The processes of a job's home node that the job finds by pid. Home updates the table, and the
 * job's node keeps a placeholder process for each entry (docs/design/pids.md). Pure.
 */
#ifndef CFS_MIGRATE_PIDS_TABLE_H
#define CFS_MIGRATE_PIDS_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
	PID_TABLE_OWN_MAX = 96, /* processes of the job's user */
	PID_TABLE_OTHERS_MAX = 48,
	PID_TABLE_NAMED_MAX = 32, /* beyond those, the ones that the job's arguments name */
	PID_TABLE_MAX = 384, /* leaves room for retired entries */
	PID_TABLE_PACKED_MAX = 36 + 16 * PID_TABLE_MAX,
};

/* Wire format. */
enum {
	PID_OWN = 1 << 0, /* the job's user may signal it */
	PID_RETIRED = 1 << 1, /* it ended with an earlier boot, and its pid stays unused */
};

struct pid_entry {
	uint32_t pid, flags;
	uint64_t start_ticks;
};

/* cfs-pids of an older version reads these bytes, so the layout is frozen. */
struct pid_table {
	uint64_t boot; /* of home */
	uint64_t since_ticks; /* an update adds no process that started before this */
	uint32_t home, uid;
	uint32_t has_root; /* a process of the job runs as root */
	uint32_t own_max, others_max;
	uint32_t nr;
	struct pid_entry v[PID_TABLE_MAX];
};

/* A process at home. */
struct home_process {
	uint32_t pid;
	uint32_t uid, saved_uid; /* the users who may signal it */
	bool is_minor; /* a kernel thread, a helper of CFS, or in another pid namespace */
	bool is_young; /* it may be one of many that end at once */
	uint64_t start_ticks;
	uint64_t inode, seen_ms; /* for scan.c */
};

struct home_view {
	uint64_t boot;
	struct home_process *v; /* sorted by pid */
	size_t nr;
	/* Has the process with this pid moved, and does it still run? */
	bool (*has_moved)(void *ctx, uint32_t pid);
	void *ctx;
};

/* Adds the numbers in the arguments of a process, which may be pids, while there is room. */
void pid_table_find_numbers(const char *args, size_t len, uint32_t *numbers, size_t *nr,
			    size_t max);
/* Sets the limits, which shrink with the number of JOBS that have left home. */
void pid_table_init(struct pid_table *t, uint32_t home, uint32_t uid, size_t jobs);
/* Adds P whatever the limits are, unless it is there. */
void pid_table_add_named(struct pid_table *t, const struct home_process *p);
/*
 * The first selection. VIEW must not contain the job's own processes. Returns how many processes of
 * the job's user did not fit.
 */
size_t pid_table_fill(struct pid_table *t, const struct home_view *view);
/* An entry goes only when its process has ended. Returns true if the table has changed. */
bool pid_table_update(struct pid_table *t, const struct home_view *view);
/* NULL if there is none, or a retired one. */
const struct pid_entry *pid_table_find(const struct pid_table *t, uint32_t pid);

/* Returns the length. */
size_t pid_table_pack(const struct pid_table *t, uint8_t ret_bytes[PID_TABLE_PACKED_MAX]);
/* 0 or -EBADMSG. */
int pid_table_unpack(const void *bytes, size_t len, struct pid_table *ret_table);

#endif
