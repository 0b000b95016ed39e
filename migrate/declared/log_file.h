/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The logs of declared jobs: .jobs/UID/NAME.log at the top of the cluster's files. */
#ifndef CFS_MIGRATE_DECLARED_LOG_FILE_H
#define CFS_MIGRATE_DECLARED_LOG_FILE_H

#include <limits.h>

#include "cluster/config/config_job.h"

enum { LOG_FILE_MAX = 8 << 20 }; /* a longer log is renamed, and replaces the one before */
#define LOG_FILE_OLD ".1"
/* From this level on, root owns all logs, and an ACL lets their users read them. */
enum { LOG_FILE_ACL_LEVEL = 10 };

struct log_file {
	uint32_t owner;
	char job[CONFIG_NAME_MAX];
	uint32_t index; /* of the copy */
	uint32_t level; /* of the cluster; only for log_file_append() */
};

/* Where this node has mounted all of the cluster's files. False: nowhere. Never blocks. */
bool log_file_find_mount(char ret_dir[PATH_MAX]);
/* False if the files are not mounted; the path is then that on a node with /cluster. */
bool log_file_path(const struct log_file *log, char ret_path[PATH_MAX]);
/* For a thread of root's. Blocks. 0 or -errno. */
int log_file_append(const struct log_file *log, const void *bytes, size_t len);

#endif
