/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A write at the kernel's end of file has the same effect with and without RWF_APPEND, unless
 * another mount has moved the end. So it goes out with WRITE_AT_END, and only a refusal makes the
 * mount look. For a while after such a move the kernel's size is in flux, and the mount looks
 * first.
 *
 * No look shows the flags of AIO and io_uring. Such a write fails with EAGAIN if it may be an
 * append that another mount has overtaken, and would destroy what that mount has written.
 */
#include "fuse/request/placement.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <sched.h>
#include <string.h>

#include "common/log.h"
#include "fuse/coherence/append.h"
#include "fuse/coherence/merge.h"
#include "fuse/coherence/pages.h"
#include "fuse/request/kernel_wait.h"
#include "fuse/request/request.h"

enum { WARN_MS = 10000 };
/* A thread that has appended one piece is taken to go on like that for so long. */
enum { HABIT_MS = 1000 };
/* The caller often needs this processor to fall asleep. */
enum { YIELDS_MAX = 2 };

/* Where a WRITE begins, compared with the sizes that its kernel can have had during the call. */
enum where {
	ANYWHERE,
	BEFORE_END, /* It is no append. */
	AT_OLD_END, /* Only a thread that was held up for seconds appends there. */
	AT_RECENT_END, /* The end may have been there a moment ago. */
	AT_KERNELS_END,
};

static struct vnode *vnode_of(const struct request *rq)
{
	return vnode_find(rq->t->vnodes, rq->ino);
}

static void on_answer(struct request *rq, int status, const void *rep);

static void send_in_place(struct request *rq, uint32_t flags)
{
	rq->msg.write.flags |= flags;
	request_call(rq, MSG_write, on_answer);
}

static void send_append(struct request *rq, uint32_t pieces)
{
	struct msg_write_req *msg = &rq->msg.write;
	struct append_part part = { request_thread(rq), msg->off, msg->data.len, rq->in_pages,
				    pieces };
	struct vnode *in = vnode_of(rq);

	msg->flags |= WRITE_APPEND | (append_may_continue(&part) ? WRITE_MORE : 0);
	merge_write_appends(rq, in);
	if (append_part_begins(rq->t, in, &part))
		pages_record_ended(in);
	request_call(rq, MSG_write, on_answer);
}

/* Most such callers use write(2), and to refuse them would break ordinary programs. */
static void send_unknown(struct request *rq)
{
	struct fstree *t = rq->t;

	if (uv_now(t->loop) < t->warn_of_append_at_ms) {
		send_in_place(rq, 0);
		return;
	}
	if (!rq->missed_end) {
		send_in_place(rq, WRITE_AT_END);
		return;
	}
	t->warn_of_append_at_ms = uv_now(t->loop) + WARN_MS;
	log_warn("mount",
		 "a program writes near the end of inode %" PRIu64
		 " of filesystem %u, which another "
		 "node extends, and the mount cannot see its call from this pid namespace. With "
		 "RWF_APPEND it overwrites that node's data: open the file with O_APPEND instead",
		 rq->ino, t->fs);
	send_in_place(rq, 0);
}

/* The call holds the file's lock, so a repetition of it finds the size that the kernel has now. */
static void refuse(struct request *rq)
{
	struct vnode *in = vnode_of(rq);
	struct fstree *t = rq->t;

	if (uv_now(t->loop) >= t->warn_of_append_at_ms) {
		t->warn_of_append_at_ms = uv_now(t->loop) + WARN_MS;
		log_warn("mount",
			 "a write of thread %u to inode %" PRIu64
			 " of filesystem %u fails with EAGAIN: "
			 "another node has just changed the file's size, and the mount cannot see "
			 "whether "
			 "AIO or io_uring appends. Repeat the write, or append with O_APPEND and "
			 "no flags",
			 request_thread(rq), rq->ino, t->fs);
	}
	if (in->kernel_size == in->end.known && !in->nr_asks && !pages_growing_to(t, in->ino))
		append_race_ends(in);
	rq->placed(rq, -EAGAIN, NULL);
}

static bool is_zero(struct wire_blob bytes)
{
	const uint8_t *p = bytes.p;

	return !p[0] && !memcmp(p, p + 1, bytes.len - 1);
}

/* Writers that fill the gaps between each other's parts destroy nothing. */
static void on_probed(struct request *probe, int status, const void *rep)
{
	struct request *rq = probe->handle;
	const struct wire_blob there = status ? (struct wire_blob){ 0 } :
						((const struct msg_read_rep *)rep)->data;
	const uint64_t off = rq->msg.write.off;
	const bool was_cut = rq->where == AT_KERNELS_END || off == vnode_of(rq)->end.cut_from;

	request_free(probe);
	if (status < 0)
		rq->placed(rq, status, NULL);
	else if (!there.len && !rq->missed_end)
		send_in_place(rq, WRITE_AT_END);
	else if (there.len ? !is_zero(there) : was_cut)
		refuse(rq);
	else
		send_in_place(rq, 0);
}

static void probe_place(struct request *rq)
{
	const struct msg_write_req *msg = &rq->msg.write;
	struct request *probe = request_own(rq->t, rq->ino);

	if (!probe) {
		rq->placed(rq, -ENOMEM, NULL);
		return;
	}
	probe->handle = rq;
	probe->msg.read =
		(struct msg_read_req){ .ino = rq->ino, .off = msg->off, .len = msg->data.len };
	request_call(probe, MSG_read, on_probed);
}

