/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A write(2) copies its bytes into a page and unlocks it before the WRITE is sent. In between, the
 * page can be dropped and read again for another thread. The mount cannot see whether that has
 * happened. So it leaves the clean copy as it is, which is right for both pages, and drops the
 * page before the call returns.
 */
#include "fuse/coherence/merge.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/process/handle.h"
#include "fuse/coherence/own_writes.h"
#include "fuse/coherence/pages.h"
#include "fuse/kernel/inval.h"

/* The kernel's work may wait for a page that the waiting request itself has locked. */
enum { SETTLE_MS = 20, SIZE_MS = 200 };
enum { AGAIN_MS = 1 };

struct settling {
	struct mount *m;
	struct request *rq; /* NULL: it has gone on */
	mailbox_fn go;
	uint64_t end, size; /* of a READ's bytes, and of the file in the kernel */
	uv_timer_t timer;
};

static bool wants_copies(const struct fstree *t, const struct vnode *in, bool kept)
{
	const struct vnode_mapped *mapped = &in->mapped;

	if (!in->nr_mappable || !pages_can_merge(t))
		return false;
	if (!kept || in->revoke || pages_contended(t, in))
		return true;
	return mapped->is_bypassed || (mapped->is_stored_into && mapped->is_written);
}

void merge_fill(struct request *rq, struct vnode *in, struct wire_blob data, bool kept)
{
	const struct clean_fill fill = { rq->msg.read.off, rq->size, data, request_thread(rq) };

	clean_filled(&rq->t->clean, &in->mapped.clean, &fill, wants_copies(rq->t, in, kept));
}

/* The READs under way for these bytes may bring the old ones. */
static void overtake_fills(const struct request *w, const struct vnode *in, uint64_t off)
{
	for (struct request *rq = in->nr_io > 1 ? w->t->m->requests : NULL; rq; rq = rq->newer) {
		const struct msg_read_req *r = &rq->msg.read;

		if (rq->fills && rq->t == w->t && rq->ino == w->ino &&
		    r->off < off + w->msg.write.data.len && off < r->off + r->len)
			rq->missed_write = true;
	}
}

static void add_written_pages(const struct request *rq, struct vnode *in, bool kept)
{
	if (wants_copies(rq->t, in, kept))
		clean_add(&rq->t->clean, &in->mapped.clean, rq->msg.write.off, rq->msg.write.data);
}

static void note_written(struct request *rq, struct vnode *in)
{
	rq->may_miss_pages = false;
	clean_written(&rq->t->clean, &in->mapped.clean, rq->msg.write.off, rq->msg.write.data);
}

static int attach_clean(struct request *rq, struct vnode *in)
{
	struct msg_write_req *msg = &rq->msg.write;
	size_t found;

	rq->clean = malloc(msg->data.len);
	if (!rq->clean)
		return -ENOMEM;
	found = clean_get(&rq->t->clean, &in->mapped.clean, msg->off, msg->data, rq->clean);
	if (found)
		msg->clean = (struct wire_blob){ rq->clean, msg->data.len };
	if (found == msg->data.len)
		msg->flags |= WRITE_ALL_CLEAN;
	rq->bytes += msg->clean.len;
	return 0;
}

/* A merge needs the server, so the mount would lose a file that it owns for nothing. */
static int begin_write_back(struct request *rq, struct vnode *in, bool is_owned)
{
	const struct vnode_mapped *mapped = &in->mapped;

	in->mapped.is_stored_into = true;
	if (in->writing)
		add_written_pages(in->writing, in, false);
	if (!mapped->clean.pages || !rq->msg.write.data.len)
		return 0;
	if (is_owned && !in->dropping && !mapped->is_bypassed && !mapped->is_in_doubt)
		return 0;
	return attach_clean(rq, in);
}

int merge_write_begins(struct request *rq, struct vnode *in, bool is_owned)
{
	const struct msg_write_req *msg = &rq->msg.write;
	struct vnode_mapped *mapped = &in->mapped;

	if (msg->flags & WRITE_PAGES)
		return begin_write_back(rq, in, is_owned);
	mapped->is_written = true;
	mapped->is_extended = rq->fi.flags & O_APPEND || in->kernel_size == VNODE_SIZE_UNSURE ||
			      msg->off + msg->data.len > in->kernel_size;
	mapped->extended_from = MIN(msg->off, in->kernel_size);
	mapped->is_bypassed |= !rq->in_pages;
	if (!rq->in_pages) {
		mapped->direct_end = mapped->is_extended ? msg->off + msg->data.len : 0;
		mapped->direct_ms = uv_now(rq->t->loop);
		return 0;
	}
	overtake_fills(rq, in, msg->off);
	rq->may_miss_pages = clean_filled_since(&rq->t->clean, &mapped->clean, msg->off,
						msg->data.len, mapped->written, request_thread(rq));
	mapped->is_in_doubt = rq->may_miss_pages;
	rq->may_miss_pages |= own_writes_begin(rq, in);
	if (!rq->may_miss_pages)
		note_written(rq, in);
	add_written_pages(rq, in, true);
	return 0;
}

void merge_write_appends(struct request *rq, struct vnode *in)
{
	if (rq->may_miss_pages)
		note_written(rq, in);
}

/*
 * Since Linux 6.17, a write-back of the last page zeroes it beyond the size that the kernel knows.
 * The file may be longer already, and the page have had those bytes.
 */
