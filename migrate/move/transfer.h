/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A transfer moves one kind of state that CRIU's images do not carry, such as live sockets. The
 * source and the target call every transfer of transfers.def at fixed stages of a move. A
 * transfer sends its data in messages of its own, or writes a file among the images.
 *
 * Functions run on the loop unless marked, and any may be NULL. A stage function that needs time
 * calls *_stage_hold() before it returns and *_stage_release() later. The move goes on when all
 * transfers have released the stage. To fail the move, a transfer calls source_fail() or
 * target_fail(). The move can also fail for another cause while a stage is held.
 *
 * A checkpoint and an epoch of a pair skip PREPARE and QUIESCE, and end with `stays`. A restart
 * passes through the target's stages only.
 */
#ifndef CFS_MIGRATE_TRANSFER_H
#define CFS_MIGRATE_TRANSFER_H

#include <stdbool.h>
#include <stdint.h>

struct criu_options;
struct depends;
struct guest;
struct held;
struct move_progress;
struct reasons;
struct service;
struct source;
struct source_params;
struct target;
struct tree;

enum transfer_id {
#define TRANSFER(number, name) TRANSFER_##name = (number),
#include "migrate/move/transfers.def"
#undef TRANSFER
	TRANSFER_LAST_NEEDED = TRANSFER_deadlines, /* A target must have all up to this one. */
	TRANSFERS_MAX = 32,
};

enum source_stage {
	SOURCE_STAGE_CHECK, /* before move_begin, and in a dry run too: refuse here if possible */
	SOURCE_STAGE_PREPARE, /* the target has an empty job, and the tree runs: long work */
	SOURCE_STAGE_QUIESCE, /* the last moment in which the tree runs */
	SOURCE_STAGE_PAUSE, /* the tree is in its own cgroup, and a transfer may stop it before CRIU
			     */
	SOURCE_STAGE_STOPPED, /* all threads are stopped, and CRIU has read nothing yet */
	SOURCE_STAGE_DUMPED, /* the dump is complete: the last moment to add an image */
	SOURCE_STAGES,
};

enum target_stage {
	TARGET_STAGE_MOUNT, /* all images are here, and `unpack_files` has run */
	TARGET_STAGE_RESTORE, /* the job has its files; CRIU starts next */
	TARGET_STAGE_RESTORED, /* the copy is complete and suspended; the vote is next */
	TARGET_STAGE_RESUME, /* the move is committed, and cannot fail; the copy runs next */
	TARGET_STAGE_RUNNING, /* the copy runs; the source is told next */
	TARGET_STAGES,
};

/* What a transfer has nothing to carry for. Its stage functions are not called then. */
enum {
	SKIP_CHECKPOINTS = 1 << 0,
	SKIP_EPOCHS = 1 << 1,
	SKIP_VMS = 1 << 2, /* QEMU starts afresh on the target */
	SKIP_PROCESSES = 1 << 3, /* all but virtual machines */
};

/*
 * `committed`, `stays`, `discarded` and the stages from TARGET_STAGE_RESUME on are also called for
 * a move that a restarted cfs-migrated has found. The transfer's state is NULL then.
 */
struct transfer {
	unsigned skips; /* the target knows only SKIP_VMS and SKIP_PROCESSES */
	void (*handlers)(struct service *svc); /* once, when cfs-migrated starts */

	/*
	 * Adds to P->depends what the plan cannot see (migrate/plan/depends.h). P->dry: what TREE
	 * will need after this move; else what it needs now, or would need away from home.
	 */
	void (*depends)(struct service *svc, const struct source_params *p,
			const struct tree *tree);
	/* For a guest that runs here and still fetches state: fills RET and returns true. */
	bool (*guest_progress)(const struct guest *g, struct move_progress *ret);
	/* The bytes that trees which have left this node have yet to fetch from it. */
	uint64_t (*unfetched)(struct service *svc);

	void (*source_stage[SOURCE_STAGES])(struct source *s);
	/* [worker] Add to REASONS what cannot go along. Packing follows the dump. Not for epochs.
	 */
	void (*check_files)(struct source *s, struct reasons *reasons);
	void (*pack_files)(struct source *s, struct reasons *reasons);
	int (*dump_options)(struct source *s, struct criu_options *o); /* 0 or -errno */
	void (*committed)(struct source *s); /* the original still exists, frozen */
	void (*stays)(struct source *s); /* the move has failed; the original continues next */
	void (*source_release)(
		struct source *s); /* S is freed next; the original is gone or runs */

	void (*target_stage[TARGET_STAGES])(struct target *t);
	/* [worker] Fills the job's LAYERS from the IMAGES; both are directories. 0 or -errno. */
	int (*unpack_files)(struct target *t, int images, int layers);
	int (*restore_options)(struct target *t, struct criu_options *o); /* 0 or -errno */
	/* True if H is a terminal that this transfer has supplied for the restore. Any thread. */
	bool (*gave_terminal)(const struct target *t, const struct held *h);
	void (*discarded)(struct target *t); /* the move has failed; the copy is killed next */
	void (*target_release)(struct target *t); /* T is freed next */
};

#define TRANSFER(number, name) extern const struct transfer name##_transfer;
#include "migrate/move/transfers.def"
#undef TRANSFER

/* The part of a source that belongs to the transfers. */
struct source_transfers {
	void *state[TRANSFERS_MAX]; /* each transfer's own */
	char *warning[TRANSFERS_MAX]; /* of source_keep_warning(); NULL: none */
	uint64_t at_target; /* the bits of those that the target has */
	unsigned holds;
	void (*next)(struct source *s);
	void (*unpend)(struct source *s); /* drops a count of `pending` */
	bool told_stays;
};

struct target_transfers {
	void *state[TRANSFERS_MAX];
	unsigned holds;
	void (*next)(struct target *t);
	void (*unpend)(struct target *t);
};

/* ---- for a transfer ---- */

/* A node of an older version lacks the last. Known from SOURCE_STAGE_CHECK on, and only in a move.
 */
bool transfer_is_at_target(const struct source *s, enum transfer_id id);
void source_stage_hold(struct source *s);
/* May free S. */
void source_stage_release(struct source *s);
void target_stage_hold(struct target *t);
/* May free T. */
void target_stage_release(struct target *t);

/* ---- for the source and the target ---- */

/* Before all other functions. LIST must stay valid. */
void transfers_start(struct service *svc, const struct transfer *const list[TRANSFERS_MAX]);
void transfers_depends(struct service *svc, const struct source_params *p, const struct tree *tree);
bool transfers_guest_progress(const struct guest *g, struct move_progress *ret);
uint64_t transfers_unfetched(struct service *svc);

/* Runs a stage, and then NEXT, perhaps before it returns. The caller holds a count in `pending`. */
void source_stage_run(struct source *s, enum source_stage stage, void (*next)(struct source *s));
void transfers_check_files(struct source *s, struct reasons *reasons);
void transfers_pack_files(struct source *s, struct reasons *reasons);
int transfers_dump_options(struct source *s, struct criu_options *o);
void transfers_committed(struct source *s);
/* Tells the transfers only the first time. */
void transfers_stay(struct source *s);
void transfers_release_source(struct source *s);

void target_stage_run(struct target *t, enum target_stage stage, void (*next)(struct target *t));
int transfers_unpack_files(struct target *t, int images, int layers);
int transfers_restore_options(struct target *t, struct criu_options *o);
bool transfers_gave_terminal(const struct target *t, const struct held *h);
void transfers_discarded(struct target *t);
void transfers_release_target(struct target *t);

#endif
