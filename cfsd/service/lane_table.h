/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The filesystems that have left their first lane (lanes.h), and where they are now. Any thread. */
#ifndef CFS_CFSD_LANE_TABLE_H
#define CFS_CFSD_LANE_TABLE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

struct lane;

struct lane_table {
	atomic_bool is_used;
	pthread_mutex_t lock; /* guards the rest */
	struct lane_entry *entries; /* common/by_id.h */
	size_t nr_entries;
};

#define LANE_TABLE_INIT ((struct lane_table){ .lock = PTHREAD_MUTEX_INITIALIZER })

void lane_table_release(struct lane_table *t);
/* FIRST if the table lacks FS. NULL while the filesystem is between two lanes. */
struct lane *lane_table_get(struct lane_table *t, uint32_t fs, struct lane *first);
/* 0; -ESTALE if the table has another lane than FROM; -ENOMEM if FS is new to the table. */
int lane_table_move(struct lane_table *t, uint32_t fs, const struct lane *from, struct lane *to);

#endif
