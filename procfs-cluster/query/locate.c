/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "procfs-cluster/query/locate.h"

#include <errno.h>
#include <stdlib.h>

#include "cluster/local/cpid.h"
#include "common/cleanup.h"
#include "common/hash.h"

#define WHERE_TIMEOUT_MS 1000u
/* A node that the cluster counts as running may only be busy. */
#define RUNNING_TIMEOUT_MS 5000u
/* A process is found after as many moves in a row as it can make while one asks. */
#define HOPS_MAX 8u
/* Remembered answers; all are dropped when there are more. */
#define KNOWN_MAX 4096u

struct known {
	struct ident id;
	uint64_t at_ms; /* 0: only the node is to be trusted, as a place to ask first */
	UT_hash_handle hh; /* by id.cpid */
};

struct locator {
	const struct subtree_host *host;
	struct remote *remote;
	struct nodes *nodes;
	struct known *known;
};

int locator_new(const struct subtree_host *host, struct remote *remote, struct nodes *nodes, struct locator **ret_l)
{
	struct locator *l = calloc(1, sizeof(*l));

	if (!l)
		return -ENOMEM;
	l->host = host;
	l->remote = remote;
	l->nodes = nodes;
	*ret_l = l;
	return 0;
}

void locator_free(struct locator *l)
{
	if (!l)
		return;
	HASH_FREE_ALL(l->known);
	free(l);
}

static struct known *find(struct locator *l, uint32_t cpid)
{
	return HASH_LOOKUP(l->known, id.cpid, cpid);
}

static void learn(struct locator *l, const struct ident *id)
{
	struct known *k;

	if (HASH_COUNT(l->known) >= KNOWN_MAX && !find(l, id->cpid))
		HASH_FREE_ALL(l->known);
	k = HASH_LOOKUP_OR_ADD(l->known, id.cpid, id->cpid);
	if (!k)
		return;
	k->id = *id;
	k->at_ms = uv_now(l->host->loop);
}

void locate_forget(struct locator *l, uint32_t cpid)
{
	struct known *k = find(l, cpid);

	if (k)
		k->at_ms = 0;
}

/* ---- asking ---- */

enum search { AT_LAST_PLACE, AT_BIRTH, EVERYWHERE };

struct question {
	struct locator *locator;
	struct msg_proc_where_req req;
	enum search search;
	uint32_t birth; /* its node of birth */
	uint32_t node; /* being asked */
	unsigned hops;
	int status; /* what to say when nobody knows */
	uint32_t other; /* EVERYWHERE: whose turn it was last */
	locate_done done;
	void *ctx;
};

static void answered(void *ctx, int status, const void *rep);

static void end(struct question *q, int status, const struct ident *id)
{
	struct known *k = status == -ESRCH ? find(q->locator, q->req.cpid) : NULL;

	if (k) {
		HASH_DEL(q->locator->known, k);
		free(k);
	}
	q->done(q->ctx, status, id);
	free(q);
}

static void ask_next(struct question *q, int status);

static void ask(struct question *q, uint32_t node)
{
	struct nodes *nodes = q->locator->nodes;
	uint32_t timeout_ms = nodes_patience(nodes, node, nodes_is_running(nodes, node) ? RUNNING_TIMEOUT_MS : WHERE_TIMEOUT_MS);

	q->node = node;
	if (timeout_ms)
		remote_call(q->locator->remote, node, MSG_proc_where, &q->req, timeout_ms, answered, q);
	else
		ask_next(q, -EHOSTUNREACH);
}

/* A large cluster is searched in parallel, through the tree. */
struct sweep {
	struct question *question; /* NULL once it is answered */
	struct msg_proc_where_req req;
	size_t pending; /* calls, and one for the start */
};

static void found(struct question *q, const struct msg_proc_where_rep *w)
{
	struct ident id = { q->req.cpid, w->node, w->pid, w->uid, w->gid, w->file_uid, w->file_gid, w->hide };

	learn(q->locator, &id);
	end(q, 0, &id);
}

static void swept(void *ctx, int status, const void *rep)
{
	const struct msg_proc_where_rep *w = rep;
	struct sweep *s = ctx;

	if (!status && w->pid && s->question)
		found(TAKE_PTR(s->question), w);
	if (--s->pending)
		return;
	if (s->question)
		end(s->question, s->question->status, NULL);
	free(s);
}

static void sweep(struct question *q)
{
	struct locator *l = q->locator;
	uint32_t birth = q->birth;
	/* A mistyped pid must not cost a message to every node. */
	bool can_exist = birth < l->host->config(l->host->ctx)->next_node_id;
	struct sweep *s = can_exist ? malloc(sizeof(*s)) : NULL;

	if (!s) {
		end(q, can_exist ? -ENOMEM : q->status, NULL);
		return;
	}
	*s = (struct sweep){ q, q->req, 1 };
	for (uint32_t id = nodes_next(l->nodes, 0); id; id = nodes_next(l->nodes, id)) {
		if (id == birth)
			continue;
		s->pending++;
		remote_gather(l->remote, id, MSG_proc_where, &s->req, WHERE_TIMEOUT_MS, swept, s);
	}
	swept(s, -ESRCH, NULL);
}

/* The node asked does not have it: whom to ask next? */
static void ask_next(struct question *q, int status)
{
	bool unreachable = status == -EHOSTUNREACH || status == -ETIMEDOUT;

	if (q->search == AT_LAST_PLACE) {
		q->search = AT_BIRTH;
		q->hops = 0;
		ask(q, q->birth);
		return;
	}
	/* Who was born there and is not known there is gone. Only a node that is down cannot say so. */
	if (q->search == AT_BIRTH && unreachable) {
		q->search = EVERYWHERE;
		q->status = -EHOSTUNREACH;
	} else if (q->search == AT_BIRTH) {
		end(q, status, NULL);
		return;
	}
	if (nodes_are_many(q->locator->nodes)) {
		sweep(q);
		return;
	}
	while ((q->other = nodes_next(q->locator->nodes, q->other)))
		if (q->other != q->birth) {
			ask(q, q->other);
			return;
		}
	end(q, q->status, NULL);
}

static void answered(void *ctx, int status, const void *rep)
{
	const struct msg_proc_where_rep *w = rep;
	struct question *q = ctx;

	nodes_heard(q->locator->nodes, q->node, status);
	if (!status && w->node == q->node && w->pid) {
		found(q, w);
	} else if (!status && w->node && w->node != q->node && q->hops++ < HOPS_MAX) {
		ask(q, w->node);
	} else {
		ask_next(q, status ? status : -ESRCH);
	}
}

void locate(struct locator *l, uint32_t cpid, uint32_t max_age_ms, locate_done done, void *ctx)
{
	struct known *k = find(l, cpid);
	uint32_t birth = cpid_node(l->host->pid_bits, cpid), first = k ? k->id.node : birth;
	struct question *q;

	if (k && k->at_ms && max_age_ms && uv_now(l->host->loop) - k->at_ms < max_age_ms) {
		struct ident id = k->id;

		done(ctx, 0, &id);
		return;
	}
	q = first ? malloc(sizeof(*q)) : NULL;
	if (!q) {
		done(ctx, first ? -ENOMEM : -ESRCH, NULL);
		return;
	}
	*q = (struct question){ .locator = l, .req.cpid = cpid, .birth = birth, .done = done, .ctx = ctx };
	q->search = first == birth ? AT_BIRTH : AT_LAST_PLACE;
	ask(q, first);
}
