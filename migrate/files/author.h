/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tells the mounts whose changes count as those of a saved job (cluster/local/authors.h). Blocking.
 */
#ifndef CFS_MIGRATE_FILES_AUTHOR_H
#define CFS_MIGRATE_FILES_AUTHOR_H

#include "cluster/local/authors.h"

/* As authors_set(), in force on return. -EOPNOTSUPP: a mount of CFS_TYPE is of an earlier release.
 */
int author_give(const char *cfs_type, pid_t pid, uint32_t author);
/* The processes of AUTHOR may have mapped FILE before they got that. */
void author_adopt(int file, uint32_t author);

#endif
