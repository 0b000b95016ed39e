/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A definition has its nodes twice, in the same order: by name in its text, and by id. A renamed
 * node keeps its id, and a machine that replaces a removed node takes its name. Pure.
 */
#ifndef CFS_MIGRATE_DECLARED_NODE_LIST_H
#define CFS_MIGRATE_DECLARED_NODE_LIST_H

#include "migrate/declared/unit.h"

/* Makes the key Nodes of U, which is JOB's, and RET_IDS fit C. True if either has changed. */
bool node_list_renew(const struct config *c, const struct config_job *job, struct unit *u,
		     struct wire_u32s *ret_ids);
/* Appends to CHANGES a job_change that stores this, unless JOB needs none. */
void node_list_put_change(const struct config *c, const struct config_job *job,
			  struct wire_writer *changes);

/*
 * Changes when SELF has to look at the lists again: when it is new or renamed. The first node that
 * is up also follows all others, since they may be down, or miss a name that they had only briefly.
 */
uint64_t node_list_stamp(const struct config *c, uint32_t self);

#endif
