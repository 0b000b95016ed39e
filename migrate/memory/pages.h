/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * How cfs-migrated starts cfs-pages:
 *
 *   cfs-pages track PID SPARED      sends a userfaultfd of PID to its standard output
 *   cfs-pages keep CGROUP PID...    keeps their memory (keep.h) and its own descriptors until it is
 *                                   killed; writes a byte when it is ready, then joins CGROUP
 *   cfs-pages fill IMAGES STATUS JOB-PID [STATE-DIR SOURCE MOVE]
 *                                   receives a tree's pages and puts them in place; with the last
 *                                   three arguments it fetches the absent ones
 *
 * The exit status is an errno.
 */
#ifndef CFS_MIGRATE_PAGES_H
#define CFS_MIGRATE_PAGES_H

#include <stdint.h>

#define PAGES_SOCKET "lazy-pages.socket" /* among the images, where CRIU looks for it */
#define LOAN_SUFFIX ".loan" /* of the file that stands for a `keep`, among the jobs' sockets */

/* The descriptors of `fill`. */
enum {
	FILL_FD_STREAM = 3, /* batches (batch.h), and one with pid 0 when the images are complete */
	FILL_FD_LISTENER, /* PAGES_SOCKET */
	FILL_FD_GUARD_SENDER,
	FILL_FD_GUARD_RECEIVER,
	FILL_FD_JOB, /* a pidfd of cfs-job */
	FILL_FD_STATUS, /* the file STATUS, locked with flock(2) */
	FILL_FDS,
};

/* The contents of STATUS. The job's memory is incomplete for as long as that file is locked. */
struct fill_status {
	uint64_t total, absent; /* bytes */
	uint64_t source; /* the node that has the absent pages; 0 unless the move is lazy */
};

#endif
