/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A sink that counts records and bytes for another, and shows them on a terminal. */
#ifndef CFS_CLI_SNAPSHOT_PROGRESS_H
#define CFS_CLI_SNAPSHOT_PROGRESS_H

#include "fs/stream/stream.h"

struct progress {
	const char *title;
	struct stream_sink next;
	uint64_t nr_inodes, nr_bytes, shown_ns;
};

int progress_put(void *progress, const struct stream_record *rec);

#endif
