/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How far a move has come, for /cluster/proc/PID/progress and the bar of cfs migrate. */
#ifndef CFS_MIGRATE_PROGRESS_H
#define CFS_MIGRATE_PROGRESS_H

#include <stdint.h>

enum move_phase {
	MOVE_PHASE_NONE,
	MOVE_PHASE_CHECK, /* the plan, and the comparison of files with the target */
	MOVE_PHASE_PRECOPY, /* memory is copied while the tree runs */
	MOVE_PHASE_COPY, /* the tree is stopped: the dump, and the rest of its memory */
	MOVE_PHASE_RESTORE,
	MOVE_PHASE_COMMIT,
	MOVE_PHASE_ABORT,
	MOVE_PHASE_FETCH, /* it runs at the target, and fetches its memory from the source */
	MOVE_PHASE_WAIT, /* no move: the job waits for its home node, which is `source` */
};

/*
 * A transfer that sends memory keeps source.progress up to date, on the loop. It sets `phase` to
 * MOVE_PHASE_PRECOPY when it starts. The source's state gives the other phases, and the bytes of
 * CRIU's images are added to `sent`.
 */
struct move_progress {
	enum move_phase phase;
	uint32_t round; /* of pre-copy, from 1 */
	uint64_t sent; /* bytes of memory in all rounds, before compression */
	uint64_t left; /* bytes that are known to be still unsent */
	uint32_t source; /* MOVE_PHASE_FETCH: the node that has the memory */
};

#endif
