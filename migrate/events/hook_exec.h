/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Runs one hook and waits for it. This blocks, so only cfs-hooks calls it. */
#ifndef CFS_MIGRATE_HOOK_EXEC_H
#define CFS_MIGRATE_HOOK_EXEC_H

#include "migrate/events/hook_files.h"

/*
 * True if the hook has exited with status 0. Otherwise the reason is one line, with the start of
 * the hook's output. After TIMEOUT_S the hook's process group is killed.
 */
bool hook_exec(const char *path, unsigned timeout_s, char ret_reason[HOOK_REASON_MAX]);

#endif
