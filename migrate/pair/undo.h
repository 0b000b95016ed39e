/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * An undo log for the changes that one job makes on CFS mounts (docs/design/undo.md).
 *
 * The calls are for root, one at a time for a log, and keep no state in the caller. They return 0,
 * or -errno and a sentence for the user. Without a CFS mount they all succeed. All but undo_mark()
 * and undo_stop() can wait for a filesystem's primary, as any access to the mount does.
 */
#ifndef CFS_MIGRATE_UNDO_H
#define CFS_MIGRATE_UNDO_H

#include <stdint.h>
#include <sys/types.h>

#define UNDO_REASON_MAX 512

struct undo_log {
	const char *cfs_type;
	uint64_t id; /* random, not 0; take a new one after undo_roll_back() or undo_end() */
};

/*
 * JOB is PID 1 of the job's namespace; the job may be running. Recording starts at the first mark.
 * A job has one log at a time.
 */
int undo_begin(const struct undo_log *log, pid_t job, char ret_reason[UNDO_REASON_MAX]);
/* The job is stopped, and barrier_all() has run. Epochs ascend from 1, with gaps. */
int undo_mark(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX]);
/* On the job's node: no rollback will go to a mark before EPOCH. */
int undo_forget(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX]);
/*
 * These two change nothing. -EBUSY: a rollback would fail, because another program has changed one
 * of the files. Servers of version 0.2.0 give -ERANGE. The first is for the job's node, before
 * undo_forget(), and checks all that the log has. The second checks a rollback to EPOCH.
 */
int undo_check_own(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX]);
int undo_check(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX]);
/*
 * On any node: refuses the job's changes for ever, and reverts those since the mark. Repeatable.
 * -EBUSY: another program has changed one of the files.
 */
int undo_roll_back(const struct undo_log *log, uint64_t epoch, char ret_reason[UNDO_REASON_MAX]);
/* On any node: stops logging there, and removes the log. Repeatable. The job may continue. */
int undo_end(const struct undo_log *log, char ret_reason[UNDO_REASON_MAX]);
/*
 * Stops logging on this node, and leaves the log. The job's later changes pass the fence, so a node
 * that has lost must wait until the job's PID 1 has ended.
 */
void undo_stop(const struct undo_log *log);

#endif
