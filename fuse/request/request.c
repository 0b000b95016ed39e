/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Free requests are kept in a short list: most operations of an idle system need no allocation. */
#include "fuse/request/request.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <utlist.h>

#include "common/log.h"
#include "fuse/kernel/caller.h"
#include "fuse/kernel/channel.h"
#include "fuse/coherence/lend.h"
#include "fuse/coherence/pages.h"
#include "fuse/delegation/tenure.h"
#include "fuse/request/author_tag.h"
#include "fuse/request/proof.h"

#define FREE_REQUESTS_MAX 64

struct request *request_own(struct fstree *t, uint64_t ino)
{
	struct mount *m = t->m;
	struct request *rq = m->free_requests;

	if (rq) {
		m->free_requests = rq->next;
		m->nr_free_requests--;
		memset(rq, 0, offsetof(struct request, name));
		rq->name[0] = rq->new_name[0] = '\0';
		memset(&rq->msg, 0, sizeof(rq->msg));
	} else if (!(rq = calloc(1, sizeof(*rq)))) {
		return NULL;
	}
	rq->t = t;
	t->nr_users++;
	rq->ino = ino;
	rq->serial = ++m->last_serial;
	DL_APPEND2(m->requests, rq, older, newer);
	return rq;
}

void request_own_getattr(struct fstree *t, uint64_t ino, request_done done)
{
	struct request *rq = request_own(t, ino);

	if (!rq)
		return;
	rq->msg.getattr.ino = ino;
	request_call(rq, MSG_getattr, done);
}

void request_move(struct request *rq, struct fstree *t)
{
	rq->t->nr_users--;
	rq->t = t;
	t->nr_users++;
}

struct request *request_in(fuse_req_t freq, struct fstree *t, fuse_ino_t node, uint64_t ino)
{
	struct request *rq = t ? request_own(t, ino) : NULL;

	if (!rq) {
		fuse_reply_err(freq, t ? ENOMEM : ESTALE);
		return NULL;
	}
	rq->freq = freq;
	rq->parent = node;
	rq->unique = channel_unique(t->m->channel);
	if (inval_is_pruning(t->m->inval, request_thread(rq)))
		rq->soft_ms = 1;
	t->m->latest_request = rq;
	lend_heard(rq);
	return rq;
}

struct request *request_new(fuse_req_t freq, fuse_ino_t ino)
{
	struct fstree *t = fstree_of(freq, ino);

	if (ino < MOUNT_PROC_INO && !mount_of(freq)->conf.is_snapshot)
		return request_in(freq, t, ino, t ? fstree_ino(t, ino) : 0);
	fuse_reply_err(freq, ino == MOUNT_PROC_INO ? EPERM : EROFS);
	return NULL;
}

struct request *request_named(fuse_req_t freq, fuse_ino_t ino, const char *name)
{
	struct request *rq = NULL;

	if (strlen(name) > WIRE_NAME_MAX)
		fuse_reply_err(freq, ENAMETOOLONG);
	else if ((rq = request_new(freq, ino)))
		strcpy(rq->name, name);
	return rq;
}

void request_free(struct request *rq)
{
	struct mount *m = rq->t->m;

	assert(!rq->freq);
	if (rq->truncates)
		pages_truncation_ends(rq->t, vnode_find(rq->t->vnodes, rq->ino));
	DL_DELETE2(m->requests, rq, older, newer);
	if (m->latest_request == rq)
		m->latest_request = NULL;
	rq->t->nr_users--;
	free(rq->buf);
	free(rq->clean);
	proof_free(rq->proof);
	if (m->nr_free_requests >= FREE_REQUESTS_MAX) {
		free(rq);
		return;
	}
	rq->next = m->free_requests;
	m->free_requests = rq;
	m->nr_free_requests++;
}

void request_ignore(struct request *rq, int status, const void *rep)
{
	(void)status;
	(void)rep;
	request_free(rq);
}

struct wire_cred request_cred(const struct request *rq)
{
	const struct fuse_ctx *ctx = fuse_req_ctx(rq->freq);

	return (struct wire_cred){ .uid = ctx->uid, .gid = ctx->gid };
}

static void on_interrupt(fuse_req_t freq, void *data)
{
	struct request *rq = data;

	if (rq->interrupted)
		rq->interrupted(rq);
	else if (caller_is_killed((uint32_t)fuse_req_ctx(freq)->pid))
		client_interrupt(rq->t->client, &rq->op);
}

