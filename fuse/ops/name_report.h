/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The mount's side of cluster/local/name_reports.h. */
#ifndef CFS_FUSE_NAME_REPORT_H
#define CFS_FUSE_NAME_REPORT_H

#include "cluster/local/name_reports.h"
#include "fuse/state/request.h"

/* Looks for the jobs that want reports. */
void name_report_start(struct mount *m);
/* Call it before the answer to RQ. The other arguments are the fields of struct name_report. */
void name_report(const struct request *rq, uint64_t event, fuse_ino_t node, const char *name);
/* Is NAME left out of the listing that RQ asks for? */
bool name_report_hides(const struct request *rq, const char *name);

#endif
