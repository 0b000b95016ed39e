/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The primary's side of a term: the time for which a job has one particular standby. */
#ifndef CFS_MIGRATE_PAIR_TERM_H
#define CFS_MIGRATE_PAIR_TERM_H

#include "migrate/pair/epoch.h"

struct term_conf {
	struct service *svc;
	char job[JOB_ID_MAX];
	struct pair_subject subject;
	struct job_identity identity;
	uint32_t standby, epoch_ms;
	/* The standby has its first epoch. */
	void (*protects)(void *ctx);
	/* The job runs alone, has ended or was replaced. The term must not be used any more. */
	void (*ended)(void *ctx, const char *reason, bool depends_on_standby);
	void *ctx;
};

/* NULL: no memory. The callbacks come later. */
struct term *term_start(const struct term_conf *conf);
/* Ends the term ID, which an earlier cfs-migrated has left. */
struct term *term_adopt(const struct term_conf *conf, uint64_t id);
/* `ended` follows, with the first REASON that the term got. */
void term_leave(struct term *t, const char *reason);
/* Number 0: the job is not protected. */
struct epoch_figures term_figures(const struct term *t);
/* Why it is ending; "" if it is not. */
const char *term_reason(const struct term *t);
/* As epochs_doubt(). */
const char *term_doubt(const struct term *t);
/* The job waits for the cluster's decision. */
bool term_is_deciding(const struct term *t);
bool term_exists(const struct service *svc, uint64_t id);

#endif
