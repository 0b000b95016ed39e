/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * What cfs-job tells the supervisor of a job that resumes about the job's files
 * (docs/design/resume.md). Checkpoints store these records too.
 */
#ifndef CFS_MIGRATE_JOB_FILE_REPORT_H
#define CFS_MIGRATE_JOB_FILE_REPORT_H

#include "wire/codec.h"

enum {
	/* The descriptor at which the job's stub has a stream socket to the supervisor. */
	FILE_REPORT_FD = 63,
	/* At this one it has a socket that keeps the job's directory locked until it is closed. */
	FILE_REPORT_LOCK_FD = 62,
	/* The supervisor sends this byte, which is no answer, for a SIGTERM to the job's group. */
	FILE_REPORT_TERMINATE = 255,
	/* This byte comes with one of the job's output files. Opening that then has to wait. */
	FILE_REPORT_OUTPUT = 254,
	/* This byte answers a REPORT_OUTPUT_OPENED. */
	FILE_REPORT_OUTPUT_COPIED = 253,
};

/* In a checkpoint: the reports about the files that its processes hold. */
#define FILE_REPORT_HELD "held-names.img"
/* In a checkpoint, unsigned: reports with a held path and its substitute, in turn. */
#define FILE_REPORT_SUBSTITUTES "substitutes"
/* In a checkpoint, empty: the supervisor has saved the local files. */
#define FILE_REPORT_LOCAL "supervisor-files.img"
/* In a checkpoint, empty and unsigned: there were such files. */
#define FILE_REPORT_NEEDS_SUPERVISOR "has-local-files"
/* Why a checkpoint has failed, if the supervisor knows more about that than cfs-migrated. */
#define FILE_REPORT_REFUSAL "its supervisor has not saved its files"

enum {
	REPORT_READ = 1 << 0, /* `id` is the inode number, */
	REPORT_WRITTEN = 1 << 1, /* and here too */
	REPORT_CREATED = 1 << 2,
	REPORT_RENAMED = 1 << 3, /* to this name */
	REPORT_REMOVED = 1 << 4,
	/* The stopped job has it open or mapped. `id` is the `what` of struct file_use. */
	REPORT_HELD = 1 << 5,
	REPORT_HELD_WRITABLE = 1 << 6,
	REPORT_UNWATCHED = 1 << 7, /* This mount reports no new names. */
	REPORT_FAILED = 1 << 8, /* Reports are missing. `id` is an errno. */
	/* The supervisor answers these two with one byte: 0 or an errno. */
	REPORT_SAVE_BEGINS = 1 << 9, /* Has it asked for the checkpoint `path`? */
	REPORT_SAVE_FILES = 1 << 10, /* The job is stopped. `id` is 1. */
	REPORT_BY_MOUNT = 1 << 11, /* CFS has reported this name, in order and without merging. */
	REPORT_OUTPUT_OPENED = 1 << 12, /* The job waits until its output file is up to date. */
	REPORT_SRUN_STARTED = 1 << 13, /* `id` is its process group, or its pid if it has ended. */
	REPORT_OPENED =
		1 << 14, /* a file of the cluster, for writing; or a rename has replaced it */
	REPORT_APPENDS = 1 << 15, /* It was opened or created with O_APPEND. */
	REPORT_FOREIGN = 1 << 24, /* Another program has written a file that the job has written. */
};

struct file_report {
	uint32_t flags;
	uint64_t id;
	const char *path;
};

static inline int file_report_put(struct wire_writer *w, struct file_report report)
{
	wire_put_u32(w, &report.flags);
	wire_put_u64(w, &report.id);
	return wire_put_str(w, &report.path);
}

/* False, with RD unchanged, if no whole record is left. */
static inline bool file_report_get(struct wire_reader *rd, struct file_report *ret)
{
	struct wire_reader rest = *rd;

	if (wire_get_u32(&rest, &ret->flags) || wire_get_u64(&rest, &ret->id) ||
	    wire_get_str(&rest, &ret->path))
		return false;
	*rd = rest;
	return true;
}

#endif
