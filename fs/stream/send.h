/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes the records that turn one snapshot into another, from after the `begin` to the `end`.
 *
 * First the receiver finds what it will need, by its names in the base. Then all old names go; what
 * has none left and survives is put aside. Then the new names come, with the new files. So renames
 * need no order, and cannot form a cycle. Contents and attributes of the survivors come last.
 */
#ifndef CFS_FS_STREAM_SEND_H
#define CFS_FS_STREAM_SEND_H

#include "fs/stream/delta.h"
#include "fs/stream/stream.h"

/* Either id may be SNAPSHOT_EMPTY. -ESTALE: a snapshot was removed meanwhile. */
int stream_send(const struct fs_calls *calls, uint32_t base, uint32_t target, unsigned flags,
		const struct stream_sink *sink);

#endif
