/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Whether a copy of a declared job is to run, and where. All nodes derive the same from the
 * configuration, and so does the command that tells a user why a job does not run. Pure.
 */
#ifndef CFS_MIGRATE_DECLARED_COPY_RULES_H
#define CFS_MIGRATE_DECLARED_COPY_RULES_H

#include "common/text.h"
#include "migrate/declared/schedule.h"

enum copy_need {
	COPY_NEED_NOTHING, /* it has a holder, is stopped, or has ended for good */
	COPY_NEED_TIME, /* of its schedule */
	COPY_NEED_FILES, /* the root filesystem has no server */
	COPY_NEED_JOB, /* copy_awaited_job() */
	COPY_NEED_NODE, /* it is due */
};

enum copy_need copy_need(const struct config *c, const struct config_job *job, uint32_t index,
			 struct wall_clock now);
/* Is the next run a repetition of one that has ended? If so, it follows copy_delay_ms() later. */
bool copy_is_restarted(const struct config_job *job, const struct config_copy *copy);
uint32_t copy_delay_ms(const struct config_job *job, const struct config_copy *copy);
/* Does it serve, as far as C shows? */
bool copy_is_ready(const struct config *c, const struct config_copy *copy);
/* The name of a job that must be ready before JOB starts, and is not. It is empty if all are. */
struct text copy_awaited_job(const struct config *c, const struct config_job *job);
/* A filesystem that has no server, or NULL. */
const struct config_fs *copy_unserved_fs(const struct config *c);
/* Must the run on a holder end? The copies of a changed job take turns. */
bool copy_must_stop(const struct config *c, const struct config_job *job, uint32_t index);
/* Is a copy of JOB ready on a node that is neither NODE nor drained? */
bool copy_has_stand_in(const struct config *c, const struct config_job *job, uint32_t node);
/* May CFS end a run in order to start it on another node? Otherwise its work would stay undone. */
bool copy_may_restart(const struct config_job *job);
/* Must the run leave NODE? */
bool copy_must_leave(const struct config *c, const struct config_job *job, uint32_t index,
		     const struct config_node *node);

/* Chooses nodes for one copy after the other, and counts each choice as made. */
struct copy_placer {
	const struct config *config;
	uint32_t *extra; /* for each node: the copies that were placed there */
	uint64_t *costs; /* for each node, of the last copy; UINT64_MAX: it cannot go there */
};

/* 0 or -ENOMEM. */
int copy_placer_init(struct copy_placer *p, const struct config *c);
void copy_placer_release(struct copy_placer *p);
/* The best node, or 0 if there is none. EXCEPT is not chosen; 0: all may be. */
uint32_t copy_place(struct copy_placer *p, const struct config_job *job, uint32_t index,
		    uint32_t except);
/* How many nodes are better than NODE for the last copy; UINT32_MAX: it cannot go there. */
uint32_t copy_placer_rank(const struct copy_placer *p, const struct config_node *node);
/* copy_place() for one copy alone. */
uint32_t copy_best_node(const struct config *c, const struct config_job *job, uint32_t index,
			uint32_t except);

#endif
