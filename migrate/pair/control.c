/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/pair/control.h"

#include <errno.h>
#include <string.h>
#include <utlist.h>

#include "cluster/config/config_pair.h"
#include "cluster/config/node_name.h"
#include "cluster/local/process.h"
#include "common/cleanup.h"
#include "common/input.h"
#include "migrate/balance/file_reply.h"
#include "migrate/deputy/order.h"
#include "migrate/deputy/restart.h"
#include "migrate/guest/guest_lease.h"
#include "migrate/move/source_state.h"
#include "migrate/pair/obstacles.h"
#include "migrate/pair/pair.h"

static void reply(void *rq, int error, const char *reason)
{
	file_reply_status(rq, error, reason);
}

/* ---- a process that is in no job: a move to its own node makes it one ---- */

struct conversion {
	uv_work_t work;
	struct service *svc;
	struct source_params move;
	struct pair_wish wish;
	int error;
	char reason[REASON_MAX];
};

static void converted(void *ctx, int error, const char *reason)
{
	_cleanup_free_ struct conversion *c = ctx;
	struct guest *g;

	if (!error && guest_find_cpid(c->svc, c->move.cpid, &g))
		pair_set(g, &c->wish);
	else
		reply(c->wish.ctx, error ?: -ESRCH, reason);
}

/* [worker] */
static void inspect(uv_work_t *work)
{
	struct conversion *c = work->data;

	c->error = pair_find_obstacle(&(struct pair_subject){ c->move.root,
							      .cfs_type = c->svc->conf.cfs_type },
				      c->reason);
}

static void inspected(uv_work_t *work, int status)
{
	struct conversion *c = work->data;

	(void)status;
	c->error = c->error ?: process_may_signal("/proc", c->move.root, c->move.uid);
	if (c->error)
		converted(c, c->error, c->reason);
	else
		source_start(c->svc, &c->move, converted, c);
}

static void convert(struct service *svc, const struct source_params *process, uint32_t uid,
		    const struct pair_wish *wish)
{
	struct conversion *c = malloc(sizeof(*c));

	if (!c) {
		reply(wish->ctx, -ENOMEM, "");
		return;
	}
	*c = (struct conversion){ .work.data = c, .svc = svc, .move = *process, .wish = *wish };
	c->move.target = svc->conf.node_id;
	c->move.uid = uid;
	uv_queue_work(svc->loop, &c->work, inspect, inspected);
}

/* ---- writing ---- */

static int refuse(char ret_reason[REASON_MAX], int error, const char *reason)
{
	snprintf(ret_reason, REASON_MAX, "%s", reason);
	return error;
}

static int parse_standby(struct service *svc, struct text word, struct pair_wish *wish,
			 char ret_reason[REASON_MAX])
{
	const struct config_node *n = node_name_find(svc->config, word);

	if (input_is(word, "on"))
		return 0;
	if (!n) {
		node_name_explain(svc->config, word, ret_reason);
		return -EINVAL;
	}
	if (n->id == svc->conf.node_id)
		return refuse(ret_reason, -EINVAL,
			      "the process runs on that node: name another one, or write on");
	if (n->state != NODE_UP)
		return refuse(ret_reason, -EHOSTUNREACH,
			      "that node is not up: name another one, or write on");
	wish->standby = n->id;
	return 0;
}

/* WISH has the length of an epoch that holds unless TEXT gives one. */
static int parse(struct service *svc, const char *text, struct pair_wish *wish,
		 char ret_reason[REASON_MAX])
{
	uint64_t epoch_ms = wish->epoch_ms;
	struct text line, word;

	if (input_is(input_of(text), "off")) {
		wish->epoch_ms = 0;
		return 0;
	}
	if (!input_line(input_of(text), &line) || !input_item(&line, &word) ||
	    (text_len(line) &&
	     input_number(line, PAIR_EPOCH_MIN_MS, PAIR_EPOCH_MAX_MS, &epoch_ms))) {
		snprintf(ret_reason, REASON_MAX,
			 "write off, or on or a node's name, which the milliseconds of an epoch "
			 "(%d to %d) may follow",
			 PAIR_EPOCH_MIN_MS, PAIR_EPOCH_MAX_MS);
		return -EINVAL;
	}
	wish->epoch_ms = (uint32_t)epoch_ms;
	return parse_standby(svc, word, wish, ret_reason);
}

static bool is_moving(const struct guest *g)
{
	const struct source *s;

	LL_FOREACH(g->svc->sources, s)
		if (s->p.guest == g && !s->p.dry && s->p.kind == SOURCE_MOVE && !s->error)
			return true;
	return false;
}

static int check(struct service *svc, const struct source_params *process,
		 char ret_reason[REASON_MAX])
{
	const struct guest *g = process->guest;

	if (svc->config->level < CONFIG_PAIR_LEVEL)
		return refuse(ret_reason, -EOPNOTSUPP, PAIR_NEEDS_UPGRADE);
	if (!pairs_are_known(svc) || (g && is_moving(g)))
		return refuse(ret_reason, -EBUSY,
			      "the process is moving, or its node is starting: try again");
	if (g && g->is_vm)
		return refuse(
			ret_reason, -EOPNOTSUPP,
			"a virtual machine cannot be paired: start it with --restart instead");
	if (g && guest_is_supervised(g) && !restart_id_is_paired(g->job.id))
		return refuse(ret_reason, -EOPNOTSUPP,
			      "a job of cfs run --restart cannot be paired later: start it with "
			      "--pair as well");
	if (g && guest_first_process(g) != process->root) {
		snprintf(ret_reason, REASON_MAX,
			 "a job is paired as a whole: use its first process, %u", g->cpid);
		return -EOPNOTSUPP;
	}
	return 0;
}

static void write_file(struct service *svc, struct rpc_req *rq,
		       const struct msg_balance_file_req *req, const struct source_params *process)
{
	struct pair_wish wish = { pair_epoch_ms(process->guest) ?: PAIR_EPOCH_DEFAULT_MS, 0, reply,
				  rq, .is_late = true };
	char reason[REASON_MAX] = "";
	int r = process_may_signal("/proc", process->root, req->uid);

	r = r ?: parse(svc, req->text, &wish, reason);
	r = r ?: check(svc, process, reason);
	if (r || (!process->guest && !wish.epoch_ms))
		reply(rq, r, reason);
	else if (process->guest)
		pair_set(process->guest, &wish);
	else
		convert(svc, process, req->uid, &wish);
}

void pair_control_file(struct service *svc, struct rpc_req *rq,
		       const struct msg_balance_file_req *req, const struct source_params *process)
{
	struct wire_writer out = { 0 };

	if (req->is_write) {
		write_file(svc, rq, req, process);
		return;
	}
	pair_describe(process->guest,
		      !req->uid || req->uid == job_identity_read(process->root).inspector, &out);
	file_reply(rq, &out);
}
