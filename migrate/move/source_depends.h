/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Lists what a tree needs from other nodes (migrate/plan/depends.h), as a part of its plan. */
#ifndef CFS_MIGRATE_SOURCE_DEPENDS_H
#define CFS_MIGRATE_SOURCE_DEPENDS_H

#include "migrate/move/source.h"
#include "migrate/plan/plan.h"

/* [worker] Adds the files of the home node that TREE uses, and the streams that its root hides. */
void source_depends_add_files(const struct plan_conf *conf, const struct tree *tree);
/* Adds the terminal, the pipes, the parent, and what the transfers know. PIPES: of plan_conf. */
void source_depends_add(struct service *svc, const struct source_params *p, const struct tree *tree,
			const uint64_t pipes[3]);
/*
 * One "kind node detail" per line, without the lines for node TARGET; IS_BRIEF leaves out the
 * details. The caller frees the result. NULL: out of memory.
 */
char *source_depends_format(struct service *svc, const struct depends *d, uint32_t target,
			    bool is_brief);

#endif
