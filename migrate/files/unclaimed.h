/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A checkpoint takes closed local files by their dates, so some may be another program's, such as
 * its lock (PRIVATE_UNCLAIMED). A restart must bring them back in case the job needs them. When the
 * job ends, those that it has not used go again. Blocking.
 */
#ifndef CFS_MIGRATE_FILES_UNCLAIMED_H
#define CFS_MIGRATE_FILES_UNCLAIMED_H

#include "migrate/files/private.h"

/* Root notes the FILES that it has brought back for JOB. 0 or -errno. */
int unclaimed_store(const char *job, const struct wire_origin *user, struct private_file *files);
/* Root takes that note away. RET has no files if there was none, and must be released. */
void unclaimed_take(const char *job, struct private_base *ret);
/* Moves the unused ones to PRIVATE_KEEP_DIR. False: there were none, and RET_TEXT says nothing. */
bool unclaimed_remove(struct private_base *list, char *ret_text, size_t size);

#endif