static void note_changed(struct request *rq, uint64_t ino)
{
	struct vnode *in = vnode_find_or_add(rq->t->vnodes, ino);

	if (!in)
		return;
	ahead_changed(&in->ahead);
	vnode_keep(rq->t->vnodes, in);
	vnode_changed(in, rq->op.sent_losses - 1);
	vnode_settle(rq->t->vnodes, in);
}

static bool needs_sync(const struct request *rq)
{
	return rq->op.core.change && !op_needs(rq->op.type, &rq->msg).expendable;
}

/* What a sync has to cover: the inode, or the directories whose names changed. */
static void note_change(struct request *rq)
{
	const struct op_needs needs = op_needs(rq->op.type, &rq->msg);

	if (needs.expendable)
		return;
	rq->t->nr_changes++;
	for (size_t i = 0; i < OP_INODES_MAX; i++)
		if (needs.inodes[i].tokens & TOKEN_ATTR)
			note_changed(rq, needs.inodes[i].ino);
	for (size_t i = 0; i < OP_NAMES_MAX && needs.names[i].parent; i++)
		note_changed(rq, needs.names[i].parent);
}

static void proof_made(struct request *rq, int status)
{
	if (status < 0)
		rq->done(rq, status, NULL);
	else
		request_call(rq, rq->op.type, rq->done);
}

/* The kernel never interrupts readahead and direct reads, and allows only so many at a time. */
static bool is_abandoned(const struct request *rq)
{
	const uint32_t thread = request_thread(rq);

	if (!thread || rq->op.core.change)
		return false;
	return caller_is_killed(thread) || (rq->fills && rq->size > (uint64_t)getpagesize() && caller_is_gone(thread));
}

static void warn_of_wait(struct request *rq, uint64_t now)
{
	enum { PATIENCE_MS = 5000, WARN_MS = 60000 };
	struct fstree *t = rq->t;

	if (now < rq->remote_ms + PATIENCE_MS || now < t->warn_of_object_at_ms)
		return;
	t->warn_of_object_at_ms = now + WARN_MS;
	log_warn("mount", "inode %" PRIu64 " of filesystem %u waits for a data volume or a tier; see 'cfs status'", rq->ino, t->fs);
}

/* The server answers -EREMOTE when it has waited a while for an object. 0: it is to be asked again. */
static int give_up_on_object(struct request *rq)
{
	const uint64_t now = uv_now(rq->t->loop), soft_ms = rq->t->m->conf.soft_ms;

	if (!rq->remote_ms)
		rq->remote_ms = now;
	warn_of_wait(rq, now);
	if (rq->op.core.given_up || is_abandoned(rq))
		return -EINTR;
	return (!rq->freq && !rq->is_syncfs) || (soft_ms && now >= rq->remote_ms + soft_ms) ? -EIO : 0;
}

static void on_done(struct client_op *op, int status, const void *rep)
{
	struct request *rq = (struct request *)((char *)op - offsetof(struct request, op));

	rq->t->nr_changing -= needs_sync(rq);
	if (op->core.change)
		lend_change_ends(rq, status, rep);
	if (rq->undo_log && rq->t->m->undo_repeats(rq, &status, rep))
		return;
	if (status == -EREMOTE && !(status = give_up_on_object(rq))) {
		request_call(rq, rq->op.type, rq->done);
		return;
	}
	if (proof_follows(rq, &status, proof_made))
		return;
	if (!status && op->core.change)
		note_change(rq);
	rq->done(rq, status, rep);
}

void request_call(struct request *rq, enum msg_type type, request_done done)
{
	memset(&rq->op, 0, sizeof(rq->op));
	rq->op.core.soft_ms = rq->soft_ms;
	rq->op.core.ident = rq->unique & ~CHANNEL_AGAIN;
	rq->op.core.again = rq->unique & CHANNEL_AGAIN;
	rq->op.core.bytes = rq->bytes;
	rq->op.core.change = op_is_change(type);
	rq->op.type = type;
	rq->op.req = &rq->msg;
	rq->op.done = on_done;
	rq->done = done;
	rq->stamp = cache_stamp(rq->t->cache);
	if (op_is_change(type) && lend_change_begins(rq) < 0) {
		done(rq, -ENOMEM, NULL);
		return;
	}
	rq->t->nr_changing += needs_sync(rq);
	if (rq->freq)
		fuse_req_interrupt_func(rq->freq, on_interrupt, rq);
	if (rq->op.core.change)
		author_tag_change(rq);
	if (rq->t->m->undo_jobs && rq->op.core.change && rq->t->m->undo_waits(rq))
		return;
	/* May end the operation, and with it the request. */
	tenure_submit(rq);
}
