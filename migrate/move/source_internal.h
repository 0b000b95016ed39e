/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A move away from this node: what source.c, source_io.c and source_send.c share. */
#ifndef CFS_MIGRATE_SOURCE_INTERNAL_H
#define CFS_MIGRATE_SOURCE_INTERNAL_H

#include "migrate/dump/criu.h"
#include "migrate/process/goto_file.h"
#include "migrate/dump/images.h"
#include "migrate/guest/context.h"
#include "migrate/guest/move.h"
#include "migrate/guest/progress.h"
#include "migrate/guest/guest.h"
#include "migrate/move/source.h"
#include "migrate/process/limits.h"
#include "migrate/process/tree.h"
#include "migrate/plan/plan.h"
#include "migrate/move/record.h"
#include "migrate/move/transfer.h"

/* The directory of the images, from images_dir and the number of the move. */
#define SOURCE_IMAGES_FORMAT "%s/%016" PRIx64

struct source {
	struct service *svc;
	enum source_state state;
	uint32_t todo; /* actions not yet carried out */
	bool acting;
	unsigned pending; /* callbacks that will still come: not freed before */
	struct source_params p;
	struct tree tree;
	struct record rec;
	char job[JOB_ID_MAX];
	uint32_t home, moves;
	bool whole; /* the tree is all of a guest, its cfs-job goes along */
	bool as_copies; /* its local files travel as copies (migrate/files/daemon/dirs.h) */
	char *cpu_history; /* the processors that it has run on (cpu.h) */
	bool left;  /* cfs-job was told JOB_LEAVE */
	bool restarted;
	bool is_vm; /* the transfer `vm` does the work of CRIU */
	bool from_inside; /* who waits for the move is one of the tree */
	source_done done;
	void *done_ctx;
	int error;
	char reason[REASON_MAX];

	struct criu *criu; /* NULL: none, or over */
	bool criu_waits;   /* at post-dump */
	bool held;	   /* the cgroup is frozen by ACT_HOLD */
	char images_path[256];
	struct images images;
	uv_timer_t look; /* for pages that came */
	bool looking;
	void *piece;	 /* the one that is being sent */
	unsigned pieces; /* under way */
	struct plan_logs logs;
	struct plan_conf conf;	  /* for the second look, when all stands still */
	struct reasons reasons;	  /* what that one found */
	struct job_packet *leave; /* cfs-job's answer to JOB_LEAVE; NULL: none */
	uint8_t *pids;		  /* packed for move_restore */
	uint32_t pids_len;
	struct goto_file goto_file;
	struct job_pid parent; /* who the root's parent is to it, and to the cluster; 0: it has none that it could miss */
	pid_t spare; /* after it the longest run of numbers that no thread of the tree has */
	/* uv_hrtime(): CRIU began to stop it, the images were complete, all were sent, the target voted, runs it */
	uint64_t begun_at, compared_at; /* uv_hrtime(): it has a place, the target has its files */
	uint64_t frozen_at, dumped_at, sent_at, voted_at, told_at, thawed_at, bytes;
	bool telling, asked_vote;
	uint64_t pipes[3]; /* of the root's descriptors 0 to 2, that lead to who stays */
	uv_work_t sync_work;
	struct source_files *files; /* NULL: not looked at yet */
	struct source_save *save;   /* NULL: it moves */
	struct source_transfers transfers;
	struct move_progress progress;
	struct source *next;
};

void source_feed(struct source *s, enum source_event event);
/* Remembers why, the first time. */
void source_fail(struct source *s, int error, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
/* Fails the move if a call to the target has ended with STATUS, or REASON is not empty. */
void source_take_answer(struct source *s, int status, const char *reason);
/* service_call() to the target. DONE gets S, and a count in `pending`. */
void source_call(struct source *s, enum msg_type type, const void *req, uint32_t timeout_ms, rpc_done done);
/* As source_fail(), for the lines of a struct reasons, which are escaped already. */
void source_refuse(struct source *s, const char *reasons);
/* After source_fail() between SOURCE_STAGE_PAUSE and the end of the dump: ends that at once. */
void source_stop_dump(struct source *s);
/* For a user; only if source_can_cancel(). */
void source_cancel(struct source *s);
/* A callback that was counted in pending has come: call last in it. */
void source_unpend(struct source *s);

/* Where a tree is: the cfs-job of its job, 0: on the node itself; and the number that the job's first process has in it. */
struct plan_place {
	pid_t job, first;
	bool has_address, is_vm;
};
struct plan_place source_place(const struct guest *guest);
/* What the plan must know; RET_PIPES as of struct plan_conf (source_plan.c). */
struct plan_conf source_plan_conf(const struct service_conf *conf, const struct plan_place *place, const struct tree *tree,
				  uint64_t ret_pipes[3]);
/* The tree is stopped: takes down who goes, and under which cluster pids. 0 or -errno. */
int source_final_tree(struct source *s);
/* CRIU has ended: put everything back, or tidy up, as the state says. May free S. */
void source_criu_over(struct source *s, const char *reason);

/* What the target is told; valid as long as S, and LIMITS. */
void source_begin_message(struct source *s, char limits[LIMITS_LEN], struct msg_move_begin_req *ret_req);
void source_restore_message(struct source *s, struct msg_move_restore_req *ret_req);
/* File NR of those that were compared; valid as long as S. */
struct msg_move_file_req source_files_request(const struct source *s, size_t nr);
/* All files that were compared, as move_file (saved.h). */
int source_files_write(const struct source *s, struct wire_writer *w);
/* It is saved, and does not move (source_save.c): the place for it; what it has open; the rest, when it runs again. */
void source_save_begin(struct source *s);
void source_save_files(struct source *s);
void source_save_finish(struct source *s);
void source_save_release(struct source *s);
/* Tells who asked. */
void source_reply(struct source *s);

/* CRIU, if there was one, has let go of it: it ends, or becomes a stub; then SOURCE_ENDED. */
void source_end_original(struct source *s);

/* Actions: begin and dump (source_io.c), send (source_send.c); the rest is in source.c. */
void source_begin(struct source *s);
void source_dump(struct source *s);
void source_send(struct source *s);

/* Compares the tree's files with the target's (source_files.c). DONE is called once; s->error is set if they differ. */
void source_files_compare(struct source *s, void (*done)(struct source *s));
/* [worker] Once more, when it is stopped: what is wrong goes into s->reasons. Then on the loop ask for the new ones. */
void source_files_look_again(struct source *s);
void source_files_ask(struct source *s, void (*done)(struct source *s));
/* What the copy must hold; valid as long as S. */
struct wire_blob source_file_uses(const struct source *s);
void source_files_release(struct source *s);
/* Is UID one of the tree's users? */
bool source_files_is_user(const struct source *s, uint32_t uid);

/* The directory of the images is there: begins to send what comes into it. 0 or -errno. */
int source_send_open(struct source *s);
/* Nothing more will be sent. */
void source_send_stop(struct source *s);

#endif
