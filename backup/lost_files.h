/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds the files that lack a part, by comparing a filesystem's catalog with the names in its data
 * volumes, stripe sets and tiers. It reads keys in order, so the views may be remote.
 */
#ifndef CFS_BACKUP_LOST_FILES_H
#define CFS_BACKUP_LOST_FILES_H

#include "fs/kv/view.h"
#include "wire/message.h"

struct config;

/* Appends the next names behind AFTER. 0 or -errno. */
typedef int (*lost_files_list)(void *ctx, uint32_t id, const char *after,
			       struct wire_writer *names);

struct lost_files {
	uint32_t fs;
	const struct fs_view *view;
	/* The keys of a data volume, until the next call. NULL: they cannot be read. */
	const struct fs_view *(*open_volume)(void *ctx, uint32_t id);
	/* Gets each name of such a file, from the top of the filesystem. */
	void (*found)(void *ctx, const char *path);
	void *ctx;
	lost_files_list list_tier; /* NULL: tiers are not checked. */
	/* Gets each snapshot that keeps removed or overwritten data with a lost part. May be NULL.
	 */
	void (*found_snapshot)(void *ctx, const char *name);
	const struct config *config; /* It has the stripe sets. */
	lost_files_list list_shards; /* As the message shard_list. May be NULL. */
	uint64_t nr_named, nr_nameless; /* the result; the latter are removed or of snapshots */
};

/* 0 or -errno. */
int lost_files_find(struct lost_files *lf);

#endif
