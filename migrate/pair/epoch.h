/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Takes the epochs of one term and sends them to the standby, one at a time. */
#ifndef CFS_MIGRATE_PAIR_EPOCH_H
#define CFS_MIGRATE_PAIR_EPOCH_H

#include "migrate/pair/net_gate.h"
#include "migrate/pair/obstacles.h"
#include "migrate/pair/pairs.h"

struct criu_options;
struct source;

struct epochs_conf {
	struct service *svc;
	const char *job;
	struct pair_subject subject;
	uint64_t term;
	uint32_t standby;
	/* ERROR 0: the standby has it. -EAGAIN: the next one may succeed. Others end the term. */
	void (*done)(void *ctx, int error, const char *reason);
	void *ctx;
};

/* Of the last epoch that the standby has. */
struct epoch_figures {
	uint64_t number, pause_us, bytes;
};

struct epochs;

/* NULL: no memory. */
struct epochs *epochs_new(const struct epochs_conf *conf);
/* Looks for obstacles. Ends with `done`. */
void epochs_inspect(struct epochs *e);
/* Copies the memory while the job runs, before the first epoch. Ends with `done`. */
void epochs_copy_memory(struct epochs *e);
/* Takes an epoch, and releases the output before it. GATE may be NULL. Ends with `done`. */
void epochs_take(struct epochs *e, uint32_t epoch_ms, struct net_gate *gate);
struct epoch_figures epochs_figures(const struct epochs *e);
/* Did the last attempt fail because of the job itself, as it would with any standby? */
bool epochs_found_obstacle(const struct epochs *e);
/* Why a takeover would probably fail, although epochs succeed; "" if it would not. */
const char *epochs_doubt(const struct epochs *e);
/* `done` is not called any more, and the gate is not used. */
void epochs_cancel(struct epochs *e);
/* After epochs_cancel(). False: the job or its memory is still in use, so call this again later. */
bool epochs_try_free(struct epochs *e);

/* The stages of an epoch's source (transfer.h). */
int epoch_dump_options(struct source *s, struct criu_options *o);
void epoch_stopped(struct source *s);
void epoch_dumped(struct source *s);

#endif
