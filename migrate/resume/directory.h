/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The directory of a job that resumes. docs/design/resume.md lists its files. */
#ifndef CFS_MIGRATE_RESUME_DIRECTORY_H
#define CFS_MIGRATE_RESUME_DIRECTORY_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <time.h>

#include "cluster/local/name_reports.h"
#include "wire/codec.h"

enum { RESUME_HEARTBEAT_MS = 5000 };
#define RESUME_LOCK_FILE "cfs-resume.lock"
/* The default names begin with NAME_REPORTS_HIDDEN, and below level 11 with this part of it. */
#define RESUME_DIR_PREFIX (&NAME_REPORTS_HIDDEN[1])

struct resume_dir {
	char path[PATH_MAX];
	int fd, lock;
	bool was_used; /* by an earlier run of the same command */
	size_t shared_len; /* Its siblings' names begin with so much of its own. 0: it has none. */
	time_t last_write; /* The run before this one has written nothing later. */
	const char *notice; /* for the beginning of the job's output; or NULL */
	struct wire_writer open_files; /* of open_files_describe() */
};

/*
 * Makes or opens it, and locks it. A checkpoint in it must be of that COMMAND, a list of strings.
 * With WAITS, another live run is no error. False after saying why.
 */
bool resume_dir_open(struct resume_dir *d, const char *path, const char *command, size_t len,
		     bool waits);
bool resume_dir_is_in_cluster(int fd);
/* Has it a live run? */
bool resume_dir_is_locked(const char *path);
/* Shows other runs that this one lives. False: the lock is lost. */
bool resume_dir_heartbeat(const struct resume_dir *d);
/* The name of the newest complete checkpoint, or NULL. */
const char *resume_dir_checkpoint(const struct resume_dir *d);
/* Makes room for a checkpoint called "partial". */
void resume_dir_discard_partial(const struct resume_dir *d);
/* That one, which was BEGUN then, replaces the older. IS_LAST: the job ended with it. 0 or -errno.
 */
int resume_dir_commit(const struct resume_dir *d, struct timespec begun, bool is_last);
/* The script may have run on without a step's result, so no run may continue it. */
void resume_dir_mark_lost_step(const struct resume_dir *d);
bool resume_dir_has_lost_step(const struct resume_dir *d);
void resume_dir_discard_checkpoints(const struct resume_dir *d);
/* Removes all that earlier runs of the command have left. */
void resume_dir_start_over(struct resume_dir *d);
/* Removes its own files, and the directory if it is empty then. */
void resume_dir_remove(struct resume_dir *d);

#endif
