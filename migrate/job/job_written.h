/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The files outside CFS that a paired job has written or named, for as long as they exist. Its
 * standby lacks them (docs/design/pairs.md). For a job that resumes, all the files that it uses are
 * also reported (file_report.h). Only for cfs-job, which has the job's namespaces.
 */
#ifndef CFS_MIGRATE_JOB_JOB_WRITTEN_H
#define CFS_MIGRATE_JOB_JOB_WRITTEN_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

#include "migrate/job/job_names.h"
#include "wire/codec.h"

enum { WRITTEN_FILES_MAX = 256, WRITTEN_FILESYSTEMS_MAX = 64, WRITTEN_OPENS_MAX = 64 };

/* Starts as JOB_WRITTEN_NONE. */
struct job_written {
	int contents, names; /* fanotify groups; -1: none */
	struct job_names cluster; /* only with `reports` */
	dev_t cluster_dev; /* of one of its mounts */
	int error; /* -errno: the list is incomplete */
	struct wire_writer *reports; /* NULL: nobody wants any */
	bool has_lost_reports;
	char ignored[PATH_MAX]; /* CRIU writes there from within the job */
	size_t nr_files, nr_filesystems, nr_opens;
	int opens[WRITTEN_OPENS_MAX]; /* the events of the opens that wait, oldest first */
	struct written_file {
		int fd; /* follows a rename */
		dev_t dev;
		ino_t ino;
	} files[WRITTEN_FILES_MAX];
	struct written_filesystem {
		int fsid[2];
		char *dir;
		size_t root_len; /* of the path within the filesystem that is mounted there */
	} filesystems[WRITTEN_FILESYSTEMS_MAX];
};

#define JOB_WRITTEN_NONE ((struct job_written){ .contents = -1, .names = -1, .cluster.file = -1 })

/* Begins to watch, or adds the mounts that are new. */
void job_written_watch(struct job_written *w, const char *ignored);
/* Makes each open of the file FD by the job wait for job_written_allow_open(), and reports it. */
void job_written_hold_opens(struct job_written *w, int fd);
void job_written_allow_open(struct job_written *w);
/* Stops watching, and forgets the files. */
void job_written_release(struct job_written *w);
/* Reads the events of both groups, and the reports of the mounts. */
void job_written_update(struct job_written *w);
/* The same for all events that are waiting now, however many they are. */
void job_written_drain(struct job_written *w);
/* Stores as many paths as fit, each with a NUL. Their length, or the `error` if there are none. */
ssize_t job_written_list(struct job_written *w, char *ret_paths, size_t size);
/* PATHS are from job_written_list() on the node that the job has left. */
void job_written_add(struct job_written *w, const char *paths, size_t len);

#endif
