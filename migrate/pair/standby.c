/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/standby.h"

#include <errno.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "cluster/config/config_pair.h"
#include "common/boot.h"
#include "common/cleanup.h"
#include "common/process/handle.h"
#include "migrate/balance/capacity.h"
#include "migrate/deputy/restart.h"
#include "migrate/guest/quorum.h"
#include "migrate/move/target_state.h"
#include "migrate/pair/fencing.h"
#include "migrate/pair/promotion.h"
#include "migrate/pair/undo.h"

enum {
	TICK_MS = 100,
	MEMORY_RESERVE = 128 << 20, /* of the node, which no standby takes */
	MEMORY_CHECK_BYTES = 32 << 20,
};

struct pair_standby {
	struct promotion promotion; /* has the term, the primary and the number of the epoch */
	char job[JOB_ID_MAX]; /* "" below level 9 */
	struct fence fence;
	uv_timer_t timer;
	bool is_deciding, is_checked;
	bool shares_files; /* the job is unprotected, because others write its files too */
	uint64_t beat_at; /* the primary sends its next heartbeat after this time */
	uint64_t lease_until; /* of a supervised job; never later than on the primary */
	size_t unchecked_bytes;
	struct pair_standby *next;

	/* The worker's, while there is a `commit` or a check. */
	struct rpc_req *rq;
	const struct msg_pair_commit_req *commit;
	uv_work_t work;
	int error;
	char refusal[REASON_MAX];
	struct wire_writer new_pages, new_recording; /* of the epoch that is arriving */
	struct wire_writer recording;
	struct replica replica;
};

static struct pair_standby *find(const struct service *svc, uint64_t term)
{
	struct pair_standby *s;

	LL_SEARCH_SCALAR(svc->pairs->standbys, s, promotion.term, term);
	return s;
}

bool pair_standby_exists(const struct service *svc, uint64_t term)
{
	return find(svc, term) != NULL;
}

void pair_standbys_list(const struct service *svc,
			void (*each)(void *ctx, const char *job, uint64_t term), void *ctx)
{
	const struct pair_standby *s;

	LL_FOREACH(svc->pairs->standbys, s)
		each(ctx, s->job, s->promotion.term);
}

void pair_standby_resign(const struct service *svc, uint64_t term)
{
	struct pair_standby *s = find(svc, term);

	if (s && fence_is_open(&s->fence))
		s->fence.state = FENCE_LOST;
}

static struct wire_reader reader_of(const struct wire_writer *w)
{
	return (struct wire_reader){ w->buf, w->len ? w->buf + w->len : w->buf };
}

/* ---- the lease of a job of cfs run --restart ---- */

static struct pair_standby *find_takeover(const struct service *svc, const char *job)
{
	const struct guest *g = guest_by_id((struct service *)svc, job);
	struct pair_standby *s;

	if (g && g->running && !g->went_to)
		return NULL;
	LL_FOREACH(svc->pairs->standbys, s)
		if (s->fence.state == FENCE_WON && !strcmp(s->job, job))
			break;
	return s;
}

uint64_t pair_standby_lease(const struct service *svc, const char *job)
{
	const struct pair_standby *s = find_takeover(svc, job);

	return s && restart_id_key(job) ? s->lease_until : 0;
}

bool pair_standby_renew(struct service *svc, const struct msg_job_lease_req *req,
			struct msg_job_lease_rep *rep)
{
	struct pair_standby *s = req->revoke ? NULL : find_takeover(svc, req->job);

	if (!s)
		return false;
	rep->stamp = boot_time_ms();
	if (req->stamp && req->stamp <= rep->stamp)
		s->lease_until = MAX(s->lease_until, req->stamp + RESTART_LEASE_MS);
	return true;
}

static bool may_be_restarted(const struct pair_standby *s)
{
	return restart_id_key(s->job) && boot_time_ms() >= s->lease_until;
}

/* ---- the end ---- */

/* [worker] */
static void release_memory(uv_work_t *work)
{
	struct pair_standby *s = work->data;

	replica_release(&s->replica);
	wire_writer_release(&s->new_pages);
	wire_writer_release(&s->new_recording);
	wire_writer_release(&s->recording);
	malloc_trim(0);
}

