/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A filesystem's quota limits in a backup: the lines to write to its file `quota`, cfs-proc(5). */
#ifndef CFS_CLI_BACKUP_QUOTAS_H
#define CFS_CLI_BACKUP_QUOTAS_H

#include "cli/lib/json.h"

/* NULL after a message. */
json_t *quotas_save(const char *fs);
/* Sets as many as it can. False after a message. */
bool quotas_restore(const char *fs, const json_t *lines);

#endif
