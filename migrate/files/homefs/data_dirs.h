/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Which directories a job takes from its home node: all top-level directories on local disks,
 * except those of the system, and the places in those where users keep files.
 * Paths are from "/", without it.
 */
#ifndef CFS_MIGRATE_DATA_DIRS_H
#define CFS_MIGRATE_DATA_DIRS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/mounts.h"
#include "migrate/process/rights.h"

/* The C library maps the caches of the running node's nscd. */
#define DATA_NSCD_CACHE "var/cache/nscd"

/* The letters are wire format. */
enum data_dir_kind {
	DATA_DIR = 'd',
	DATA_LINK = 'l', /* a top-level symbolic link, as NAME/TARGET */
	DATA_GRANT = 'g', /* no directory: see data_dirs_grant() */
	DATA_EXCEPT = 'x', /* lies in a data directory, and stays the running node's */
};

/* Each entry is a letter, a path and a zero byte. Initialise with zeros. */
struct data_dirs {
	size_t len;
	bool is_full; /* an entry did not fit */
	char text[8192];
};

void data_dirs_add(struct data_dirs *d, enum data_dir_kind kind, const char *path);
/* The path of the next entry of KIND after PREVIOUS, or of the first one if that is NULL. */
const char *data_dirs_next(const struct data_dirs *d, enum data_dir_kind kind,
			   const char *previous);
#define DATA_DIRS_FOREACH(d, kind, path) \
	for (const char *path = NULL; (path = data_dirs_next(d, kind, path));)

/*
 * Records that the tree has a file of root's open with the access mode ACCESS, as a log that root
 * opened for it. Home opens that very file again in that mode, although the job's user could not.
 */
void data_dirs_grant(struct data_dirs *d, uint64_t ino, uint64_t btime, int access);
bool data_dirs_is_granted(const struct data_dirs *d, uint64_t ino, uint64_t btime, int access);

/* Is PATH a data directory, or in one? */
bool data_dirs_contain(const struct data_dirs *d, const char *path);
/* Adds those of the directory ROOT, which has the mounts M. */
void data_dirs_scan(struct data_dirs *d, int root, const struct mounts *m);
/* Adds the directories in /opt and /usr/local that USER, unless that is root, may write to. */
void data_dirs_add_writable(struct data_dirs *d, int root, const struct mounts *m,
			    const struct rights *user);
/* Does only one node have a filesystem of this type? */
bool data_dirs_is_local_type(const char *type);
/* Adds a working directory that is in a system directory where people keep their own work. */
void data_dirs_add_cwd(struct data_dirs *d, const char *path);
/* 0, or -EBADMSG if TEXT is not a list of entries with plain paths. */
int data_dirs_parse(struct data_dirs *ret_d, const void *text, size_t len);
/* Reads HOMEFS_DIRS. 0 or -errno. */
int data_dirs_load(int layers, struct data_dirs *ret_d);

#endif