/* For AIO and io_uring. RWF_NOAPPEND shows only in an offset at which the file has not ended. */
static void send_asynchronous(struct request *rq)
{
	if (rq->fi.flags & O_APPEND && rq->where == AT_OLD_END)
		refuse(rq);
	else if (rq->fi.flags & O_APPEND && rq->where != BEFORE_END)
		send_append(rq, 1);
	else if (rq->where == AT_KERNELS_END && !rq->missed_end)
		send_in_place(rq, WRITE_AT_END);
	else if (rq->where >= AT_RECENT_END)
		probe_place(rq);
	else
		send_in_place(rq, 0);
}

/* CALL is a result of caller_write_call(). */
static void send_as_called(void *ctx, int call)
{
	struct request *rq = ctx;
	struct vnode_end *end = &vnode_of(rq)->end;
	bool appends = rq->fi.flags & O_APPEND;
	uint32_t pieces = call < 0 ? 1 : (uint32_t)call >> CALLER_PIECES_SHIFT;

	if (call == -ESHUTDOWN) {
		rq->placed(rq, -ENOTCONN, NULL);
		return;
	}
	if (call == -ENODATA) {
		send_asynchronous(rq);
		return;
	}
	if (call >= 0 && call & CALLER_APPENDS)
		appends = end->has_flagged_appends = true;
	if (call >= 0 && call & CALLER_IN_PLACE)
		appends = false;
	end->plain_thread = request_thread(rq);
	end->plain_until_ms = pieces > 1 ? 0 : uv_now(rq->t->loop) + HABIT_MS;
	if (appends)
		send_append(rq, pieces);
	else if (call < 0)
		send_unknown(rq);
	else
		send_in_place(rq, 0);
}

static void wait_for_call(struct request *rq)
{
	int r = kernel_wait_write_call(rq->t, request_thread(rq), rq->in_pages, send_as_called, rq);

	if (r < 0)
		rq->placed(rq, r, NULL);
}

/* A repeated request has to find its slot at once, and its thread is long asleep. */
static void look_at_call(struct request *rq)
{
	struct caller_reader *reader = rq->in_pages ? NULL : &rq->t->call_reader;
	int call = caller_write_call(reader, request_thread(rq));

	for (int i = 0; i < YIELDS_MAX && call == -EAGAIN; i++) {
		sched_yield();
		call = caller_write_call(reader, request_thread(rq));
	}
	if ((call == -EAGAIN || call == -EBUSY) && !(rq->unique & CHANNEL_AGAIN))
		wait_for_call(rq);
	else
		send_as_called(rq, call);
}

/* The refused request must have left its slot before the next one takes another. */
static void on_answer(struct request *rq, int status, const void *rep)
{
	if (status != -ESPIPE || !(rq->msg.write.flags & WRITE_AT_END)) {
		rq->placed(rq, status, rep);
		return;
	}
	rq->msg.write.flags &= ~(uint32_t)WRITE_AT_END;
	rq->missed_end = true;
	wait_for_call(rq);
}

/* VNODE_SIZE_UNSURE: it is not known. */
static uint64_t kernel_end(struct fstree *t, const struct vnode *in)
{
	struct wire_attr attr;

	if (in->kernel_size != VNODE_SIZE_UNSURE || append_end_moves(t, in))
		return in->kernel_size;
	return cache_get_attr(t->cache, in->ino, &attr) ? attr.size : VNODE_SIZE_UNSURE;
}

/* Only a look shows that a call has more pieces than one WRITE can carry. */
static bool may_be_split(const struct request *rq, const struct vnode *in)
{
	const struct vnode_end *end = &in->end;

	if (rq->in_pages || rq->msg.write.data.len < append_pages_max())
		return false;
	if (!append_end_moves(rq->t, in) && !in->record.goes_on)
		return false;
	return end->plain_thread != request_thread(rq) ||
	       uv_now(rq->t->loop) >= end->plain_until_ms;
}

static bool is_in_doubt(const struct request *rq, const struct vnode *in, uint64_t end)
{
	uint64_t off = rq->msg.write.off;

	if (rq->fi.flags & O_APPEND)
		return off != end || may_be_split(rq, in);
	if (append_end_moves(rq->t, in))
		return off >= in->end.lowest || off == end;
	return end == VNODE_SIZE_UNSURE || (off == end && in->end.has_flagged_appends);
}

/* A program that has opened or locked the file since another mount's change has waited for that. */
static bool may_race(const struct request *rq, const struct vnode *in)
{
	if (rq->fi.flags & O_APPEND || in->nr_asks || pages_growing_to(rq->t, in->ino))
		return true;
	return !in->locks.users && FH_NUMBER(rq->fi.fh) <= in->end.race_fh;
}

static enum where where_is(const struct request *rq, const struct vnode *in, uint64_t end)
{
	const uint64_t off = rq->msg.write.off;

	if (off == end)
		return AT_KERNELS_END;
	if (!append_end_moves(rq->t, in))
		return in->kernel_size != VNODE_SIZE_UNSURE && off < end ? BEFORE_END : ANYWHERE;
	if (off < in->end.lowest)
		return BEFORE_END;
	if (off >= append_race_from(rq->t, in))
		return may_race(rq, in) ? AT_RECENT_END : ANYWHERE;
	return off < in->end.known && in->kernel_size == in->end.known ? AT_OLD_END : ANYWHERE;
}

void placement_send(struct request *rq, request_done done)
{
	const struct vnode *in = vnode_of(rq);
	uint64_t end = kernel_end(rq->t, in);

	rq->placed = done;
	rq->where = (uint8_t)where_is(rq, in, end);
	if (is_in_doubt(rq, in, end))
		look_at_call(rq);
	else if (rq->fi.flags & O_APPEND)
		send_append(rq, 1);
	else
		send_in_place(rq, rq->msg.write.off == end ? WRITE_AT_END : 0);
}
