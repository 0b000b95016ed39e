/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A move to this node: what target.c and target_msg.c share. */
#ifndef CFS_MIGRATE_TARGET_INTERNAL_H
#define CFS_MIGRATE_TARGET_INTERNAL_H

#include "migrate/dump/criu.h"
#include "migrate/dump/filelocks.h"
#include "migrate/process/goto_file.h"
#include "migrate/dump/images.h"
#include "migrate/guest/context.h"
#include "migrate/guest/move.h"
#include "migrate/guest/guest.h"
#include "migrate/move/target.h"
#include "migrate/move/transfer.h"
#include "migrate/process/limits.h"

struct target {
	struct service *svc;
	enum target_state state;
	uint32_t todo;
	bool acting, asking;
	unsigned pending;
	uint64_t move;
	uint32_t source;
	uint32_t taken_from; /* of a takeover, whose source is this node: the former primary; else 0 */
	uint32_t home, moves, cpid, spare;
	uint8_t waited; /* enum job_waited */
	char limits[LIMITS_LEN]; /* that held it at the source */
	struct guest *guest; /* NULL: gone */
	char id[JOB_ID_MAX];
	char images_path[256];
	struct criu *criu;
	bool criu_waits; /* at pre-resume */
	struct rpc_req *begin_rq, *restore_rq, *decide_rq;
	int layers;	 /* the worker's descriptor of the job's */
	bool returns;	 /* to where its private files belong */
	int unpacked;	 /* 0, or why its private files cannot be there */
	struct job_packet *pipes; /* the request, then the answer: numbers of the job's ends */
	char keys[3][32];	  /* what they replace */
	struct filelocks_mounts mounts;
	uv_work_t work; /* opening them */
	struct goto_file goto_file;
	char reason[REASON_MAX];
	struct target_files *files; /* NULL: none yet */
	uint64_t held_at; /* uv_hrtime() when the source was first asked; 0: not yet */
	bool complained;
	struct target_transfers transfers;
	struct target *next;
};

struct target *target_new(struct service *svc, uint64_t move, uint32_t source, const char *id);
/* NULL: there is no such move. */
struct target *target_by_move(struct service *svc, uint64_t move);
/* The same, if it has its job and waits for the images. */
struct target *target_receiving(struct service *svc, uint64_t move);
/* Remembers why the restore fails, the first time. */
void target_fail(struct target *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Feeds an event. Whoever calls it holds a count in pending. */
void target_feed(struct target *t, enum target_event event);
/* A callback that was counted in pending has come: call last in it. */
void target_unpend(struct target *t);
/* Answers *RQ, a request of TYPE, if there is one, and clears it. */
void target_reply(struct rpc_req **rq, enum msg_type type, int error, const char *reason);

/* Answers whether a file that the tree holds is here (target_files.c). */
void target_file_compare(struct target *t, struct rpc_req *rq, const struct msg_move_file_req *req);
/* [worker] The same for a job that does not exist yet. False, and the reason: it is not. */
bool target_file_exists(struct service *svc, const struct msg_move_file_req *req, char ret_reason[REASON_MAX]);
/* What the copy must hold. 0, -EBADMSG, -ENOMEM. */
int target_files_set_uses(struct target *t, const struct wire_blob *uses);
/* Looks whether the copy holds that. DONE is called once; REASON NULL: it does. */
void target_files_check(struct target *t, void (*done)(struct target *t, const char *reason));
void target_files_release(struct target *t);

#endif
