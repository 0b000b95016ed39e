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
	PID_TABLE_OWN_MAX = 224, /* processes of the job's user */
	PID_TABLE_OTHERS_MAX = 224,
	PID_TABLE_NAMED_MAX = 32, /* beyond those, the ones that the job's arguments name */
	PID_TABLE_AHEAD_MAX = 64, /* home's next pids */
	PID_TABLE_MAX = 640, /* leaves room for retired entries, and for those of pid files */
	PID_TABLE_PACKED_MAX = 52 + 24 * PID_TABLE_MAX,
};

/* Wire format. */
enum {
	PID_OWN = 1 << 0, /* the job's user may signal it */
	PID_RETIRED = 1 << 1, /* it ended with an earlier boot, and its pid stays unused */
	/* Home is about to hand out this pid, to a process that starts at start_ticks or later. */
	PID_AHEAD = 1 << 2,
	PID_HELD_BACK = 1 << 3, /* the restore of the job needs this pid */
};

/* Hashes of what /proc shows of a process. */
struct pid_looks {
	uint32_t identity; /* name, users, parent and group; 0: the job's node has no copy
			      (proc_copy.h) */
	uint32_t activity; /* all the rest */
};

struct pid_entry {
	uint32_t pid, flags;
	uint64_t start_ticks;
	struct pid_looks looks;
};

/* cfs-pids of an older version reads these bytes, so the layout is frozen. */
struct pid_table {
	uint64_t boot; /* of home */
	uint64_t since_ticks; /* an update adds no process that started before this */
	uint32_t home, uid, gid;
	uint32_t has_root; /* a process of the job runs as root */
	uint32_t own_max, others_max, ahead_max;
	uint32_t legacy_flags; /* only older versions read these; bits 0 to 18 are reserved */
	uint32_t spare; /* a pid that neither the job nor home has */
	uint32_t nr;
	struct pid_entry v[PID_TABLE_MAX];
};

/* A process at home. */
struct home_process {
	uint32_t pid;
	uint32_t uid, saved_uid; /* the users who may signal it */
	bool is_minor; /* a kernel thread, a helper of CFS, or in another pid namespace */
	bool is_nested; /* only the last of these */
	bool is_young; /* it may still change its name, so each scan reads it */
	uint64_t start_ticks;
	struct pid_looks looks;
	uint64_t inode; /* for scan.c */
};

struct home_view {
	uint64_t boot;
	struct home_process *v; /* sorted by pid */
	size_t nr;
	uint64_t now_ticks;
	uint32_t pid_max, last_pid; /* last_pid: the newest that the kernel has handed out */
	uint32_t settled_pid; /* last_pid of the view before: a process up to it is in this view */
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
/* The first selection. VIEW must not contain the job's own processes. */
void pid_table_fill(struct pid_table *t, const struct home_view *view);
/*
 * An entry goes only when its process has ended. Returns true if the table has changed in more than
 * `activity`.
 */
bool pid_table_update(struct pid_table *t, const struct home_view *view);
/* The same for one process that the job has heard of, whatever the limits are. */
void pid_table_update_one(struct pid_table *t, const struct home_view *view, uint32_t pid);
/* Makes T agree with FROM about PID. 1 if T has changed, 0, or -ENOSPC. */
int pid_table_copy_entry(struct pid_table *t, const struct pid_table *from, uint32_t pid);
/* Is T at one of its limits, or does it lack the name of a process? */
bool pid_table_hampers_search(const struct pid_table *t);
/* Does a node that has the table KNOWN lack an up-to-date copy of E's files in /proc? */
bool pid_entry_is_news(const struct pid_entry *e, const struct pid_table *known);
/* NULL if there is none, or a retired one. */
const struct pid_entry *pid_table_find(const struct pid_table *t, uint32_t pid);

/* Returns the length. */
size_t pid_table_pack(const struct pid_table *t, uint8_t ret_bytes[PID_TABLE_PACKED_MAX]);
/* 0 or -EBADMSG. */
int pid_table_unpack(const void *bytes, size_t len, struct pid_table *ret_table);

#endif
