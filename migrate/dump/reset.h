/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The rule for files at a restart: CFS resets a file only as far as it knows that the
 * job itself has made the change, and it keeps what it replaces (docs/design/authors.md).
 * Everything blocks. Results are 0 or -errno.
 */
#ifndef CFS_MIGRATE_DUMP_RESET_H
#define CFS_MIGRATE_DUMP_RESET_H

#include <limits.h>

#include "migrate/process/rights.h"
#include "wire/message.h"

/* Among the images: the job's author as le32, and a date at which it stood still as le64. */
#define RESET_AUTHOR_IMAGE "author.img"
enum { RESET_AUTHOR_LEN = 12 };

/* The byte of each saved file in `kept` of job_load. */
enum {
	RESET_PUT_BACK = 0, /* without a copy, because it is the supervisor's own */
	RESET_LEAVE = 1,
	RESET_BY_RULE = 2,
	/* These may be added to RESET_BY_RULE. */
	RESET_JOB_RESTED = 4, /* The job has done nothing since its checkpoint. */
	RESET_BY_SCRIPT = 8, /* The batch script may have reset the file in this run. */
	RESET_ACCEPTS_CHANGES = 16,
	RESET_WITH_DIRECTORY = 32, /* It lies in the directory of --files. */
};

/* A file at the checkpoint. */
struct reset_point {
	uint32_t author; /* the job's; AUTHOR_NONE: the checkpoint has none */
	uint64_t ino, size, mtime; /* If ino is 0, mtime is that of the checkpoint itself. */
};

enum reset_history {
	HISTORY_UNCHANGED,
	HISTORY_UNKNOWN,
	HISTORY_JOB_APPENDED, /* and nobody else has written */
	HISTORY_JOB_REWROTE, /* likewise */
	HISTORY_OTHERS, /* and the job has not written */
	HISTORY_OTHERS_THEN_JOB, /* The job has only appended, after all their changes. */
	HISTORY_MIXED,
};

/* How the job uses a file. Checkpoints store the first two. */
enum {
	POINT_READS = 1, /* It can see what others write there. */
	POINT_SEEKS = 2, /* It writes without O_APPEND. */
	POINT_CLOSED = 4,
};

/* A file that is not as it was saved. */
struct reset_case {
	enum reset_history history;
	unsigned use; /* POINT_* */
	unsigned hint; /* RESET_*, as in job_load */
	bool is_same_inode;
	bool is_locked, has_locks; /* by the job: this file, and any */
	bool has_grown; /* It still begins with all its saved contents. */
	bool is_forced;
	uint64_t size, saved_size;
};

enum reset_action {
	RESET_NOTHING,
	RESET_CUT, /* the job's own appends */
	RESET_UNDO, /* the job's own changes, by putting the saved contents back */
	RESET_REPLACE, /* the same, although others may have made them */
	RESET_STOP,
};

/* Pure. */
enum reset_action reset_decide(const struct reset_case *c);

/* AUTHOR_NONE if the images in DIR have none. */
uint32_t reset_load_author(const char *dir);
/* UINT64_MAX likewise. */
uint64_t reset_load_date(const char *dir);
/* What has happened to FILE since THEN? RET_BASE is the file without the job's appends. */
enum reset_history reset_examine(int file, const struct reset_point *then,
				 struct reset_point *ret_base);

/* Has the job's author certainly changed FILE since THEN? */
bool reset_job_has_written(int file, const struct reset_point *then);

/* Has AUTHOR appended to FILE since the date SINCE_NS, and kept what that had then? */
bool reset_job_has_appended(int file, uint32_t author, uint64_t since_ns);

/* Has the job's AUTHOR renamed or unlinked FILE since that had this CTIME? */
bool reset_job_has_renamed(int file, uint32_t author, uint64_t ctime);
/* Is the local file SAVED in the directory DIR under another name? RET_CTIME gets its ctime. */
bool reset_is_renamed(int dir, const struct wire_pfile *saved, uint64_t *ret_ctime);

/* A directory for replaced files, which is made for the first one. They keep their paths in it. */
struct reset_keeper {
	char dir[PATH_MAX + 32]; /* at first a template of mkdtemp(3) */
	const struct rights *user; /* NULL: the caller's */
	unsigned nr;
	char first[400]; /* the path of the first one */
};

/* Where the file PATH is to be kept. It makes the directories above that. */
int reset_kept_path(struct reset_keeper *k, const char *path, char ret_path[PATH_MAX]);
/* Copies FILE, which has that PATH, from OFFSET on, unless that is nothing. */
int reset_keep(struct reset_keeper *k, const char *path, int file, uint64_t offset);
/* Gives FILE the size and the mtime of BASE, durably. */
int reset_cut(int file, const struct reset_point *base);

#endif
