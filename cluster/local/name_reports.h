/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How the mounts tell cfs-job which names its job has changed, and which symbolic links it has
 * followed. fanotify reports neither for FUSE (docs/design/resume.md).
 *
 * cfs-job makes a file in NAME_REPORTS_DIR and holds a lock on it. The file is named after the
 * inode number of the job's pid namespace. Then cfs-job reads the attribute NAME_REPORTS_XATTR of
 * each mount, which makes the mount look for such files. A mount that cannot append a report
 * removes the file.
 */
#ifndef CFS_CLUSTER_NAME_REPORTS_H
#define CFS_CLUSTER_NAME_REPORTS_H

#include <limits.h>
#include <stdint.h>
#include <sys/fanotify.h>

#define NAME_REPORTS_DIR "/run/cfs/names"
#define NAME_REPORTS_XATTR "system.cfs.report-names"
/* A mount leaves the names that begin so out of such a job's listings: its own checkpoints. */
#define NAME_REPORTS_HIDDEN ".cfs-resume-"
/* Anybody may read this attribute of a mount's files: the cluster's level in decimal. */
#define MOUNT_LEVEL_XATTR "system.cfs.level"

struct name_report {
	/*
	 * FAN_CREATE, FAN_DELETE or FAN_MOVED_TO. A link that is followed and the source of a
	 * rename count as read: FAN_CLOSE_NOWRITE. FAN_OPEN: a file is opened for writing, or with
	 * FAN_MOVED_TO replaced. FAN_MODIFY is added if a file is opened or created with O_APPEND.
	 */
	uint64_t event;
	uint64_t dev; /* of the mount */
	uint64_t node; /* the kernel's number of the directory, or of the link or file */
	char name[NAME_MAX + 1]; /* empty for those */
};

#endif
