/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What people are told of usage and limits. Reads the store, and any thread may do so: to name a tree its parents' names are
 * looked through, and a check reads all inodes.
 */
#ifndef CFS_FS_QUOTA_LIST_H
#define CFS_FS_QUOTA_LIST_H

#include "fs/quota.h"
#include "wire/message.h"

/* What CRED may know of, as quota_list of wire/messages.def has it. SERVED_MS: now, by the filesystem's clock. */
int quota_list(struct store *s, const struct wire_cred *cred, uint64_t served_ms, uint64_t from, struct wire_writer *rows,
	       struct msg_quota_list_rep *ret_rep);
/* The same for quota_check. ROWS is not in the reply yet. */
int quota_check(struct store *s, struct wire_writer *rows, struct msg_quota_check_rep *ret_rep);

#endif
