/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sends the data of an epoch to the standby, in pieces that leave room for heartbeats. */
#ifndef CFS_MIGRATE_PAIR_UPLOAD_H
#define CFS_MIGRATE_PAIR_UPLOAD_H

#include "migrate/guest/context.h"

struct upload_conf {
	struct service *svc;
	uint64_t term;
	uint32_t standby;
	/* -EAGAIN: the standby has refused this epoch, and has kept the pages. */
	void (*failed)(void *ctx, int error, const char *reason);
	void *ctx;
};

/* The buffers must live until `then`, `failed` or upload_free(). The first two are emptied. */
struct upload_order {
	struct wire_writer *pages;
	struct wire_writer *recording; /* may be NULL */
	const struct wire_writer *page_list; /* NULL: no pair_commit follows */
	uint64_t epoch;
	void (*then)(void *ctx);
};

struct upload;

/* NULL: no memory. */
struct upload *upload_new(const struct upload_conf *conf);
void upload_start(struct upload *u, const struct upload_order *order);
/* At any time; no callback follows. */
void upload_free(struct upload *u);

#endif
