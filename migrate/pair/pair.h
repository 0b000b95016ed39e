/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A paired job on its primary: it gets one term after the other, for as long as it runs here. */
#ifndef CFS_MIGRATE_PAIR_PAIR_H
#define CFS_MIGRATE_PAIR_PAIR_H

#include "migrate/pair/pairs.h"

struct source;

struct pair_wish {
	uint32_t epoch_ms; /* 0: the job is not paired any more */
	uint32_t standby; /* 0: any node */
	/* May be NULL. Called once: when the wish is met, or with the reason why it is not. */
	void (*done)(void *ctx, int error, const char *reason);
	void *ctx;
	bool is_late; /* the job has run unwatched, and may have written local files */
};

/* G need not run yet. */
void pair_set(struct guest *g, const struct pair_wish *wish);
/* 0: G is NULL or not paired. */
uint32_t pair_epoch_ms(const struct guest *g);
/* Was G paired by a wish that `is_late`? */
bool pair_is_late(const struct guest *g);
/* The contents of the file `pair`. A reason can name the files of the job. */
void pair_describe(const struct guest *g, bool with_reason, struct wire_writer *out);
/* Holds the stage of the move S until its paired job has no term. None begins until S has ended. */
void pair_yield_to_move(struct source *s);
void pair_move_ended(const struct source *s);
/* Asks the jobs of an earlier cfs-migrated whether they are paired. */
void pairs_adopt(struct service *svc);
void pairs_tick(struct service *svc);

#endif
