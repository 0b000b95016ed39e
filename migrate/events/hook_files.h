/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Decides which files below /etc/cfs/hooks.d may run as root. */
#ifndef CFS_MIGRATE_HOOK_FILES_H
#define CFS_MIGRATE_HOOK_FILES_H

#include <stdbool.h>
#include <sys/types.h>

#define HOOKS_BELOW_ETC "cfs/hooks.d"
#define HOOKS_DIR "/etc/" HOOKS_BELOW_ETC

enum { HOOK_REASON_MAX = 512 };

/*
 * True if the absolute PATH is a file of TYPE (S_IFREG or S_IFDIR), and only root can change it or
 * any directory or symbolic link on the way to it. So the answer still holds when the file is used.
 */
bool hook_path_is_trusted(const char *path, mode_t type, char ret_reason[HOOK_REASON_MAX]);
/* The same for a hook, which must also be executable and must not be a backup file. */
bool hook_may_run(const char *path, char ret_reason[HOOK_REASON_MAX]);
/*
 * False if there is certainly no hook for EVENT ("": for any event). It follows no link and enters
 * no mount below /etc, so a daemon can call it even if the hooks are on a filesystem that hangs.
 */
bool hooks_may_exist(const char *event);

#endif
