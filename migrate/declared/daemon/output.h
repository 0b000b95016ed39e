/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Carries the output of a run to its log, and reports the run's exit, which cfs-job tells after the
 * last byte. A thread does the writing, so a filesystem without a server holds up only the job.
 */
#ifndef CFS_MIGRATE_DECLARED_DAEMON_OUTPUT_H
#define CFS_MIGRATE_DECLARED_DAEMON_OUTPUT_H

#include "common/worker.h"
#include "migrate/declared/log_file.h"
#include "migrate/guest/guest.h"

struct output;

struct output_conf {
	struct service *svc;
	struct worker *writer;
	struct log_file log;
	/*
	 * The first process has ended, with STATUS as of wait(2). It is called again after the
	 * milliseconds that it returns, or never after 0.
	 */
	uint32_t (*exited)(void *ctx, int status, bool is_empty);
	void *ctx;
};

/* NULL: no memory. */
struct output *output_new(const struct output_conf *conf);
/* G runs here, or has left; NULL: it is gone. May be repeated. O may be NULL. */
void output_follow(struct output *o, const struct guest *g);
/* Adds a line of CFS to the log, with the date and the node. O may be NULL. */
void output_note(struct output *o, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Not before the guest is gone. What was read is still written. O may be NULL. */
void output_free(struct output *o);

#endif
