/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One move, checkpoint or epoch on its source node, as transfers (transfer.h) and others see it. */
#ifndef CFS_MIGRATE_SOURCE_STATE_H
#define CFS_MIGRATE_SOURCE_STATE_H

#include "migrate/dump/criu.h"
#include "migrate/dump/images.h"
#include "migrate/guest/context.h"
#include "migrate/guest/guest.h"
#include "migrate/guest/move.h"
#include "migrate/guest/progress.h"
#include "migrate/guest/warnings.h"
#include "migrate/plan/record.h"
#include "migrate/move/source.h"
#include "migrate/move/transfer.h"
#include "migrate/plan/plan.h"
#include "migrate/process/goto_file.h"
#include "migrate/process/limits.h"
#include "migrate/process/tree.h"

/* The directory of the images, from images_dir and the number of the move. */
#define SOURCE_IMAGES_FORMAT "%s/%016" PRIx64

struct source {
	struct service *svc;
	enum source_state state;
	unsigned pending; /* callbacks that will still come: not freed before */
	struct source_params p;
	struct tree tree;
	struct record rec;
	char job[JOB_ID_MAX];
	uint32_t home, moves;
	bool whole; /* the tree is all of a guest, its cfs-job goes along */
	bool is_supervised; /* it is a checkpoint of cfs run --resume, which saves the local files
			     */
	bool as_copies; /* it is no move, so its local files are saved (migrate/files/daemon/dirs.h)
			 */
	bool left; /* cfs-job was told JOB_LEAVE */
	bool restarted;
	bool is_vm; /* the transfer `vm` does the work of CRIU */
	bool from_inside; /* who waits for the move is one of the tree */
	void *done_ctx;
	int error;
	char reason[MOVE_WARNINGS_MAX]; /* of the error, or else the warnings */

	struct criu *criu; /* NULL: none, or over */
	char images_path[256];
	struct images images;
	struct plan_conf conf; /* for the second look, when all stands still */
	struct job_packet *leave; /* cfs-job's answer to JOB_LEAVE; NULL: none */
	uint64_t begun_at, compared_at; /* uv_hrtime(): it has a place, the target has its files */
	uint64_t frozen_at, thawed_at; /* uv_hrtime(): CRIU began to stop it; it runs on here */
	uint64_t bytes; /* that were sent */
	bool asked_vote;
	uint64_t pipes[3]; /* of the root's descriptors 0 to 2, that lead to who stays */
	struct source_transfers transfers;
	struct move_progress progress;
	struct source *next; /* in svc->sources */

	/* Only for move/. */
	source_done done;
	uint32_t todo; /* actions not yet carried out */
	bool acting;
	char *cpu_history; /* the processors that it has run on (cpu.h) */
	bool criu_waits; /* at post-dump */
	bool held; /* the cgroup is frozen by ACT_HOLD */
	uv_timer_t look; /* for pages that came */
	bool looking;
	void *piece; /* the one that is being sent */
	unsigned pieces; /* under way */
	struct plan_logs logs;
	struct reasons reasons; /* what the second look found */
	uint8_t *pids; /* packed for move_restore */
	uint32_t pids_len;
	struct goto_file goto_file;
	struct job_pid parent; /* the root's, if it could miss one; else 0 */
	pid_t spare; /* after it the longest run of numbers that no thread of the tree has */
	uint64_t dumped_at, sent_at, voted_at, told_at; /* uv_hrtime(), for the log */
	bool telling;
	uv_work_t sync_work;
	struct source_files *files; /* NULL: not looked at yet */
	struct source_save *save; /* of a checkpoint that has begun; else NULL */
};

/* Remembers why, the first time. */
void source_fail(struct source *s, int error, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* Adds to what the user is told after a move or a dry run that succeeds: "... has moved, but". */
void source_warn(struct source *s, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/*
 * [worker] For `check_files` and `pack_files`, which must not call source_warn(). TEXT replaces the
 * transfer's last one, and may be "". The user gets it at the commit, or at the end of a dry run or
 * checkpoint.
 */
void source_keep_warning(struct source *s, enum transfer_id id, const char *text);
void source_tell_kept_warnings(struct source *s);
/* [worker] As plan_devs_of_tree(), but reads them only once while the tree is stopped. */
void source_devs(const struct source *s, bool as_copies, struct plan_devs *ret_devs);
/* Fails the move if a call to the target has ended with STATUS, or REASON is not empty. */
void source_take_answer(struct source *s, int status, const char *reason);
/* service_call() to the target. DONE gets S, and a count in `pending`. */
void source_call(struct source *s, enum msg_type type, const void *req, uint32_t timeout_ms,
		 rpc_done done);
/* Holds the stage for a call whose reply is one reason. Unless that is empty, the move fails. */
void source_stage_ask(struct source *s, enum msg_type type, const void *req, uint32_t timeout_ms);
/* Makes the transfer's state, all zero, which it frees. NULL if that has failed the move. */
void *source_state_new(struct source *s, enum transfer_id id, size_t size);
/* After source_fail() between SOURCE_STAGE_PAUSE and the end of the dump: ends that at once. */
void source_stop_dump(struct source *s);
/* For a user; only if source_can_cancel(). */
void source_cancel(struct source *s);
/* A callback that was counted in pending has come: call last in it. */
void source_unpend(struct source *s);

/* Where a tree is: its cfs-job, 0 on the node itself; and the job's first process in the job. */
struct plan_place {
	pid_t job, first;
	bool has_address, is_vm;
};
struct plan_place source_place(const struct guest *guest);
/* What the plan must know; RET_PIPES as of struct plan_conf (source_plan.c). */
struct plan_conf source_plan_conf(const struct service_conf *conf, enum source_kind kind,
				  const struct plan_place *place, const struct tree *tree,
				  uint64_t ret_pipes[3]);

/* What the target is told; valid as long as S, and LIMITS. */
void source_begin_message(struct source *s, char limits[LIMITS_LEN],
			  struct msg_move_begin_req *ret_req);
void source_restore_message(struct source *s, struct msg_move_restore_req *ret_req);
/* File NR of those that were compared; valid as long as S. */
struct msg_move_file_req source_files_request(const struct source *s, size_t nr);
/* Is UID one of the tree's users? */
bool source_files_is_user(const struct source *s, uint32_t uid);

#endif
