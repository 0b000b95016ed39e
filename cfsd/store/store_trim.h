/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Bytes of backing files that were truncated or punched away, but are still there: they go when the metadata that says so
 * is durable, for a loss of power may take that back. Until then they read as zeros. What was written since is not
 * among them any more.
 *
 * The list is in memory and, for who opens the store after a kill, in the H keys of the same batches. Store's thread only,
 * but for trims_do(): a worker cuts a piece while the file is read and written.
 */
#ifndef CFS_CFSD_STORE_TRIM_H
#define CFS_CFSD_STORE_TRIM_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "cfsd/store/data.h"
#include "cfsd/store/meta.h"
#include "fs/kv/txn.h"

enum { TRIMS_SYNC_MAX = 64 };

struct trims {
	struct trimmed *files; /* the LEFT first are to be looked at: something may be due there */
	size_t left;
	bool many;
	bool is_deferring;
	struct trimmed *unsaved; /* its key is still to be added to the batch */
	uint64_t cut[TRIMS_SYNC_MAX]; /* files that were cut since trims_begin(); with more than fit here, all are synced */
	size_t nr_cut;
	bool has_removed; /* a file since then, which only a sync of all makes durable */

	uint64_t ino;	      /* the piece that a worker cuts */
	pthread_mutex_t lock; /* held by a worker that frees; guards all below */
	uint64_t off, end;
	bool done;
};

void trims_init(struct trims *t);
void trims_release(struct trims *t);
int trims_load(struct trims *t, const struct fs_view *view);

/* All add to B what a record changes in the list. END UINT64_MAX: to the end of the file. */
int trims_cut(struct trims *t, uint64_t ino, uint64_t off, uint64_t end, struct batch *b);
/* Before it is written: may wait for a worker, a moment. */
int trims_written(struct trims *t, uint64_t ino, uint64_t off, uint64_t end, struct batch *b);
int trims_forget(struct trims *t, uint64_t ino, struct batch *b);

/* Between these two, a run of changes of one file adds its key to B only once. */
void trims_defer_keys(struct trims *t);
int trims_add_keys(struct trims *t, struct batch *b);

/* Zeros for what is to go of the LEN bytes at OFF. */
void trims_mask(const struct trims *t, uint64_t ino, void *buf, size_t len, uint64_t off);
/* Carries out a COPY. What is to go, and what is behind the end of the backing file, is copied as zeros. */
int trims_copy(const struct trims *t, struct data *d, const struct extent *e);
/* The first range of it that ends behind OFF. */
bool trims_find(const struct trims *t, uint64_t ino, uint64_t off, uint64_t *ret_off, uint64_t *ret_end);
/* Does all from OFF on go? */
bool trims_has_end(const struct trims *t, uint64_t ino, uint64_t off);
bool trims_any(const struct trims *t);
/* A file has many: it is time to have them done. */
bool trims_are_many(const struct trims *t);

/* What is in the list by now is due when the metadata has been made durable after it. */
void trims_begin(struct trims *t);
/* True: there is a piece of what is due, for trims_do(). */
bool trims_next(struct trims *t);
/* Lock held. With REMOVES the piece is the whole file, and the file itself goes too. */
int trims_do(struct trims *t, struct data *d, bool removes);
/* A worker's, after the last piece: if a loss of power took a cut back that the list has forgotten, the bytes would be read again. */
int trims_sync(const struct trims *t, struct data *d);
/* Then what was cut leaves the list. */
int trims_end(struct trims *t, struct meta *m);

/* Cuts what is to go from OFF to END at once, few pieces: there is to be room that stays. */
int trims_do_now(struct trims *t, struct meta *m, struct data *d, uint64_t ino, uint64_t off, uint64_t end);

#endif
