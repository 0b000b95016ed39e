/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The latest moves of this node's balancer, and /cluster/proc/cluster/decisions. */
#ifndef CFS_MIGRATE_BALANCE_DECISIONS_H
#define CFS_MIGRATE_BALANCE_DECISIONS_H

#include "common/text.h"
#include "migrate/guest/context.h"

struct decision {
	uint32_t cpid;
	uint32_t owner; /* only this user and root see the name, and why a move failed */
	char name[16];
	char from[CONFIG_NAME_MAX], to[CONFIG_NAME_MAX];
	char why[400];
	char failure[REASON_MAX]; /* "": it moved */
	int64_t time;
};

/* Sets svc->decisions. 0 or -ENOMEM. */
int decisions_start(struct service *svc);
/* Sets the time, and also writes the decision to the log. */
void decisions_add(struct service *svc, const struct decision *d);
/* Answers RQ, a balance_file of user UID, with the decisions of all nodes. */
void decisions_reply(struct service *svc, struct rpc_req *rq, uint32_t uid);
/*
 * ALL has each node's lines in their order, then an empty line; a NUL follows it. Appends the
 * newest of them to OUT, merged by time.
 */
int decisions_merge(struct text all, struct wire_writer *out);

#endif
