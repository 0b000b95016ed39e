/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the mounts of this machine tell of the cluster's filesystems. Unless noted, all return 0 or -errno, in silence. */
#ifndef CFS_CLI_MOUNTED_H
#define CFS_CLI_MOUNTED_H

#include <limits.h>

#include "cluster/config/config.h"

/* The directory that has one for each filesystem: cluster/cfs of cfs-proc(5). -ENODEV: nothing is mounted. */
int mounted_control(char ret_dir[PATH_MAX]);
/* Where FS appears below the root filesystem. -ENODATA: nowhere yet. */
int mounted_path(const char *fs, char ret_path[PATH_MAX]);
/* The same on this machine, in a mount of the whole tree. */
int mounted_place(const char *fs, char ret_dir[2 * PATH_MAX]);
/* Where the root of FS is on this machine, in any mount. */
int mounted_top(const char *fs, char ret_dir[2 * PATH_MAX]);
/* The filesystem that PATH is in. -EXDEV: none of the cluster's. */
int mounted_fs(const char *path, char ret_fs[CONFIG_NAME_MAX]);
/* The end of the canonical PATH that is below the root of its filesystem, without a slash in front. */
int mounted_below_root(const char *path, const char **ret_rest);

/* What a command does with the filesystem that the user names. */
enum fs_intent {
	FS_INSPECT, /* It loses and reveals nothing, so any path in the filesystem may name it. */
	FS_CHANGE, /* Only the filesystem's top may name it, since the user could mean just the directory. */
};

/* Whether WORD is a path, and so cannot be the name of a filesystem. */
bool mounted_is_path(const char *word);
/* WORD, or the name of the filesystem if WORD is a path; that is kept in BUF. NULL after saying why on stderr. */
const char *mounted_name(const char *verb, const char *word, enum fs_intent intent, char buf[CONFIG_NAME_MAX]);

#endif
