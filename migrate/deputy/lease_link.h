/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A supervisor's side of its job's lease (docs/design/restarts.md). */
#ifndef CFS_MIGRATE_LEASE_LINK_H
#define CFS_MIGRATE_LEASE_LINK_H

#include "cluster/client/peers.h"
#include "migrate/deputy/restart.h"

struct lease_link {
	struct peers *peers;
	void (*answered)(void *ctx);
	void *ctx;
	bool is_paired;

	char job[JOB_ID_MAX];
	uint32_t node; /* that has the job, as far as is known */
	uint64_t stamp; /* of that node's last answer; 0: none */
	uint64_t heard_at;
	unsigned hops; /* moves that were followed since the job was last found */
	bool has_started;
	bool is_gone; /* that node says so */
};

enum lease_action { LEASE_ASK, LEASE_RENEW, LEASE_REVOKE };

/* The run COUNT of the command KEY may be on NODE from now on. */
void lease_link_begin(struct lease_link *l, uint64_t key, uint32_t count, uint32_t node);
/* NODE may be a guess. */
void lease_link_send(struct lease_link *l, const struct config_node *node,
		     enum lease_action action);
/* No process of the job runs any more. */
bool lease_link_has_ended(const struct lease_link *l);

#endif
