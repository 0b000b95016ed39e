/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Why a filesystem is not served, and the remedy. Pure. */
#ifndef CFS_CLI_OUTAGE_H
#define CFS_CLI_OUTAGE_H

#include "cluster/config/config.h"

enum { OUTAGE_TEXT_MAX = 288 };

/* What the node that the configuration names as the server says. EMPTY: its replica is gone. */
enum serving { SERVING_UNKNOWN, SERVING_YES, SERVING_NO, SERVING_EMPTY };

struct outage {
	char reason[OUTAGE_TEXT_MAX]; /* a clause */
	char remedy[OUTAGE_TEXT_MAX]; /* whole sentences */
};

/* STATUS is the field of that name in the server's answer to `fs_stat`. */
enum serving serving_by_status(const char *status);
/* C is of a cluster that has a quorum. False: FS is served, or not known to be unserved. */
bool outage_find(const struct config *c, const struct config_fs *fs, enum serving serving,
		 struct outage *ret_outage);

#endif