static void released(uv_work_t *work, int status)
{
	struct pair_standby *s = work->data;

	(void)status;
	uv_close((uv_handle_t *)&s->timer, handle_free_owner);
}

static void drop(void *ctx)
{
	struct pair_standby *s = ctx;

	uv_timer_stop(&s->timer);
	LL_DELETE(s->promotion.svc->pairs->standbys, s);
	uv_queue_work(s->timer.loop, &s->work, release_memory, released);
}

static void decided(void *ctx, int status, const void *rep)
{
	struct pair_standby *s = ctx;

	(void)rep;
	s->is_deciding = false;
	fence_decided(&s->fence, status);
	if (s->fence.state != FENCE_WON)
		return;
	s->promotion.recording = reader_of(&s->recording);
	if (may_be_restarted(s)) {
		promotion_decline(&s->promotion, "its lease has ended, so cfs run may restart it");
		s->fence.state = FENCE_LOST;
	} else {
		promotion_start(&s->promotion);
	}
}

static void tick(uv_timer_t *timer);

static bool is_undecided(const struct pair_standby *s)
{
	const struct config *c = s->promotion.svc->config;

	for (size_t i = 0; i < c->nr_pairs; i++)
		if (c->pairs[i].term == s->promotion.term)
			return !c->pairs[i].winner;
	return false;
}

/* [worker] */
static void check_files(uv_work_t *work)
{
	struct pair_standby *s = work->data;
	const struct promotion *p = &s->promotion;

	s->error = undo_check(&(struct undo_log){ p->svc->conf.cfs_type, p->term }, p->epoch,
			      s->refusal);
}

/* To win and then fail would kill a job whose node is only cut off. */
static void files_checked(uv_work_t *work, int status)
{
	struct pair_standby *s = work->data;

	(void)status;
	s->is_deciding = false;
	s->is_checked = true;
	/* That program's next change could come between this check and the rollback. */
	if (s->error != -EBUSY && s->shares_files) {
		s->error = -EBUSY;
		snprintf(s->refusal, sizeof(s->refusal),
			 "another program has lately changed a file that the job writes");
	}
	if (s->error == -EBUSY && is_undecided(s)) {
		s->promotion.recording = reader_of(&s->recording);
		promotion_decline(&s->promotion, s->refusal);
	}
	if (s->error == -EBUSY)
		s->fence.state = FENCE_LOST;
	tick(&s->timer);
}

static void tick(uv_timer_t *timer)
{
	struct pair_standby *s = timer->data;
	struct service *svc = s->promotion.svc;
	const struct cmd_pair_decide cmd = { s->promotion.term, svc->conf.node_id };

	if (s->commit || s->is_deciding)
		return;
	fence_standby_tick(&s->fence, boot_time_ms());
	if (s->fence.state == FENCE_LOST)
		drop(s);
	else if (s->fence.state == FENCE_DECIDING && !s->is_checked)
		s->is_deciding = !uv_queue_work(timer->loop, &s->work, check_files, files_checked);
	else if (s->fence.state == FENCE_DECIDING)
		s->is_deciding = !service_order(svc, CMD_pair_decide, &cmd, decided, s);
}

/* ---- epochs ---- */

/* [worker] A takeover is too late to find out that this node lacks a library. */
static int check_recording(struct pair_standby *s)
{
	struct wire_reader rd = reader_of(&s->new_recording);
	struct recorded one;
	int r;

	if (recording_next(&rd, &one) != 1 || one.type != MSG_move_begin)
		return -EBADMSG;
	while ((r = recording_next(&rd, &one)) > 0)
		if (one.type == MSG_move_file &&
		    !target_file_exists(s->promotion.svc, &one.req.file, s->refusal))
			return 0;
	return r || one.type != MSG_move_restore ? -EBADMSG : 0;
}

/* [worker] */
static void apply(uv_work_t *work)
{
	struct pair_standby *s = work->data;

	*s->refusal = 0;
	s->error = s->commit->epoch ? check_recording(s) : 0;
	if (s->error || *s->refusal)
		return;
	s->error = replica_store(&s->replica, s->new_pages.buf, s->new_pages.len);
	s->new_pages.len = 0;
	if (!s->error && s->commit->epoch)
		s->error = replica_keep_only(&s->replica, &s->commit->ranges);
}

