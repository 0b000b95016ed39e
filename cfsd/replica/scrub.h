/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A scrub reads all metadata and all file data on every replica, while the filesystem is in use.
 * The server compares the results, gives checksums to blocks without one, and waits for the repair
 * of damaged ones. See docs/design/checksums.md.
 */
#ifndef CFS_CFSD_SCRUB_H
#define CFS_CFSD_SCRUB_H

#include "cfsd/volume/request.h"
#include "common/encoding/json.h"

/*
 * Runs the request scrub_control. SCHEDULE_PROBLEM and the fields of MORE are for the reply
 * (wire/scrub.h). Both may be NULL.
 */
void scrub_control(struct request *r, const char *schedule_problem, json_t *more);
void scrub_tick(struct volume *v);
/* Begins one for removal_check.h, or hurries the one that has to end first. */
void scrub_before_removal(struct volume *v);
bool scrub_is_running(const struct volume *v);
/* Frees what the volume has in memory of its scrubs. */
void scrub_forget(struct volume *v);
/* A job of the pump, so all records have been sent to the members before its messages are. */
bool scrub_step(struct volume *v);

#endif
