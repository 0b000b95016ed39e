/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A *patch* has the bytes of a short range between two parts of a file, which no data volume has.
 * A list of patches is wire format: for each a u64 offset and a blob, in the order of the file.
 */
#ifndef CFS_FS_OBJECTS_PATCHES_H
#define CFS_FS_OBJECTS_PATCHES_H

#include "wire/codec.h"

/* Adds a patch to LIST, and returns the place for its bytes. NULL: no memory. */
uint8_t *patches_add(struct wire_writer *list, uint64_t off, uint32_t len);
/*
 * Copies what LIST has of the range OFF..END into BUF, which stands for that range or is NULL.
 * Returns the number of those bytes.
 */
uint64_t patches_apply(struct wire_blob list, uint64_t off, uint64_t end, uint8_t *buf);

#endif
