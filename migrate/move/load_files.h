/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The files of the cluster that a saved process had open for writing. A restart judges them all by
 * migrate/dump/reset.h before it changes one. For a worker.
 */
#ifndef CFS_MIGRATE_MOVE_LOAD_FILES_H
#define CFS_MIGRATE_MOVE_LOAD_FILES_H

#include <errno.h>

#include "migrate/dump/reset.h"
#include "migrate/dump/saved.h"

/* In a checkpoint: the contents of the saved file with this number. */
#define SAVED_FILE_FORMAT "files.%u"
/* In a checkpoint: the size, mtime, POINT_* flags and ctime of each saved file, as le64. */
#define SAVED_POINTS "points"
enum { POINT_LEN = 32 };

struct load_file {
	const char *path;
	uint32_t nr;
	uint64_t ino; /* at the checkpoint */
	unsigned hint; /* RESET_* */
	int fd; /* of what has that path now, for reading and writing; -1: nothing has */
};

struct load_files {
	const struct saved *saved;
	const char *images_path;
	struct wire_blob points; /* empty if an older version has saved the files */
	uint32_t author;
	bool is_forced, is_supervised;
	struct reset_keeper own,
		foreign; /* for changes that are known to be the job's, and others */
};

struct load_step {
	enum reset_action what;
	struct reset_keeper *keeper; /* NULL: no copy */
	struct reset_point base;
};

/* The error for a file on which the process cannot go on, because other programs have changed it.
 */
enum { LOAD_FILES_CHANGED = -EILSEQ };
/* The same for one that they have renamed. */
enum { LOAD_FILES_RENAMED = -ENOTUNIQ };

/*
 * Has another program renamed F? 0: no, or the job gets a new file. 1: the job follows it to
 * RET_PATH. LOAD_FILES_RENAMED, or another -errno. It does not use f->fd.
 */
int load_files_follow(const struct load_files *all, const struct load_file *f,
		      char ret_path[PATH_MAX]);

/* These return 0 or -errno. */
int load_files_verify(const struct load_files *all, const struct load_file *f); /* its copy */
int load_files_judge(struct load_files *all, const struct load_file *f, struct load_step *ret_step);
int load_files_reset(const struct load_files *all, const struct load_file *f,
		     const struct load_step *step);

#endif
