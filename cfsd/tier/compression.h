/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The compressed form of an object in a tier: one zstd frame, and zeros up to a length that
 * object_size_fits() accepts. Both functions work on a buffer with room for the seal. Any thread.
 */
#ifndef CFS_CFSD_TIER_COMPRESSION_H
#define CFS_CFSD_TIER_COMPRESSION_H

#include "wire/codec.h"

/* False: it would not save an eighth, and BODY is unchanged. */
bool tier_compress(struct wire_writer *body);
/* 0, -ENOMEM or -EIO. */
int tier_decompress(struct wire_writer *body);

#endif
