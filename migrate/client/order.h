/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Processes are the business of cfs-migrated: this command asks it (migrate/deputy/order.h), and becomes the stub of a job that it starts. */
#ifndef CFS_MIGRATE_CLIENT_ORDER_H
#define CFS_MIGRATE_CLIENT_ORDER_H

#include <stdbool.h>

#include "migrate/deputy/order.h"
#include "wire/message.h"

struct order_conf {
	const char *verb;
	const char *node; /* NULL: this one */
	enum msg_type type;
	const void *request; /* of that type */
	const struct wire_blob *bytes; /* not NULL: in place of `request` */
	unsigned level; /* of its newest field; the deputy sends what the cluster's level allows */
	unsigned streams, tty; /* as of struct run_order */
	unsigned flags; /* as of struct run_order */
	bool plain, show_pid, show_addresses;
	bool may_warn; /* no script reads standard error as data */
	const char *local_cwd; /* not NULL: warn if the job starts on a node that has another directory of this name */
	const char *tied_by; /* not NULL: warn that --restart does not cover the death of this node, for this reason */
	/* May be NULL. Returns when the answer or the end is the next thing to read from SOCK. */
	void (*wait)(void *ctx, int sock);
	void (*started)(void *ctx, uint32_t cpid); /* may be NULL */
	void *ctx;
	const char *if_no_command; /* not NULL: the reason to show if the node lacks the command */
	bool is_quiet; /* the caller shows the reason of a refusal, with order_print_refusal() */
};

/* Asks. The socket, when the answer is good; else -1, and ANSWER's error, and why is said. */
int order_ask(const struct order_conf *conf, struct run_answer *ret_answer);
void order_print_refusal(const struct order_conf *conf, const struct run_answer *answer);
/* Of a job. Returns only when it could not be started: the exit status, and why is said. */
int order_job(const struct order_conf *conf);
/* The same for a job_start with ADDRESSES as in job_start_ip ("": none), or with up to RESTARTS restarts. */
int order_wrapped_job(const struct order_conf *start, const char *addresses, uint32_t restarts);

#endif
