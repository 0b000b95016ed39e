/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An encoded configuration, and the deltas between two of them. A delta is the newer encoding
 * compressed by zstd with the older as its dictionary, so a new field needs no code here.
 *
 * Deltas are packed as `config_delta` of wire/types.def, the oldest first. Pure.
 */
#ifndef CFS_CLUSTER_CONFIG_CONFIG_IMAGE_H
#define CFS_CLUSTER_CONFIG_CONFIG_IMAGE_H

#include "cluster/config/config.h"

/* Immutable, and counted by one thread. */
struct config_image {
	unsigned refs;
	const struct config *config;
	struct wire_blob bytes;
	uint8_t sha256[32];
};

/* These functions replace what SLOT holds, on success only. 0, -ENOMEM or config_decode()'s. */
int config_image_encode(const struct config *c, struct config_image **slot);
int config_image_decode(const struct wire_blob *bytes, struct config_image **slot);
/* Skips the deltas that the image has already. -ESTALE: the others are for another image. */
int config_image_patch(const struct wire_blob *deltas, struct config_image **slot);
/* IMAGE may be NULL. */
void config_image_set(struct config_image **slot, struct config_image *image);

/* Appends one delta to W. 0 or -ENOMEM. */
int config_image_diff(const struct config_image *from, const struct config_image *to,
		      struct wire_writer *w);
/* The end of DELTAS from the one that starts at VERSION; empty if none does. */
struct wire_blob config_deltas_since(const struct wire_blob *deltas, uint64_t version);

#endif
