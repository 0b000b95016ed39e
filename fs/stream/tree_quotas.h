/* SPDX-License-Identifier: GPL-2.0-or-later */
/* After a rollback or a receive: gives the tree quotas of removed directories back to their paths.
 */
#ifndef CFS_FS_STREAM_TREE_QUOTAS_H
#define CFS_FS_STREAM_TREE_QUOTAS_H

#include "fs/stream/calls.h"

enum tree_outcome {
	TREE_RESTORED,
	TREE_GONE, /* no directory has the path */
	TREE_UNKNOWN, /* the limits were not recorded */
	TREE_TOO_DEEP, /* no request can hold the path, and QUOTA has only its end */
};

typedef void (*tree_report_fn)(void *ctx, enum tree_outcome outcome,
			       const struct wire_quota *quota);

/*
 * Looks at the directories of snapshot ID that had a quota and have been removed. A live directory
 * with the same path gets the limits, unless it has a quota already. FN hears of all but those.
 */
int tree_quotas_restore(const struct fs_calls *calls, uint32_t id, tree_report_fn fn, void *ctx);

#endif
