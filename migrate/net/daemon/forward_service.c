/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/net/daemon/forward_service.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/log.h"
#include "migrate/move/target_state.h"

enum { WATCH_MS = 500 };

/* -EAGAIN: the process runs already. */
static int spawn(struct service *svc, const struct forward_record *rec)
{
	const struct service_conf *conf = &svc->conf;
	char name[FORWARD_NAME_MAX];
	_cleanup_close_ int lock = forward_record_lock(conf->state_dir, rec);
	_cleanup_close_ int listener =
		lock < 0 ? lock : steps_listen(conf->run_dir, forward_record_name(rec, name));
	const struct spawn_options o = {
		SPAWN_ARGS("cfs-forward", conf->state_dir, conf->run_dir, name,
			   SPAWN_NUMBER("%d", rec->init)),
		SPAWN_FDS(-1, -1, STDERR_FILENO, listener, lock),
		.is_detached = true,
	};
	int r = listener < 0 ? listener : service_spawn(svc, o);

	return r < 0 ? r : 0;
}

int forward_start(struct service *svc, const struct forward_record *rec)
{
	int r = forward_record_create(svc->conf.state_dir, rec);

	if (!r && rec->role != FORWARD_RETURN)
		r = spawn(svc, rec);
	if (r)
		forward_record_remove(svc->conf.state_dir, rec);
	return r;
}

int forward_call(struct service *svc, enum forward_role role, uint64_t id,
		 const struct msg_forward_step_req *step, void (*done)(void *ctx, int status),
		 void *ctx)
{
	char name[FORWARD_NAME_MAX];

	return steps_call(svc->loop, svc->conf.run_dir, forward_name(role, id, name), step, -1,
			  done, ctx);
}

static bool is_for(const struct forward_record *rec, const struct guest *g)
{
	return rec->role != FORWARD_GATEWAY && rec->init == g->job.root &&
	       rec->moves == g->job.moves && !strcmp(rec->job, g->job.id);
}

struct search {
	const struct guest *g;
	struct forward_record *found;
};

static bool take_if_for(void *ctx, const struct forward_record *rec)
{
	const struct search *s = ctx;

	*s->found = *rec;
	return is_for(rec, s->g);
}

bool forward_find(const struct service *svc, const struct guest *g, struct forward_record *ret_rec)
{
	return g && forward_record_each(svc->conf.state_dir, take_if_for,
					&(struct search){ g, ret_rec });
}

/* ---- processes that have died ---- */

static bool is_needed(const struct service *svc, const struct forward_record *rec)
{
	if (rec->role == FORWARD_GATEWAY)
		return true; /* It finds out by itself whether its job exists. */
	for (const struct guest *g = svc->guests; g; g = g->next)
		if (is_for(rec, g))
			return true;
	return false;
}

static bool revive(void *ctx, const struct forward_record *rec)
{
	struct service *svc = ctx;
	char name[FORWARD_NAME_MAX];

	if (!is_needed(svc, rec)) {
		_cleanup_close_ int lock = forward_record_lock(svc->conf.state_dir, rec);

		if (lock >= 0) {
			steps_unlink(svc->conf.run_dir, forward_record_name(rec, name));
			forward_record_remove(svc->conf.state_dir, rec);
		}
	} else if (rec->role != FORWARD_RETURN && !spawn(svc, rec)) {
		log_warn("migrate", "the cfs-forward of job %s had ended: started it again",
			 rec->job);
	}
	return false;
}

static void watch(uv_timer_t *timer)
{
	struct service *svc = timer->data;

	forward_record_each(svc->conf.state_dir, revive, svc);
}

/* ---- messages ---- */

static bool has_record(const struct service *svc, enum forward_role role, uint64_t id)
{
	char name[FORWARD_NAME_MAX];
	struct forward_record rec;

	return forward_record_read(svc->conf.state_dir, forward_name(role, id, name), &rec) !=
	       -ENOENT;
}

static void on_hand_over(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	const struct msg_forward_step_req step = { .step = STEP_CONNECT };
	uint64_t gateway = ((const struct msg_hand_over_req *)msg)->recipient;
	struct service *svc = ctx;
	char name[FORWARD_NAME_MAX];
	_cleanup_close_ int fd = -1;

	(void)conn;
	if (!has_record(svc, FORWARD_GATEWAY, gateway)) {
		rpc_reply(rq, -ESRCH, NULL);
		return;
	}
	fd = rpc_hand_over(rq);
	if (fd >= 0)
		steps_call(svc->loop, svc->conf.run_dir,
			   forward_name(FORWARD_GATEWAY, gateway, name), &step, fd, NULL, NULL);
}

static void on_known(void *ctx, struct rpc_conn *conn, struct rpc_req *rq, const void *msg)
{
	uint64_t stay = ((const struct msg_forward_known_req *)msg)->stay;
	struct msg_forward_known_rep rep = {
		target_by_move(ctx, stay) || has_record(ctx, FORWARD_TUNNEL, stay) ||
			has_record(ctx, FORWARD_RETURN, stay),
	};

	(void)conn;
	rpc_reply(rq, 0, &rep);
}

void forward_service_start(struct service *svc)
{
	static uv_timer_t timer;

	rpc_handle(svc->rpc, MSG_hand_over, on_hand_over, svc);
	rpc_handle(svc->rpc, MSG_forward_known, on_known, svc);
	uv_timer_init(svc->loop, &timer);
	timer.data = svc;
	uv_timer_start(&timer, watch, WATCH_MS, WATCH_MS);
}
