/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/delegation/refused_pages.h"

#include <stdlib.h>
#include <utlist.h>

#include "cluster/client/confwatch.h"
#include "common/process/handle.h"
#include "fuse/coherence/lend.h"
#include "fuse/coherence/pages.h"
#include "fuse/delegation/reapply.h"
#include "fuse/delegation/reapply_core.h"

/* Pages of a file that come within this time of each other share a conflict file. */
enum { LINGER_MS = 2000 };

struct refused {
	struct refused *prev, *next;
	struct request *rq;
	refused_pages_done done;
	struct journal_entry entry;
	struct wire_writer request;
};

struct refused_pages {
	struct client_op op; /* first; under way while it has a request */
	struct fstree *t;
	struct reapply_core *core;
	struct reapply_step step;
	struct refused *all, *waiting; /* The second is the first that is not answered. */
	unsigned nr;
	uv_timer_t timer;
};

static bool is_open(void *ctx, uint64_t ino)
{
	(void)ctx;
	(void)ino;
	return true;
}

/* The kernel tells the program, when the WRITE fails. */
static void missed(void *ctx, enum reapply_stage outcome, uint64_t ino, const char *entry,
		   int status)
{
	(void)ctx;
	(void)outcome;
	(void)ino;
	(void)entry;
	(void)status;
}

static void made(void *ctx, const char *path)
{
	reapply_log_conflict(((struct refused_pages *)ctx)->t, path);
}

static void go_without(void *ctx)
{
	(void)ctx;
}

/* The server takes no tokens from the mount that asks for a change. */
static void forget(struct fstree *t, uint64_t ino)
{
	const uint32_t tokens = TOKEN_ATTR | TOKEN_DATA | TOKEN_NAMES | TOKEN_LISTING;
	struct vnode *in = vnode_find(t->vnodes, ino);

	cache_revoke(t->cache, ino, tokens);
	lend_recall(t, ino, tokens, go_without, NULL);
	if (in && in->nr_opens)
		pages_drop(t, in);
}

static void go_on(uv_timer_t *timer);

static void on_answer(struct client_op *op, int status, const void *rep)
{
	struct refused_pages *p = (struct refused_pages *)op;
	const struct op_needs needs = op_needs(op->type, &p->step.req);
	const bool waits = !client_is_gone(p->t->client) &&
			   reapply_core_answer(p->core, status, rep);

	if (needs.makes_file)
		forget(p->t, needs.names[0].parent);
	else if (needs.carries)
		forget(p->t, needs.bytes.ino);
	op->req = NULL;
	uv_timer_start(&p->timer, go_on, waits ? REAPPLY_RETRY_MS : 0, 0);
}

static void end(uv_timer_t *timer)
{
	refused_pages_stop(((struct refused_pages *)timer->data)->t);
}

static void go_on(uv_timer_t *timer)
{
	struct refused_pages *p = timer->data;
	struct client *client = p->t->client;
	const bool has_step = !client_is_gone(client) && reapply_core_next(p->core, &p->step);

	while (p->waiting && (!has_step || reapply_is_over(&p->waiting->entry))) {
		struct refused *r = p->waiting;

		p->waiting = r->next;
		r->done(r->rq, r->entry.stage == REAPPLY_KEPT ? 0 : -EIO);
	}
	if (!has_step) {
		uv_timer_start(timer, p->waiting ? go_on : end, p->waiting ? 0 : LINGER_MS, 0);
		return;
	}
	p->op = (struct client_op){ .type = p->step.type, .req = &p->step.req, .done = on_answer };
	client_submit(client, &p->op);
}

static struct refused_pages *start(struct fstree *t)
{
	static const struct reapply_host host = { is_open, missed, made };
	struct refused_pages *p = calloc(1, sizeof(*p));

	if (!p || !(p->core = reapply_core_new(&host, p, reapply_node_name(t), t->kept->session))) {
		free(p);
		return NULL;
	}
	p->t = t;
	uv_timer_init(t->loop, &p->timer);
	p->timer.data = t->refused_pages = p;
	uv_timer_start(&p->timer, end, LINGER_MS, 0);
	return p;
}

/* The kernel does not say who has stored into a page, and the file's owner may read it anyway. */
static int add(struct refused_pages *p, struct refused *r, const struct vnode *in)
{
	const struct msg_write_req *msg = &r->rq->msg.write;
	const struct msg_write_req plain = { .cred = { in->rights.attr.uid, in->rights.attr.gid },
					     .ino = msg->ino,
					     .off = msg->off };
	int status;

	r->entry = (struct journal_entry){ .type = MSG_write,
					   .flags = JOURNAL_LOCK_LOST,
					   .uid = plain.cred.uid,
					   .subject = msg->ino,
					   .rest_len = msg->data.len };
	r->request.level = FILEOP_LEVEL_REAPPLY;
	status = msg_info(MSG_write)->encode_req(&r->request, &plain);
	if (status < 0)
		return status;
	return reapply_core_add_item(p->core,
				     &(struct journal_item){ &r->entry, wire_blob_of(&r->request),
							     .rest = msg->data.p },
				     uv_now(p->t->loop), p->nr++);
}

static void refused_free(struct refused *r)
{
	wire_writer_release(&r->request);
	free(r);
}

bool refused_pages_keep(struct request *rq, const struct vnode *in, refused_pages_done done)
{
	struct fstree *t = rq->t;
	struct refused_pages *p;
	struct refused *r;

	/* Without a session, EIO is a soft mount's timeout. */
	if (confwatch_config(t->m->watch)->level < FILEOP_LEVEL_REAPPLY ||
	    !client_is_open(t->client))
		return false;
	p = t->refused_pages ?: start(t);
	r = p ? malloc(sizeof(*r)) : NULL;
	if (!r)
		return false;
	*r = (struct refused){ .rq = rq, .done = done };
	if (add(p, r, in) < 0) {
		refused_free(r);
		return false;
	}
	DL_APPEND(p->all, r);
	if (!p->waiting) {
		p->waiting = r;
		uv_timer_start(&p->timer, go_on, 0, 0);
	}
	return true;
}

void refused_pages_stop(struct fstree *t)
{
	struct refused_pages *p = TAKE_PTR(t->refused_pages);
	struct refused *r, *next;

	if (!p)
		return;
	reapply_core_free(p->core);
	DL_FOREACH_SAFE(p->all, r, next)
		refused_free(r);
	uv_close((uv_handle_t *)&p->timer, handle_free_owner);
}
