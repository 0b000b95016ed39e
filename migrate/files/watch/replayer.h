/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The thread that makes the system calls of a replay (homefs/replay.h), in the job's mounts. Once
 * woken, it asks for each step with a statfs(2): the main thread fills the step in before it
 * answers.
 */
#ifndef CFS_MIGRATE_HOMEFS_REPLAYER_H
#define CFS_MIGRATE_HOMEFS_REPLAYER_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/*
 * Two directories that exist for this thread only, and that nobody watches. In the attic a file
 * gets a second name, so that an event reaches it and not its directory. The porch is an entry of
 * any directory, for a rename of which only one end is watched.
 */
#define REPLAY_ATTIC_NAME ".cfs-replay-attic"
#define REPLAY_ATTIC "tmp/" REPLAY_ATTIC_NAME
#define REPLAY_PORCH_NAME ".cfs-replay-porch"

struct fuse_session;

/* An entry of a directory. */
struct replay_place {
	uint64_t dir; /* its node */
	char path[PATH_MAX]; /* the directory's */
	char name[NAME_MAX + 1]; /* "": the directory itself */
};

/* IN_MOVE renames `from` to `to`. IN_DELETE_SELF only looks `from` up, and drops it again. */
struct replay_step {
	uint32_t mask; /* one event, perhaps with IN_ISDIR */
	struct replay_place from, to;
	uint64_t file; /* if not 0, the step is on this node, and `from` is unused */
	uint64_t removed; /* IN_DELETE_SELF: the node, which is to show no links */
	bool drops_entry; /* the kernel must not keep `from` afterwards */
	bool will_write; /* IN_OPEN: its close is expected to be IN_CLOSE_WRITE */
	bool are_opens_watched;
};

struct replayer;

/* JOB is the cfs-job. STEP is borrowed. 0 or -errno. */
int replayer_new(pid_t job, struct fuse_session *session, const struct replay_step *step,
		 struct replayer **ret_replayer);
/* R may be NULL. */
void replayer_free(struct replayer *r);
void replayer_wake(struct replayer *r);
pid_t replayer_thread(const struct replayer *r);

#endif
