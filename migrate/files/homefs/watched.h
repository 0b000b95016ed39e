/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The nodes that the job watches. watching.c keeps the table, and replay.c reads it. */
#ifndef CFS_MIGRATE_HOMEFS_WATCHED_H
#define CFS_MIGRATE_HOMEFS_WATCHED_H

#include "migrate/files/homefs/fs.h"

struct watched {
	struct node *node; /* counts as one of its lookups */
	uint32_t id; /* in the events; 0: none yet */
	uint32_t mask; /* of the job's watches */
	uint32_t sent_mask; /* what home was asked for */
	pid_t pid; /* who is warned */
	uint64_t wds; /* as in struct scanned_file */
	uint64_t blind_ms; /* since when home may have missed changes; 0: it has not */
	uint64_t kept_until_ms; /* its inotify_add_watch(2) is under way */
	bool is_fed; /* the id is that of home's watch */
	bool was_lost; /* with its feed, so the job has had it since before `blind_ms` */
	bool is_gone; /* home's watch has ended with its file */
	UT_hash_handle by_node, by_id;
};

struct watched_table {
	struct watched *nodes, *ids;
};

static inline struct watched *watched_of(const struct watched_table *t, const struct node *n)
{
	struct watched *w;

	HASH_FIND(by_node, t->nodes, (const void *)&n, sizeof(void *), w);
	return w;
}

static inline struct watched *watched_by_id(const struct watched_table *t, uint32_t id)
{
	struct watched *w;

	HASH_FIND(by_id, t->ids, &id, sizeof(id), w);
	return w;
}

#endif
