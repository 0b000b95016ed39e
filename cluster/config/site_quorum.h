/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What corosync says on a node whose cfsd runs with --quorum=corosync. Each node keeps its own
 * entry of the configuration current.
 */
#ifndef CFS_CLUSTER_SITE_QUORUM_H
#define CFS_CLUSTER_SITE_QUORUM_H

#include <stdbool.h>
#include <stdint.h>

#define SITE_QUORUM_LEVEL 8u

/* Values are wire and disk format. */
enum site_quorum {
	SITE_QUORUM_OFF = 0,
	SITE_QUORUM_QUORATE = 1,
	SITE_QUORUM_INQUORATE = 2,
	SITE_QUORUM_ABSENT = 3,
	SITE_QUORUM_SILENT = 4,
	SITE_QUORUM_NO_PROVIDER = 5,
	NR_SITE_QUORUM,
};

struct site_quorum_source {
	/* Called on the cluster thread, so it must not block. NULL: SITE_QUORUM_OFF. */
	enum site_quorum (*get)(void *ctx);
	void *ctx;
};

static inline enum site_quorum site_quorum_get(const struct site_quorum_source *source)
{
	return source->get ? source->get(source->ctx) : SITE_QUORUM_OFF;
}

static inline bool site_quorum_allows(enum site_quorum q)
{
	return q == SITE_QUORUM_OFF || q == SITE_QUORUM_QUORATE;
}

struct config;

/* NODE may not serve, because of what its corosync says. */
bool site_quorum_bars(const struct config *c, uint32_t node);
const char *site_quorum_name(enum site_quorum q);
/* For a state that allows no service: a clause, and a sentence. */
const char *site_quorum_reason(enum site_quorum q);
const char *site_quorum_remedy(enum site_quorum q);

#endif
