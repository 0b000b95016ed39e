/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A supervisor's side of the node that takes its place if it dies (docs/design/restarts.md). */
#ifndef CFS_MIGRATE_STANDBY_LINK_H
#define CFS_MIGRATE_STANDBY_LINK_H

#include "cluster/client/peers.h"
#include "migrate/deputy/restart.h"

struct standby_link {
	struct peers *peers;
	void (*answered)(void *ctx);
	void *ctx;
	struct msg_job_standby_req record; /* the supervisor keeps it current */

	struct standby_view view;
	uint32_t node; /* the standby, or the node that was tried last */
	uint32_t known_count; /* the standby knows of this restart */
	bool has_taken_over;
	bool is_asking;
	struct msg_job_standby_req asked;
	uint64_t asked_at, stamp;
};

/* Sends the record, after choosing a standby other than SELF if there is none. */
void standby_link_beat(struct standby_link *l, const struct config *c, uint32_t self);
/* The standby answers, and lacks a part of the record that must not wait for the next beat. */
bool standby_link_has_news(const struct standby_link *l);

#endif