static bool note_written_back(struct request *rq, struct vnode *in, uint64_t size)
{
	const struct msg_write_req *msg = &rq->msg.write;
	uint64_t page = (uint64_t)getpagesize(), end = msg->off + msg->data.len;
	uint32_t last = (uint32_t)(end % page);
	struct clean_fill fill = { .off = end - last, .len = page };

	clean_written_back(&rq->t->clean, &in->mapped.clean, msg->off, msg->data);
	if (!last || last > msg->data.len || (size <= end && !in->writing))
		return false;
	fill.data = (struct wire_blob){ (const uint8_t *)msg->data.p + msg->data.len - last, last };
	clean_filled(&rq->t->clean, &in->mapped.clean, &fill, wants_copies(rq->t, in, false));
	return true;
}

bool merge_write_done(struct request *rq, struct vnode *in, const struct msg_write_rep *rep,
		      bool kept)
{
	const struct msg_write_req *msg = &rq->msg.write;
	struct vnode_mapped *mapped = &in->mapped;
	struct clean_pages *all = &rq->t->clean;
	uint64_t before = mapped->written;

	if (msg->flags & WRITE_PAGES)
		return note_written_back(rq, in, rep->attr.size);
	mapped->written = all->serial;
	if (rq->in_pages) {
		add_written_pages(rq, in, kept);
		return false;
	}
	overtake_fills(rq, in, rep->off);
	mapped->direct_ms = uv_now(rq->t->loop);
	return clean_filled_since(all, &mapped->clean, rep->off, msg->data.len, before,
				  request_thread(rq));
}

/* ---- pages that may lack a write ---- */

static void go_on(struct settling *s)
{
	struct request *rq = s->rq;
	struct vnode *in = rq ? vnode_find(rq->t->vnodes, rq->ino) : NULL;

	if (!in)
		return;
	s->rq = NULL;
	note_written(rq, in);
	s->go(rq);
}

static void on_settled(void *ctx)
{
	struct settling *s = ctx;

	if (!s->m->inval)
		return;
	go_on(s);
	uv_close((uv_handle_t *)&s->timer, handle_free_owner);
}

/* At the mount's end the notifier forgets its work. */
static void watch_for_end(uv_timer_t *timer)
{
	if (!((struct settling *)timer->data)->m->inval)
		uv_close((uv_handle_t *)timer, handle_free_owner);
}

static struct settling *settling_new(struct request *rq, mailbox_fn go, uv_timer_cb on_timer)
{
	struct mount *m = rq->t->m;
	struct settling *s = m->inval ? malloc(sizeof(*s)) : NULL;

	if (!s)
		return NULL;
	*s = (struct settling){ .m = m, .rq = rq, .go = go };
	uv_timer_init(m->loop, &s->timer);
	s->timer.data = s;
	uv_timer_start(&s->timer, on_timer, SETTLE_MS, SETTLE_MS);
	return s;
}

static void on_settle_timer(uv_timer_t *timer)
{
	struct settling *s = timer->data;

	if (s->m->inval && s->rq) {
		own_writes_spoil(vnode_find(s->rq->t->vnodes, s->rq->ino));
		go_on(s);
	}
	watch_for_end(timer);
}

bool merge_write_settle(struct request *rq, struct vnode *in, mailbox_fn go)
{
	const struct msg_write_req *msg = &rq->msg.write;
	struct mount *m = rq->t->m;
	struct settling *s;

	if (!rq->may_miss_pages)
		return false;
	s = settling_new(rq, go, on_settle_timer);
	if (!s) {
		own_writes_spoil(in);
		note_written(rq, in);
		return false;
	}
	inval_range(m->inval, fstree_fuse_ino(rq->t, rq->ino), msg->off, msg->off + msg->data.len,
		    on_settled, s);
	return true;
}

/* ---- bytes beyond the kernel's size ---- */

static bool may_exceed_size(const struct request *rq, const struct vnode *in, uint64_t end)
{
	if (end > in->kernel_size || pages_growing_to(rq->t, in->ino))
		return true;
	if (!in->mapped.is_extended || end <= in->mapped.extended_from)
		return false;
	/* Only the writer itself shows that the kernel has taken the reply. */
	return in->nr_io > 1 || !in->late.thread || in->late.thread != request_thread(rq);
}

static void read_again(uv_timer_t *timer)
{
	struct settling *s = timer->data;

	uv_close((uv_handle_t *)timer, handle_free_owner);
	if (s->m->inval)
		s->go(s->rq);
}

static void on_peeked(void *ctx)
{
	struct settling *s = ctx;

	if (!s->m->inval)
		return;
	s->rq->seen_size = s->size;
	uv_timer_start(&s->timer, read_again, s->size < s->end ? AGAIN_MS : 0, 0);
}

bool merge_fill_waits(struct request *rq, struct vnode *in, uint64_t end, mailbox_fn go)
{
	uint64_t now = uv_now(rq->t->loop);
	struct settling *s;

	if (!rq->fills || end == rq->msg.read.off || end <= rq->seen_size)
		return false;
	if (!wants_copies(rq->t, in, true) || !may_exceed_size(rq, in, end))
		return false;
	if (!rq->seen_until_ms)
		rq->seen_until_ms = now + SIZE_MS;
	s = now < rq->seen_until_ms ? settling_new(rq, go, watch_for_end) : NULL;
	if (!s)
		return false;
	s->end = end;
	inval_peek(s->m->inval, fstree_fuse_ino(rq->t, rq->ino), &s->size, on_peeked, s);
	return true;
}
