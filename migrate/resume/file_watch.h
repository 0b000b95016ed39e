/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Follows which files a job uses in this run, from the reports of its cfs-job. */
#ifndef CFS_MIGRATE_RESUME_FILE_WATCH_H
#define CFS_MIGRATE_RESUME_FILE_WATCH_H

#include "migrate/resume/directory.h"
#include "migrate/resume/later_log.h"

struct file_watch {
	const struct resume_dir *dir;
	int sock; /* -1: cfs-job has ended, or is too old */
	struct wire_writer input;
	struct file_table used, unwatched_mounts;
	uint64_t began_ns; /* The job has changed no file earlier in this run. */
	bool has_run_steps; /* Slurm has started processes for it, whose files nobody reports. */
	bool has_ended_step; /* Slurm's srun has exited. The reader resets this. */
	bool has_direct_step; /* The job has started Slurm's srun without real_step_run(). */
	bool has_used_tmp;
	bool ignores_cluster_names; /* No line of the batch script runs again. */
	unsigned nr_opens; /* of an output file, which wait for file_watch_allow_opens() */
	int error; /* -errno: `used` is incomplete */
	const struct job_file *reopened; /* one whose use was `forbidden` */
	/* The local files that the job has made on this node, for its next run here. */
	char journal[96];
	struct wire_writer journal_news;
	uint64_t journal_ms;
	struct later_log later;
};

/* Returns the socket for the job's stub (FILE_REPORT_FD), or -errno. */
int file_watch_open(struct file_watch *w, const struct resume_dir *dir);
/* Takes the waiting reports. True: the job is stopped, and waits for file_watch_answer(). */
bool file_watch_read(struct file_watch *w);
/* ERROR is 0 or -errno. */
void file_watch_answer(struct file_watch *w, int error);
/* Makes the job wait whenever it opens the file FD, to which its output is copied. */
void file_watch_hold_opens(struct file_watch *w, int fd);
void file_watch_allow_opens(struct file_watch *w);
/* Adds the job's files that no report has named, or not by their present names. */
void file_watch_complete(struct file_watch *w);
/*
 * Older versions of Slurm remove a job's private /tmp as soon as they tell the job to end. True if
 * that has begun, and the job has used it. The job must be stopped. May wait for half a second.
 */
bool file_watch_has_lost_tmp(const struct file_watch *w);
#define FILE_LOST_TMP \
	"Slurm has removed its /tmp: keep its files elsewhere, or save it more often with --every"
/* Notes that the job has made the local file V. IS_SAVED: a checkpoint has it. */
void file_watch_journal(struct file_watch *w, const struct wire_pfile *v, bool is_saved);
/* Appends those notes to the journal, or with REPLACES makes them its contents. 0 or -errno. */
int file_watch_flush(struct file_watch *w, bool replaces);

#endif
