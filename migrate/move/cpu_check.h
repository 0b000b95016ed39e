/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The processor check of moves and restarts: the history's file, and the question to the target. */
#ifndef CFS_MIGRATE_CPU_CHECK_H
#define CFS_MIGRATE_CPU_CHECK_H

#include "migrate/guest/context.h"

/* Reads the history in the directory DIR. *RET_HISTORY is malloc'ed, or NULL if there is none. */
int cpu_history_load(int dir, char **ret_history);
/* The history of a tree that runs here, in GUEST or (NULL) on the node itself. 0 or -errno. */
int cpu_history_of(const struct guest *guest, char **ret_history);
/* DIR must have none yet. 0 or -errno. */
int cpu_history_store(int dir, const char *history);

/*
 * Judges the answer of NODE to cpu_features. Returns 0 if the job may go there, -EOPNOTSUPP with
 * RET_REASON if it may not, or STATUS if there was no answer.
 */
int cpu_check_answer(const char *history, const char *node, int status,
		     const struct msg_cpu_features_rep *rep, char ret_reason[REASON_MAX]);
void cpu_check_handlers(struct service *svc);

#endif
