/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * CRIU takes the names of a tree's files when it dumps, and a checkpoint copies the files later. If
 * another program renames one in between, no restart could match the two. Blocking.
 */
#ifndef CFS_MIGRATE_DUMP_DUMPED_NAMES_H
#define CFS_MIGRATE_DUMP_DUMPED_NAMES_H

#include <limits.h>

#include "migrate/plan/plan.h"
#include "migrate/process/tree.h"

/*
 * Do the files of the stopped TREE still have the names that its images have? 0; -EBUSY: the one
 * that is RET_PATH now has not; or another -errno.
 */
int dumped_names_check(const char *images_path, const struct tree *tree,
		       const struct plan_devs *cfs, char ret_path[PATH_MAX]);

#endif
