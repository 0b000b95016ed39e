/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The directory of `cfs checkpoint --files`. In the checkpoint, SAVED_DIR_LIST has a struct
 * saved_dir_head and a struct saved_dir_entry for the directory and for all below it, each parent
 * before its children. "tree.N" has the contents of entry N. Blocking.
 */
#ifndef CFS_MIGRATE_DUMP_SAVED_DIR_H
#define CFS_MIGRATE_DUMP_SAVED_DIR_H

#include <limits.h>

#include "common/dir.h"
#include "migrate/dump/saved.h"

#define SAVED_DIR_LIST "tree"
/* In that directory, and followed by a number: what a restart has moved out of the way. */
#define SAVED_DIR_NEWER ".newer-than-checkpoint-"

enum { SAVED_DIR_ENTRIES_MAX = 10000, SAVED_DIR_DEPTH_MAX = 64, SAVED_DIR_PROBLEM_MAX = 480 };

struct saved_dir_head {
	const char *path;
	struct rights rights; /* the process's: the directory is read and written with them */
};

struct saved_dir_entry {
	uint8_t depth; /* 0: the directory itself */
	uint8_t has_copy; /* not a file that is open for writing, which is saved anyway */
	const char *name;
	const char *target; /* of a symbolic link */
	uint32_t mode;
	struct wire_cred owner;
	uint64_t ino, size, mtime, ctime;
	struct wire_blob xattrs; /* a str and a blob for each that saved_dir_keeps_xattr() */
};

/* A list in memory. The texts point into `bytes`. */
struct saved_dir {
	struct saved_dir_head head;
	struct saved_dir_entry *entries;
	size_t nr;
	char *bytes;
	char problem[SAVED_DIR_PROBLEM_MAX]; /* after a failure: the file, the cause, the remedy */
};

void saved_dir_release(struct saved_dir *d);

/* Opens the present D->head.path. It must be in the cluster, and must not hold the checkpoint S. */
int saved_dir_open(struct saved_dir *d, const struct saved *s);

struct saved_dir_source {
	int top; /* the directory, now or in a snapshot */
	bool (*is_saved)(const void *ctx, uint64_t ino);
	const void *ctx;
};

/* Adds the directory D->head to the checkpoint. */
int saved_dir_save(struct saved_dir *d, struct saved *s, const struct saved_dir_source *from);
/* Removes what that has added. */
void saved_dir_discard(const struct saved_dir *d, const struct saved *s);

int saved_dir_load(struct saved_dir *d, const struct saved *s);

/* For saved_dir_restore.c. */
/* Sets D->problem unless it is set, and returns ERR. WHY NULL: the text of ERR. */
int saved_dir_fail(struct saved_dir *d, int err, const char *below, const char *why);
/* As file_next_entry(), without "." and "..". */
int saved_dir_next(DIR *dir, const struct dirent **ret_entry);
/* ACLs and the attributes of users. */
bool saved_dir_keeps_xattr(const char *name);
/* Is the open directory FD in another filesystem than the open directory TOP? */
bool saved_dir_is_foreign(int top, int fd);
/* Opens BELOW, which is relative to TOP, with the caller's rights and through no symbolic link. */
int saved_dir_open_below(int top, const char *below, int flags);
/* The path of entry NR, relative to the directory. -ENAMETOOLONG. */
int saved_dir_path(const struct saved_dir *d, size_t nr, char ret_path[PATH_MAX]);

#endif
