/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Which parts of the backing files have changed, for a copy of a replica in use. Any thread. */
#ifndef CFS_CFSD_DATA_CHANGES_H
#define CFS_CFSD_DATA_CHANGES_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#define DATA_TO_END UINT64_MAX

struct data_changes {
	pthread_mutex_t lock;
	struct data_change *parts;
	uint64_t bytes; /* roughly what it takes to copy them */
	bool is_recording, is_incomplete;
};

#define DATA_CHANGES_INIT ((struct data_changes){ .lock = PTHREAD_MUTEX_INITIALIZER })

/* Forgets all changes, and starts or stops recording. */
void data_changes_reset(struct data_changes *c, bool records);
/* After the change, so that a reader of the old bytes reads again. C may be NULL. */
void data_changes_note(struct data_changes *c, uint64_t ino, uint64_t from, uint64_t to);
uint64_t data_changes_bytes(struct data_changes *c);
/* Forgets the changes so far, and calls FN for ranges that cover them. FN's error, or -ENOMEM. */
int data_changes_take(struct data_changes *c,
		      int (*fn)(void *ctx, uint64_t ino, uint64_t from, uint64_t to), void *ctx);

#endif
