/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds the keys that a returning replica has to fetch, so that its resync costs what has changed.
 * They are those that its own journal or the primary's names after the last position that both
 * have, and the keys S. So the uncommitted changes of a former primary are undone too.
 *
 * After a power loss, here or at the primary, the files with unsynced writes are added (salvage.h).
 */
#ifndef CFS_CFSD_REPLICA_CATCH_UP_H
#define CFS_CFSD_REPLICA_CATCH_UP_H

#include "cfsd/repair/salvage.h"
#include "cfsd/volume/volume.h"

struct catch_up {
	struct wire_logpos former, until; /* this replica's position, and the primary's */
	struct wire_logpos common, listed; /* The primary has listed the keys between these. */
	bool has_lost_power, has_listed;
	struct batch keys; /* as deletions; sorted and unique up to `sorted_len` */
	size_t sorted_len, fetched_len;
	struct doubted_files doubted;
	struct wire_writer since;
};

/* Before the store is marked as being copied. NULL: it needs a full resync. */
struct catch_up *catch_up_new(struct volume *v, struct wire_logpos until);
void catch_up_free(struct catch_up *c);

/* ---- the list of keys. -ENODATA from any step: it cannot be made, and the resync is a full one.
 */

/* Fills in the next question to the primary. */
int catch_up_ask(struct catch_up *c, struct store *s, struct msg_copy_changes_req *req);
int catch_up_take(struct catch_up *c, const struct msg_copy_changes_rep *rep);
/* In a worker, after each answer. 1: the primary has more. */
int catch_up_merge(struct catch_up *c, struct store *s);
/* In a worker, after the salvage, which may have doubted more files. */
int catch_up_finish(struct catch_up *c);

/* ---- fetching them ---- */

/* The next keys to ask for; none at the end. */
struct wire_blob catch_up_next_keys(const struct catch_up *c);
/* Takes the next of those keys off the list. False: it is not the one of ITEM. */
bool catch_up_note_fetched(struct catch_up *c, const struct batch_item *item);

/* ---- the primary's side ---- */

void catch_up_serve_changes(struct request *r);
void catch_up_serve_values(struct request *r);

#endif
