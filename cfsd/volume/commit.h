/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The server makes its next record. */
#ifndef CFS_CFSD_COMMIT_H
#define CFS_CFSD_COMMIT_H

#include "cfsd/volume/volume.h"
#include "fs/kv/meta_key.h"

/* What an operation needs to build v->txn. */
struct op_env commit_env(struct volume *v);
/*
 * Applies and logs v->txn, unless it is empty or BUILT, the result of building it, is an error; the pump sends it. The txn is
 * empty afterwards. 0, BUILT, or -EREMCHG: this node serves no more, or the copy broke and nothing is known.
 */
int commit_txn(struct volume *v, int built);
/* Its last two steps, for a record that only moves contents, and so concerns no snapshot. */
int commit_translate(struct volume *v);
int commit_unchanged(struct volume *v, int built);
/* Notes for the next server what a session holds (VAL NULL: no more). It is committed at the next tick, at the latest. */
void commit_note(struct volume *v, const struct meta_key *k, const void *val, size_t len);
/* Comes before an answer that relies on a note. -EREMCHG: they cannot be committed now, and stay. */
int commit_notes(struct volume *v);
/* As commit_txn(), with the notes in the same record. */
int commit_with_notes(struct volume *v, int built);
/* Does any session have INO open, as far as is known yet? CTX: the volume. */
bool commit_is_open(void *ctx, uint64_t ino);

#endif
