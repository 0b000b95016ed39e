/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * One output stream of a job that resumes. The job appends to a *spool*, which goes back with it to
 * a checkpoint. This copies the spool to the real stream, without what that has already.
 */
#ifndef CFS_MIGRATE_RESUME_OUTPUT_H
#define CFS_MIGRATE_RESUME_OUTPUT_H

#include <stdbool.h>
#include <stdint.h>

struct output {
	int to, spool;
	int record; /* a header, and the last bytes that were sent, at their offsets */
	bool is_file;
	bool repeats; /* It is a pipe that gets the output of earlier runs again. */
	uint64_t at; /* in the spool */
	uint64_t sent; /* beyond `at` while the job repeats what an earlier run has sent */
	uint64_t spool_size; /* at the last look */
	uint64_t first_at, first_len, first_hash; /* of the first bytes in a file */
	uint64_t foreign; /* bytes that others had added to that file */
};

/*
 * Opens NAME and NAME.sent in the directory DIR. A file TO that lacks the earlier output gets it
 * again, and so does a pipe with REPEATS. 0 or -errno.
 */
int output_open(struct output *o, int dir, const char *name, int to, bool repeats);
/*
 * Copies a piece, without waiting. IS_COMPLETE: the job writes no more. 1: there may be more; 0:
 * there is not; -EAGAIN: the stream is full; or -errno.
 */
int output_copy(struct output *o, bool is_complete);
/* Copies to a file all that the spool has now. */
void output_catch_up(struct output *o);

#endif
