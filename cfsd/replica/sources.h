/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What healing, repair and scrub have in common: which replicas can be asked, when an attempt is
 * repeated, and how long a request waits for one.
 */
#ifndef CFS_CFSD_SOURCES_H
#define CFS_CFSD_SOURCES_H

#include "cfsd/store/store_length.h"
#include "cfsd/volume/errand.h"

/* Is this replica what its position says, apart from the damage that checks can find? */
bool source_is_trusted(const struct volume *v);
/* The same, and may it answer a question that has come on CONN? */
bool source_may_answer(const struct volume *v, const struct rpc_conn *conn);
/* The connection on which records go to NODE or come from it; NULL if none do. */
struct rpc_conn *source_conn(const struct volume *v, uint32_t node);
/* The same, also for a member that is in a resync. */
struct rpc_conn *source_any_conn(const struct volume *v, uint32_t node);
/* NODE's bit in a round; 0 if it is no member. */
uint32_t source_bit(const struct volume *v, uint32_t node);

/* Sends the request to the next member that ROUND has not asked. False: there is none. */
bool source_ask_next(struct volume *v, struct source_round *round, enum msg_type type,
		     const void *req, struct errand e);
/*
 * Was the answer read at a position between this replica's at the question and now? Then it holds
 * here too, unless a record in that time has touched the bytes.
 */
bool source_is_current(struct volume *v, const struct errand *e, struct wire_logpos pos);
/* Each thing that the store lacks, in turn, and its attempts. NULL: there is none. */
typedef void *source_next_fn(struct store *s, const struct heal_attempts **ret_attempts);
/* Looks at a few of them, and returns the first whose next attempt is due, or NULL. */
void *source_next_due(struct volume *v, source_next_fn *next);
/* Ends a round that has brought nothing. True: it is news that no replica has the bytes. */
bool source_fail(struct volume *v, const struct source_round *round, struct heal_attempts *a);
/* Shall R wait for the bytes? *RET_IS_URGENT: the next attempt shall begin now. */
bool source_is_worth_waiting(struct request *r, const struct heal_attempts *a, bool *ret_is_urgent);

#endif
