/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Logs among a job's private files (private.h) are continued while it is away: what it appends to one is appended at home, and the other way round
 * for one that it reads, so `tail -f` goes on at both ends.
 * What it writes goes to the end of home's inode, as by a descriptor with O_APPEND, whatever others do to that. Blocking.
 */
#ifndef CFS_MIGRATE_LOGS_H
#define CFS_MIGRATE_LOGS_H

#include "migrate/process/held.h"
#include "migrate/files/give_back.h"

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
	bool is_checked;   /* the copy began with what the base says */
	uint64_t last_sum; /* of the last blocks of that */
};

/* Carries the next piece; the caller has the lock of the base. 1: there was one, 0: none, or -errno; -ESTALE: it is no log any more. */
int log_continue(const struct logs_conf *conf, struct log_file *log);

/* Sends what is left of PATH, durably. False: it is no log, or not any more, and goes home as a whole. */
bool log_complete(const struct give_back_conf *merge, const char *path);

/* Continues what the job of cfs-job JOB has open now, until its process FIRST, by its number in there, ends or has left. 0 or -errno. */
int logs_serve(pid_t job, pid_t first, int layers, struct private_base *base, struct home_link *link);

#endif
