/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Lets the standby's epoch run. It rolls the job's files back, and replays the recording to this
 * node as a move, so that a takeover has all the checks of a move.
 */
#ifndef CFS_MIGRATE_PAIR_PROMOTION_H
#define CFS_MIGRATE_PAIR_PROMOTION_H

#include "migrate/pair/pairs.h"
#include "migrate/pair/recording.h"
#include "migrate/pair/replica.h"

/* The caller sets the first group of members, and zeroes the others. */
struct promotion {
	struct service *svc;
	uint64_t term, epoch;
	uint32_t primary;
	struct job_identity identity;
	struct wire_reader recording;
	struct replica *replica; /* is emptied */
	void (*done)(void *ctx); /* the outcome has been reported */
	void *ctx;

	uv_work_t work;
	enum msg_type type; /* of the request under way */
	struct recorded next;
	struct msg_move_begin_req begin;
	struct msg_pages_open_req open;
	struct msg_pages_put_req put;
	struct msg_move_decide_req decide;
	bool has_page_list; /* CRIU then needs cfs-pages, even if the list is empty */
	uint8_t *batch;
	char reason[REASON_MAX]; /* of the failure */
};

void promotion_start(struct promotion *p);
/* Reports that there is no takeover. `done` is not called. */
void promotion_decline(struct promotion *p, const char *reason);

#endif
