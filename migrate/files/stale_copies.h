/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The warning for a job that works on copies of its local files (private.h). */
#ifndef CFS_MIGRATE_STALE_COPIES_H
#define CFS_MIGRATE_STALE_COPIES_H

#include "migrate/files/private.h"

/*
 * Names some of the regular FILES, SQLite databases first. Logs are kept up to date, and /dev/shm
 * is a copy after any move, so neither counts. RET_TEXT is "" if no file does.
 */
void stale_copies_describe(struct private_file *files, char *ret_text, size_t size);

#endif
