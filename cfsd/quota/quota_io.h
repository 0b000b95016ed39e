/* SPDX-License-Identifier: GPL-2.0-or-later */
#ifndef CFS_CFSD_QUOTA_IO_H
#define CFS_CFSD_QUOTA_IO_H

#include "cfsd/volume/request.h"

/* From time to time, notes the filesystem's own clock and retries the requests in WAIT_USAGE. */
void quota_io_tick(struct volume *v);
/* A request has been over ID's limit since SINCE_MS. Is something of the same user, group or tree about to go? */
bool quota_io_is_coming(struct volume *v, const struct quota_id *id, uint64_t since_ms);
/*
 * R does not fit ID's limit, or the disk if ID is NULL. Does a removed file count against that only
 * because a mount is absent? Then R belongs in WAIT_USAGE until the mount is back or has expired.
 */
bool quota_io_awaits_absent(struct request *r, const struct quota_id *id);
/* R tells or limits the usage. Are files that were removed before it came about to be freed? */
bool quota_io_awaits_removed(struct request *r);
/* A request is about to be refused by ID's limit. */
void quota_io_refused(struct volume *v, const struct quota_id *id);
/* A worker runs R's operation, and R is answered then. 0 or -errno: neither happens. */
int quota_io_answer(struct request *r);

#endif
