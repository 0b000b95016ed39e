/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The local files in a checkpoint. A restart puts them into the real directories of the node that
 * it is asked on, by the rule of migrate/dump/reset.h. That node is the job's home from then on,
 * and the rest of the restart is like a first move from there. For a worker.
 */
#ifndef CFS_MIGRATE_LOAD_LOCAL_H
#define CFS_MIGRATE_LOAD_LOCAL_H

#include "migrate/files/homefs/data_dirs.h"
#include "migrate/files/private.h"
#include "migrate/move/load_files.h"

struct load_local {
	/* Set by the caller, who also sets `root` and `base.fd` to -1. */
	struct load_files *cluster; /* for the images, the author and the keepers */
	const struct rights *user; /* who has asked for the restart */
	uint32_t node; /* this one */
	uint64_t saved_ns;

	/* From load_local_open() on. */
	struct private_base base; /* with this node as its origin */
	struct data_dirs dirs;
	struct wire_writer written; /* for watch_writers */
	const char *path; /* the file at hand, without its first slash */
	const char *replaced; /* the last one; NULL: none */

	int root;
	bool was_saved_here;
	struct private_archive archive;
	struct local_file *files;
	struct private_file *by_path; /* `mark` is the index in `files` */
};

/* The error for a name that is another user's, or another kind of file. */
enum { LOAD_LOCAL_TAKEN = -ETXTBSY };
enum { LOAD_LOCAL_TEXT_MAX = 600 };

/* These return 0 or -errno. */
int load_local_open(struct load_local *all);
/* Decides what to do with each file, and changes none. LOAD_FILES_*, LOAD_LOCAL_TAKEN. */
int load_local_judge(struct load_local *all);
/* Does that, and makes the images and the USES of move_restore fit the result. */
int load_local_put_back(struct load_local *all, const struct wire_blob *uses);
/* Leaves among the images what the source of a move would. IS_AWAY: the target is another node. */
int load_local_pack(struct load_local *all, bool is_away);
/*
 * After the restore. JOB is NULL if that has failed. The files that may be another program's then
 * go again (unclaimed.h), and RET_TEXT says so or is empty.
 */
void load_local_finish(struct load_local *all, const char *job, char ret_text[LOAD_LOCAL_TEXT_MAX]);
void load_local_release(struct load_local *all);

#endif
