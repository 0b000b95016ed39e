/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds a closed file of the cluster to which a saved process has appended after its checkpoint. A
 * restart would repeat those appends. Without a supervisor nobody lists such files, so this looks
 * in the directories that the process works in. For a worker.
 */
#ifndef CFS_MIGRATE_DUMP_CLOSED_APPENDS_H
#define CFS_MIGRATE_DUMP_CLOSED_APPENDS_H

#include <errno.h>

#include "migrate/dump/reset.h"

enum { CLOSED_APPENDS_FOUND = -EALREADY };

/*
 * OPEN has the inode numbers, as le64, of the files that were open for writing. The restart puts
 * back all of the directory RESTORED, which may be NULL. 0, CLOSED_APPENDS_FOUND with RET_PATH, or
 * another -errno.
 */
int closed_appends_find(const char *images, struct wire_blob open, const char *restored,
			char ret_path[PATH_MAX]);

#endif
