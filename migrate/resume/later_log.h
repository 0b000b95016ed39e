/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The list, in a checkpoint, of the cluster's files that the job has begun to change since, and of
 * its local files that other programs have written. It has one row of file_table.h for each name.
 */
#ifndef CFS_MIGRATE_RESUME_LATER_LOG_H
#define CFS_MIGRATE_RESUME_LATER_LOG_H

#include "migrate/resume/file_table.h"

#define LATER_LIST "later"

/*
 * Starts zeroed. A new checkpoint can still fail, so the one before it gets rows too, until it is
 * removed.
 */
struct later_log {
	struct later_list {
		bool is_open;
		int fd;
		struct file_table rows;
		struct wire_writer news;
	} lists[2];
};

/* Continues or begins the list of the checkpoint in DIR. 0 or -errno. */
int later_log_open(struct later_log *log, const char *dir);
/* A row has the flags of the first report of its name. */
void later_log_note(struct later_log *log, const struct file_report *r);
void later_log_flush(struct later_log *log);

#endif
