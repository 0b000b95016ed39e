/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Puts the directory of `cfs checkpoint --files` back. Blocking. */
#ifndef CFS_MIGRATE_DUMP_SAVED_DIR_RESTORE_H
#define CFS_MIGRATE_DUMP_SAVED_DIR_RESTORE_H

#include "migrate/dump/saved_dir.h"

struct saved_dir_restore {
	/* The file PATH has its saved contents again. It was inode OLD, and is NEW now. */
	void (*restored)(void *ctx, const char *path, uint64_t old, uint64_t new);
	void *ctx;

	/* The subdirectory that has got the later files and contents; empty: there were none. */
	char newer[sizeof(SAVED_DIR_NEWER) + 10];
};

int saved_dir_restore(struct saved_dir *d, const struct saved *s, struct saved_dir_restore *how);

#endif
