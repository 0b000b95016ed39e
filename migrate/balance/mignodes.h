/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Lists of the nodes that processes may move to. A process holds only the id of its list
 * (mobility.h), which is a hash of the list. Each node keeps the lists of its processes as files
 * in its run directory, and sends them along with a process.
 */
#ifndef CFS_MIGRATE_BALANCE_MIGNODES_H
#define CFS_MIGRATE_BALANCE_MIGNODES_H

#include "migrate/guest/context.h"

enum { MIGNODES_MAX = 1024, MIGNODES_PER_USER = 256 };

struct mignodes {
	size_t nr; /* 0: all nodes */
	uint32_t ids[MIGNODES_MAX]; /* sorted */
};

/* Names, ids and ranges of ids, or "all". 0, or -EINVAL and the reason. */
int mignodes_parse(const struct config *c, const char *text, struct mignodes *ret,
		   char ret_reason[REASON_MAX]);
bool mignodes_allow(const struct mignodes *list, uint32_t node);

/* Appends the list in the form of files and messages: a count and the ids, le32 each. */
void mignodes_put(struct wire_writer *w, const struct mignodes *list);
int mignodes_get(struct wire_reader *r, struct mignodes *ret);

/* Counts against user UID. -EDQUOT: that user has too many lists in use. */
int mignodes_store(const char *run_dir, const struct mignodes *list, uint32_t uid,
		   uint64_t *ret_id);
/* Id 0 gives all nodes. */
int mignodes_load(const char *run_dir, uint64_t id, struct mignodes *ret);

#define MIGNODES_UNKNOWN \
	"this node does not have the process's list of allowed nodes: write its file mignodes " \
	"again"

#endif
