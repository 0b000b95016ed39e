/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A new copy replaces an old one, so it must hold what its server has sent before it counts. What arrives is noted by its checksum and
 * compared with what the store gives back: contents from the disk itself, keys from LevelDB. The loop notes and a worker compares, by turns.
 */
#ifndef CFS_CFSD_VERIFY_H
#define CFS_CFSD_VERIFY_H

#include "cfsd/store/data.h"
#include "cfsd/store/meta.h"

/* All zero at first. */
struct verify {
	uint64_t key_sum;
	struct verify_piece *pieces;
	size_t nr_pieces, next;
};

void verify_release(struct verify *vf);
/* Scrubs compare sums of these between nodes, so it is part of the protocol. */
uint64_t verify_sum_of_key(const void *key, size_t klen, const void *val, size_t vlen);
void verify_note_key(struct verify *vf, const void *key, size_t klen, const void *val, size_t vlen);
/* 0 or -ENOMEM. */
int verify_note_data(struct verify *vf, uint64_t ino, uint64_t off, const void *buf, size_t len);
bool verify_has_data(const struct verify *vf);

/* These two wait for the disk. 0, -EILSEQ: it is not the same, or another -errno. */
/* Makes the noted data durable and compares some of it, which is then forgotten. */
int verify_data(struct verify *vf, struct data *d);
/* The store must have the noted keys, and no others but those of copy_state.h. */
int verify_keys(const struct verify *vf, struct meta *m);
/* The same among those that the batch KEYS names. */
int verify_listed_keys(const struct verify *vf, struct meta *m, const struct batch *keys);

#endif
