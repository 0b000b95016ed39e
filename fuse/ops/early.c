/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The DATA token stands for what other mounts do to the file, and the count of changes in its attributes for what this one does. */
#include "fuse/ops/early.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "fuse/coherence/pages.h"
#include "fuse/delegation/tenure.h"
#include "fuse/objects/object_read.h"
#include "fuse/request/request.h"

static struct early *place_of(struct fstree *t, uint64_t ino)
{
	return &t->early[ino % EARLY_PLACES];
}

static void clear(struct early *e)
{
	free(e->bytes);
	*e = (struct early){ 0 };
}

static bool keep(struct early *e, const struct msg_read_rep *rep)
{
	e->bytes = malloc(rep->data.len + rep->parts.len);
	if (!e->bytes)
		return false;
	e->rep = *rep;
	e->rep.data.p = rep->data.len ? memcpy(e->bytes, rep->data.p, rep->data.len) : NULL;
	e->rep.parts.p = rep->parts.len ? memcpy(e->bytes + rep->data.len, rep->parts.p, rep->parts.len) : NULL;
	return true;
}

static void on_contents(struct request *rq, int status, const void *rep_)
{
	const struct msg_read_rep *rep = rep_;
	struct early *e = place_of(rq->t, rq->ino);
	struct request *reader = e->reader;
	void (*go)(struct request *rq) = e->go;

	e->under_way = false;
	e->reader = NULL;
	/* Only a short answer has all of the file. */
	if (status || !(rep->parts.len || (rep->data.len && rep->data.len < rq->msg.read.len)) || !keep(e, rep))
		clear(e);
	request_free(rq);
	if (reader)
		go(reader);
}

/* A file with unsynced changes may owe an EIO to its next reader, and this question would take that away. */
static bool is_worth_asking(struct fstree *t, const struct vnode *in, struct wire_attr *ret_attr)
{
	if (in->unsynced || tenure_owns(t, in->ino) || pages_contended(t, in) || cache_pages_kept(t->cache, in->ino, false))
		return false;
	return cache_get_attr(t->cache, in->ino, ret_attr) && S_ISREG(ret_attr->mode) && ret_attr->size && ret_attr->size <= EARLY_BYTES_MAX;
}

void early_ask(struct fstree *t, const struct vnode *in)
{
	struct early *e = place_of(t, in->ino);
	struct wire_attr attr;
	struct request *rq = !e->under_way && is_worth_asking(t, in, &attr) ? request_own(t, in->ino) : NULL;

	if (!rq)
		return;
	clear(e);
	*e = (struct early){ .ino = in->ino, .change = attr.change, .stamp = cache_stamp(t->cache), .under_way = true };
	rq->msg.read = (struct msg_read_req){ .ino = in->ino, .len = (uint32_t)attr.size + 1 };
	rq->msg.read.flags = object_read_flags(rq);
	rq->bytes = rq->msg.read.len;
	request_call(rq, MSG_read, on_contents);
}

bool early_waits(struct request *rq, void (*go)(struct request *rq))
{
	struct early *e = place_of(rq->t, rq->ino);

	if (e->ino != rq->ino || !e->under_way || e->reader)
		return false;
	e->reader = rq;
	e->go = go;
	return true;
}

static bool is_current(struct fstree *t, const struct early *e)
{
	const struct vnode *in = vnode_find(t->vnodes, e->ino);
	struct wire_attr attr;

	/* Who may store into the pages needs another token, and a write under way may be in them already. */
	if (in->nr_mappable || in->nr_io > 1 || in->revoke)
		return false;
	return fstree_cached_attr(t, e->ino, &attr) && attr.change == e->change && cache_pages_filled(t->cache, e->ino, e->rep.tokens, e->stamp);
}

bool early_answers(struct request *rq, void (*done)(struct request *rq, int status, const void *rep))
{
	struct early *e = place_of(rq->t, rq->ino), had = *e;
	const struct msg_read_req *want = &rq->msg.read;
	bool current;

	if (e->ino != rq->ino || e->under_way)
		return false;
	*e = (struct early){ 0 };
	current = want->off < (had.rep.parts.len ? had.rep.size : had.rep.data.len) && is_current(rq->t, &had);
	if (current) {
		if (!had.rep.parts.len)
			had.rep.data = (struct wire_blob){ had.bytes + want->off, MIN(want->len, had.rep.data.len - (uint32_t)want->off) };
		rq->stamp = had.stamp;
		done(rq, 0, &had.rep);
	}
	clear(&had);
	return current;
}

void early_release(struct fstree *t)
{
	for (size_t i = 0; i < EARLY_PLACES; i++)
		clear(&t->early[i]);
}
