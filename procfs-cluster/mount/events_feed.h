/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Collects the events of all nodes in one ring, for the readers of cluster/events. A feed that is
 * stopped sends nothing and has no timer. See docs/design/events.md.
 */
#ifndef CFS_PROCFS_EVENTS_FEED_H
#define CFS_PROCFS_EVENTS_FEED_H

#include "cluster/events/event_ring.h"
#include "procfs-cluster/query/remote.h"

struct events_feed;

struct events_feed_conf {
	const struct subtree_host *host;
	struct remote *remote;
	struct event_ring *ring;
	/* The ring may have new events, or the feed may have become current. */
	void (*changed)(void *ctx);
	void *ctx;
};

int events_feed_new(const struct events_feed_conf *conf, struct events_feed **ret_feed);
/* When no call is under way. */
void events_feed_free(struct events_feed *f);
/* Asks all nodes now, and follows them from then on. `changed` is called later. */
void events_feed_refresh(struct events_feed *f);
/* Since the last refresh each node has answered, or the ring says that it cannot be asked. */
bool events_feed_is_current(const struct events_feed *f);
/* Also empties the ring. */
void events_feed_stop(struct events_feed *f);

#endif
