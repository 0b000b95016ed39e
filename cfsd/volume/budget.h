/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The memory that all replicas of a node share. Each kind of cache or buffer has a fixed part of
 * it. If the users of a part exceed it, those above an equal share give way. Any thread.
 */
#ifndef CFS_CFSD_VOLUME_BUDGET_H
#define CFS_CFSD_VOLUME_BUDGET_H

#include <stdatomic.h>
#include <stddef.h>

#define BUDGET_DEFAULT ((size_t)512 << 20)
#define BUDGET_MIN ((size_t)32 << 20)

/* Each is the divisor of the whole budget. */
enum {
	BUDGET_LOGS = 4, /* recent records */
	BUDGET_ONE_LOG = 16,
	BUDGET_BUFFERS = 4, /* LevelDB's write buffers */
	BUDGET_BLOCKS = 16, /* LevelDB's block cache */
	BUDGET_KEYS = 32, /* the key cache of each thread that serves filesystems */
};

struct budget_part {
	size_t limit;
	atomic_size_t used, nr_users;
};

struct budget {
	struct budget_part logs, buffers;
};

/*
 * A user has BYTES now; *NOTED is what it has told before. Returns how many bytes it may keep, or
 * SIZE_MAX if the part has enough. Its last call must be with 0.
 */
size_t budget_note(struct budget_part *part, size_t *noted, size_t bytes);

#endif
