/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Regular files in epoll sets. The kernel accepts every FUSE file there, as always ready, so a job
 * that is away can add its local files. Go adds each file that it opens. The same file at home, or
 * a copy of it, gives EPERM, on which CRIU's restore would fail.
 *
 * So a return or a checkpoint drops the entries that have nothing more to report, and is refused
 * for the others. Both functions run in a worker, and add to REASONS.
 */
#ifndef CFS_MIGRATE_EPOLL_FILES_H
#define CFS_MIGRATE_EPOLL_FILES_H

#include "migrate/move/transfer.h"

void epoll_files_check(struct source *s, struct reasons *reasons);
/* Checks the stopped tree again, and edits its images. */
void epoll_files_drop(struct source *s, struct reasons *reasons);

#endif