static void applied(uv_work_t *work, int status)
{
	struct pair_standby *s = work->data;
	const struct wire_writer earlier = s->recording;

	(void)status;
	if (s->error) {
		s->fence.state = FENCE_LOST;
	} else if (!*s->refusal && s->commit->epoch) {
		fence_arm(&s->fence);
		s->promotion.epoch = s->commit->epoch;
		s->recording = s->new_recording;
		s->new_recording = earlier;
	}
	s->new_recording.len = 0;
	s->commit = NULL;
	rpc_reply(s->rq, s->error, &(struct msg_pair_commit_rep){ s->refusal });
}

/* ---- messages ---- */

static struct pair_standby *hear(const struct service *svc, const struct rpc_conn *conn,
				 uint64_t term)
{
	struct pair_standby *s = find(svc, term);

	if (!s || s->promotion.primary != rpc_conn_peer(conn)->node_id)
		return NULL;
	return fence_standby_heard(&s->fence, boot_time_ms()) ? s : NULL;
}

static void on_open(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pair_open_req *req = msg;
	struct service *svc = ctx;
	struct pair_standby *s = calloc(1, sizeof(*s));
	struct job_identity identity = { true, job_identity_read(0).is_hidden, req->uid,
					 req->inspector };

	if (!s) {
		rpc_reply(rq, -ENOMEM, NULL);
		return;
	}
	snprintf(identity.command, sizeof(identity.command), "%s", req->command);
	s->promotion = (struct promotion){ svc,
					   req->term,
					   .primary = rpc_conn_peer(conn)->node_id,
					   .identity = identity,
					   .replica = &s->replica,
					   .done = drop,
					   .ctx = s };
	snprintf(s->job, sizeof(s->job), "%s", req->job ?: "");
	fence_standby_heard(&s->fence, boot_time_ms());
	s->beat_at = boot_time_ms();
	uv_timer_init(svc->loop, &s->timer);
	s->timer.data = s->work.data = s;
	uv_timer_start(&s->timer, tick, TICK_MS, TICK_MS);
	LL_PREPEND(svc->pairs->standbys, s);
	rpc_reply(rq, 0, NULL);
}

static void on_heartbeat(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pair_heartbeat_req *req = msg;
	struct pair_standby *s = hear(ctx, conn, req->term);

	if (s) {
		s->lease_until = MAX(s->lease_until, s->beat_at + req->supervised_ms);
		s->beat_at = boot_time_ms();
		s->shares_files = req->shares_files;
	}
	rpc_reply(rq, s ? 0 : -ESTALE, NULL);
}

static bool has_room(struct pair_standby *s, size_t len)
{
	struct node_load node = { 0 };

	s->unchecked_bytes += len;
	if (s->unchecked_bytes < MEMORY_CHECK_BYTES)
		return true;
	s->unchecked_bytes = 0;
	capacity_read(&node);
	return node.free_bytes >= MEMORY_RESERVE + s->new_pages.len;
}

static void on_data(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pair_data_req *req = msg;
	struct pair_standby *s = hear(ctx, conn, req->term);
	int r = -ENOMEM;

	if (!s || s->commit)
		r = -ESTALE;
	else if (has_room(s, req->data.len))
		r = wire_put_bytes(req->is_pages ? &s->new_pages : &s->new_recording, req->data.p,
				   req->data.len);
	rpc_reply(rq, r, NULL);
}

static void on_commit(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_pair_commit_req *req = msg;
	struct pair_standby *s = hear(ctx, conn, req->term);

	if (!s || s->commit || req->epoch < s->promotion.epoch) {
		rpc_reply(rq, -ESTALE, NULL);
		return;
	}
	s->rq = rq;
	s->commit = req;
	uv_queue_work(s->timer.loop, &s->work, apply, applied);
}

void pair_standby_handlers(struct service *svc)
{
	quorum_handle(svc, MSG_pair_open, on_open);
	rpc_handle(svc->rpc, MSG_pair_heartbeat, on_heartbeat, svc);
	rpc_handle(svc->rpc, MSG_pair_data, on_data, svc);
	rpc_handle(svc->rpc, MSG_pair_commit, on_commit, svc);
}
