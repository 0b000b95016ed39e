/* SPDX-License-Identifier: GPL-2.0-or-later */
/* One move on its target node, as transfers (transfer.h) see it. */
#ifndef CFS_MIGRATE_TARGET_STATE_H
#define CFS_MIGRATE_TARGET_STATE_H

#include "migrate/dump/criu.h"
#include "migrate/dump/filelocks.h"
#include "migrate/dump/images.h"
#include "migrate/guest/context.h"
#include "migrate/guest/guest.h"
#include "migrate/guest/move.h"
#include "migrate/move/target.h"
#include "migrate/move/transfer.h"
#include "migrate/process/goto_file.h"
#include "migrate/process/limits.h"

struct target {
	struct service *svc;
	enum target_state state;
	unsigned pending;
	uint64_t move;
	uint32_t source, home, moves, cpid;
	const struct rpc_conn *conn; /* on which the move began; NULL: none, or it is down */
	uint32_t taken_from; /* of a takeover, whose source is this node: the former primary; else 0
			      */
	char limits[LIMITS_LEN]; /* that held it at the source */
	struct guest *guest; /* NULL: gone */
	char id[JOB_ID_MAX];
	char images_path[256];
	struct job_packet *pipes; /* the request, then the answer: numbers of the job's ends */
	char reason[REASON_MAX];
	char warning[REASON_MAX]; /* goes to the source with the vote, for its user */
	uint32_t session; /* that the root gets, if its leader has stayed; 0: that of cfs-job */
	struct target_transfers transfers;
	struct target *next;

	/* Only for move/. */
	uint32_t todo;
	bool acting, asking;
	uint32_t spare;
	uint8_t waited; /* enum job_waited */
	struct criu *criu;
	bool criu_waits; /* at pre-resume */
	struct rpc_req *begin_rq, *restore_rq, *decide_rq;
	int layers; /* the worker's descriptor of the job's */
	int unpacked; /* 0, or why its private files cannot be there */
	char keys[3][32]; /* what they replace */
	struct filelocks_mounts mounts;
	uv_work_t work; /* opening them */
	struct goto_file goto_file;
	struct target_files *files; /* NULL: none yet */
	uint64_t held_at; /* uv_hrtime() when the source was first asked; 0: not yet */
	bool complained;
};

/* NULL: there is no such move. */
struct target *target_by_move(struct service *svc, uint64_t move);
/* The same, if it has its job and waits for the images. */
struct target *target_receiving(struct service *svc, uint64_t move);
/* Remembers why the restore fails, the first time. */
void target_fail(struct target *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* A callback that was counted in pending has come: call last in it. */
void target_unpend(struct target *t);
/* [worker] Is the file here, for a job that does not exist yet? If not, with the reason. */
bool target_file_exists(struct service *svc, const struct msg_move_file_req *req,
			char ret_reason[REASON_MAX]);

#endif
