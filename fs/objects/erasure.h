/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Reed-Solomon codes, computed by ISA-L. An object is cut into K equal pieces, the last ones padded
 * with zeros. These are the shards 0 to K - 1, and M parity shards follow. The Cauchy matrix is
 * disk format. Any thread.
 */
#ifndef CFS_FS_OBJECTS_ERASURE_H
#define CFS_FS_OBJECTS_ERASURE_H

#include "cluster/config/config_stripe.h"

static inline uint32_t erasure_shard_len(uint32_t code, uint32_t size)
{
	return (size + CODE_K(code) - 1) / CODE_K(code);
}

/*
 * Computes the shards that have a buffer in WANTED from the first K that have one in KNOWN. Both
 * are indexed by slot. Each buffer stands for the same LEN bytes of its shard. -EINVAL: fewer are
 * known.
 */
int erasure_compute(uint32_t code, const uint8_t *const known[CODE_WIDTH_MAX],
		    uint8_t *const wanted[CODE_WIDTH_MAX], uint32_t len);
/* All shards of the object, one behind the other. Free the result. NULL: there is no memory. */
uint8_t *erasure_encode(uint32_t code, const void *bytes, uint32_t size);

#endif
