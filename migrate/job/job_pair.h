/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-job's part in a process pair (docs/design/pairs.md). It shows the reader only what the
 * standby could continue from, and freezes the job when the lease ends, because cfs-migrated may be
 * dead.
 */
#ifndef CFS_MIGRATE_JOB_JOB_PAIR_H
#define CFS_MIGRATE_JOB_JOB_PAIR_H

#include "migrate/job/chan.h"
#include "migrate/job/job_relay.h"
#include "migrate/job/job_written.h"

/* How far the job's standard streams have come. */
struct stream_marks {
	uint64_t in, out, err;
	bool in_ended, in_broken;
};

/* Starts as JOB_PAIR_NONE. */
struct job_pair {
	uint32_t epoch_ms, standby;
	uint64_t term; /* 0: nothing is held back */
	uint64_t lease_until, paused_until;
	int freezer;
	bool is_frozen;
	bool was_set; /* The job outlives its reader from then on. */
	struct stream_marks saved, committed;
	struct job_written written;
	char warning[2048]; /* that waits for its place in standard error */
};

#define JOB_PAIR_NONE ((struct job_pair){ .freezer = -1, .written = JOB_WRITTEN_NONE })

/* Executes a JOB_PAIR_* request, and fills REPLY. FD stays the caller's. 0 or -errno. */
int job_pair_request(struct job_pair *p, struct relay *r, const struct job_packet *rq, int fd,
		     struct job_packet *reply);
/* What the reader may know. */
struct stream_marks job_pair_visible(const struct job_pair *p, const struct relay *r);
/* Freezes or thaws the job. Returns TIMEOUT_MS of poll(2), or less if the lease ends earlier. */
int job_pair_enforce(struct job_pair *p, int timeout_ms);

#endif
