/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A checkpoint has the groups of its processes. Its user may have left some since, and a restart
 * must not give those back. Blocking.
 */
#ifndef CFS_MIGRATE_DUMP_FORMER_GROUPS_H
#define CFS_MIGRATE_DUMP_FORMER_GROUPS_H

#include "migrate/process/rights.h"

/* The groups that an ordinary user has now. All zeros stands for root, which has all. */
struct present_groups {
	uint32_t uid, gid;
	gid_t *v;
	size_t nr;
};

/* Those of CALLER, and those that a new login would have. The caller frees RET->v. 0 or -ENOMEM. */
int present_groups_find(const struct rights *caller, struct present_groups *ret);

/* The present primary group takes the place of a former one. */
void former_groups_drop(const struct present_groups *now, uint32_t *gid, struct wire_u32s *groups);
/* The same in the images, for the processes and their local files, or for a virtual machine. 0 or
 * -errno. */
int former_groups_drop_in_images(const struct present_groups *now, const char *images_path);

#endif
