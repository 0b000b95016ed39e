/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The records that give a file the contents that it has in a delta's target. */
#ifndef CFS_FS_STREAM_SEND_CONTENTS_H
#define CFS_FS_STREAM_SEND_CONTENTS_H

#include "fs/stream/delta.h"
#include "fs/stream/stream.h"

/* IN->base.size is 0 for a new file. Only bytes that differ from the base are sent, or shared.
 * FLAGS are those of stream_send(). */
int send_contents(const struct delta *d, struct delta_inode *in, unsigned flags,
		  const struct stream_sink *sink);

#endif
