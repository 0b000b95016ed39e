/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Logs among a job's private files (private.h) are continued while it is away: what it appends to one is appended at home, and the other way round
 * for one that it reads, so `tail -f` goes on at both ends. Nothing depends on it: the merge at the end compares whole files. Blocking.
 */
#ifndef CFS_MIGRATE_LOGS_H
#define CFS_MIGRATE_LOGS_H

#include "migrate/held.h"
#include "migrate/home.h"

enum log_use { LOG_NONE, LOG_WRITTEN, LOG_READ };

/* Is H a private file that is used as logs are? Pure. */
enum log_use log_use_of(const struct held *h);

struct logs_conf {
	int layers;
	int root; /* the job's: only what is written through its mounts wakes those who watch a file */
	struct private_base *base;
	home_call call;
	void *ctx;
};

struct log_file {
	char path[PATH_MAX];
	enum log_use use;
	bool has_sum;
	uint64_t sum; /* of one that is read: of what has come from home */
};

/* Carries the next piece; the caller has the lock of the base. 1: there was one, 0: none, or -errno. */
int log_continue(const struct logs_conf *conf, struct log_file *log);

/* Does so for what the job of cfs-job JOB has open now, until its process FIRST, by its number in there, ends or has left. 0 or -errno. */
int logs_serve(pid_t job, pid_t first, int layers, struct private_base *base, struct home_link *link);

#endif
