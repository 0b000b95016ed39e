/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Finds a closed file of the cluster to which a saved process has appended after its checkpoint. A
 * restart would repeat those appends. Without a supervisor nobody lists such files, so this looks
 * in the directories that the process works in. For a worker.
 */
#ifndef CFS_MIGRATE_MOVE_LOAD_CLOSED_H
#define CFS_MIGRATE_MOVE_LOAD_CLOSED_H

#include "migrate/move/load_files.h"

enum { LOAD_CLOSED_APPENDED = -EALREADY };

/*
 * OPEN has the inode numbers, as le64, of the files that were open for writing. The restart puts
 * back all of the directory RESTORED, which may be NULL. 0, LOAD_CLOSED_APPENDED with RET_PATH, or
 * another -errno.
 */
int load_closed_check(const struct load_files *all, struct wire_blob open, const char *restored,
		      char ret_path[PATH_MAX]);

#endif
