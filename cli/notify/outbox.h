/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The messages that targets have not taken yet, and which node's turn it is to send to each
 * target. Both are parts of a ledger (docs/design/notifications.md). Pure.
 */
#ifndef CFS_CLI_NOTIFY_OUTBOX_H
#define CFS_CLI_NOTIFY_OUTBOX_H

#include "cli/lib/json.h"
#include "cluster/config/config.h"

enum { OUTBOX_MAX = 32, OUTBOX_RETRY_MAX_S = 300 };

/* Who sends. */
struct sender {
	const struct config *config; /* NULL: the ledger is this node's own */
	uint32_t node;
	bool is_leader;
	uint64_t now_s;
	uint32_t retry_s; /* the shortest pause after a failure */
};

/* Takes MESSAGE, for the target ONLY, or with NULL for all that take messages. */
void outbox_add(json_t *ledger, const json_t *targets, const char *only, json_t *message);
/* The oldest message that TARGET has not taken, borrowed; or NULL. */
json_t *outbox_next(const json_t *ledger, const char *target);
bool outbox_has(const json_t *ledger, const char *target, const char *message_id);
/* TARGET is not to get that message any more; with NULL, none. */
void outbox_withdraw(json_t *ledger, const char *target, const char *message_id);
/* Forgets TARGET's turn, so that the leader tries it at once. */
void outbox_reset_turn(json_t *ledger, const char *target);
/* The object with "failures" and "error", borrowed; or NULL. */
json_t *outbox_turn(const json_t *ledger, const char *target);

bool outbox_is_due(const json_t *ledger, const char *target, const struct sender *s);
/* The sender stores this before it sends, which proves that its ledger is the newest. */
void outbox_claim(json_t *ledger, const char *target, const struct sender *s);
/* MESSAGE_ID is NULL for a heartbeat. */
void outbox_succeeded(json_t *ledger, const char *target, const char *message_id);
/* So many attempts follow each other without a pause: one on each node, and at least three. */
uint64_t outbox_first_tries(const struct config *c);
/*
 * Passes the turn to the next node, since a mail program or a route may be missing only here. With
 * ERROR NULL, the previous error stays.
 */
void outbox_failed(json_t *ledger, const char *target, const struct sender *s, const char *error);

#endif
