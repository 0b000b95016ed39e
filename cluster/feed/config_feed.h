/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The two ends of a stream of configurations. The sender keeps the latest deltas, and sends the
 * whole configuration only to a receiver that they do not fit. Pure; zeros are the initial state.
 */
#ifndef CFS_CLUSTER_CONFIG_CONFIG_FEED_H
#define CFS_CLUSTER_CONFIG_CONFIG_FEED_H

#include "cluster/feed/config_image.h"

#define CONFIG_DELTAS_LEVEL 8

struct config_feed {
	struct config_image *head;
	struct wire_writer deltas; /* that lead to the head */
};

void config_feed_release(struct config_feed *f);
/* Makes IMAGE the head. DELTAS lead there from the old head; NULL: they are computed. */
void config_feed_push(struct config_feed *f, struct config_image *image,
		      const struct wire_blob *deltas);
/* Makes C the head. 0 or -ENOMEM. */
int config_feed_advance(struct config_feed *f, const struct config *c);
/* For a receiver that has version BASE, or 0. One result is empty; the other is borrowed. */
void config_feed_get(const struct config_feed *f, uint64_t base, struct wire_blob *ret_whole,
		     struct wire_blob *ret_deltas);

struct config_cursor {
	struct config_image *image; /* the last one received */
	bool needs_whole;
};

void config_cursor_release(struct config_cursor *cur);
/* The base to ask with. A new cursor starts at OWN. */
uint64_t config_cursor_base(struct config_cursor *cur, const struct config *own);
/* Updates the image. After -ESTALE, ask again. */
int config_cursor_take(struct config_cursor *cur, const struct wire_blob *whole,
		       const struct wire_blob *deltas);

#endif
