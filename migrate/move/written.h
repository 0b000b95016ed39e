/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks cfs-job about the files outside CFS that its job has written (migrate/job/job_written.h). */
#ifndef CFS_MIGRATE_MOVE_WRITTEN_H
#define CFS_MIGRATE_MOVE_WRITTEN_H

#include "migrate/guest/guest.h"

struct source;
struct target;

/* G need not run yet. It is watched until it is not paired any more. */
void written_watch(const struct guest *g);
/* Says that the job has written PATH. */
void written_describe(const char *path, char ret_reason[REASON_MAX]);
/* From the answer to JOB_PAIR_WRITTEN. "": there is no such obstacle. */
void written_explain(int status, const struct job_packet *rep, char ret_reason[REASON_MAX]);
/* A job that moves keeps its local files, so the list moves too. */
void written_save(struct source *s);
void written_restore(const struct target *t);

#endif
