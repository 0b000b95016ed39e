/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Accepted connections that several threads share. The trunk, the rpc that accepted one, keeps its socket and its TLS. A branch
 * has a twin of it: an ordinary connection whose stream is a pair of mailboxes. Frames go to the branch undecoded and
 * uncopied; what the branch has to say in one turn of its loop comes back as one letter.
 *
 * So decoding, encoding, packing, deadlines and limits are the branch's work, and its handlers cannot tell the difference.
 */
#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "common/log.h"
#include "common/mailbox.h"
#include "wire/buffer_queue.h"
#include "wire/rpc/rpc_internal.h"

/* The ids of a branch's calls begin with its number, by which the trunk knows whose a reply is. */
enum { NUMBER_SHIFT = 56, LOOK_MS = 50 };

struct rpc_twin {
	/* of the trunk's thread */
	struct rpc_due look; /* first member */
	bool will_look;
	struct rpc_conn *real; /* NULL: they have parted */
	struct rpc_twin *next; /* real->twins */
	/* of the branch's thread */
	struct rpc_conn *conn; /* NULL: closed */
	struct wire_writer out;
	struct buffer_queue later; /* behind `out`, once that is large */
	/* constant */
	struct rpc *branch;
	struct rpc_peer peer;
	/* shared */
	atomic_uint refs;		      /* one for each connection and letter */
	atomic_size_t bytes_in, bytes_out;    /* in the mailboxes */
	_Atomic uint64_t backlog, pace, silence; /* of the real stream, when the trunk looked last */
};

struct letter {
	void (*fn)(struct rpc_twin *t, const struct letter *l);
	void *data;
	size_t len;
	int err;
	struct wire_writer out; /* These two were a twin's. */
	struct buffer_queue later;
	struct rpc_twin *twin;
};

static void twin_unref(struct rpc_twin *t)
{
	if (--t->refs == 0)
		free(t);
}

static void open_letter(void *arg)
{
	struct letter *l = arg;

	l->fn(l->twin, l);
	twin_unref(l->twin);
	free(l);
}

static void post(struct mailbox *mb, struct rpc_twin *t, struct letter content)
{
	struct letter *l = malloc(sizeof(*l));

	content.twin = t;
	t->refs++;
	if (l)
		*l = content;
	if (!l || mailbox_post(mb, open_letter, l) < 0)
		abort(); /* out of memory: the other thread could not even be told that the stream has a gap */
}

/* ---- on the trunk's thread: what comes from a branch ---- */

/* A branch cannot ask the socket. It needs to know when a backlog has drained, and whether another node's machine is silent. */
static void look(struct rpc_twin *t)
{
	t->backlog = rpc_conn_backlog(t->real);
	if (!t->will_look && (t->backlog || t->peer.role == RPC_ROLE_NODE))
		t->will_look = rpc_due_add(t->real->rpc, &t->look, LOOK_MS) == 0;
}

static void look_again(struct rpc_due *due)
{
	struct rpc_twin *t = (struct rpc_twin *)due;

	t->will_look = false;
	t->silence = rpc_conn_silence(t->real);
	look(t);
}

/* Bulk data is encrypted straight from the letter. */
static int append_letter(struct rpc_conn *real, struct wire_writer *bytes)
{
	if (bytes->len < WIRE_GAP_MIN || !real->ops->give)
		return wire_put_bytes(real->ops->out(real->stream), bytes->buf, bytes->len);
	return real->ops->give(real->stream, bytes);
}

/* All at once, because a frame may lie in two buffers. */
static void send_bytes(struct rpc_twin *t, const struct letter *l)
{
	struct rpc_conn *real = t->real;
	struct wire_writer bytes = l->out;
	struct buffer_queue later = l->later;
	int r = real ? append_letter(real, &bytes) : 0;

	while (real && !r && buffer_queue_take(&later, &bytes))
		r = append_letter(real, &bytes);
	if (real && !r) {
		rpc_mark_dirty(real);
		if (l->len >= PACK_MIN && real->ops->pace)
			t->pace = real->ops->pace(real->stream);
		look(t);
	} else if (real) {
		rpc_conn_fail(real, -ENOMEM);
	}
	t->bytes_out -= l->len;
	wire_writer_release(&bytes);
	buffer_queue_release(&later);
}

static void part(struct rpc_twin *t)
{
	rpc_due_remove(t->real->rpc, &t->look);
	LL_DELETE(t->real->twins, t);
	t->real = NULL;
	twin_unref(t);
}

static void close_real(struct rpc_twin *t, const struct letter *l)
{
	(void)l;
	if (!t->real)
		return;
	rpc_conn_fail(t->real, -ECONNRESET);
	part(t);
}

/* ---- on the branch's thread: the twin's stream ---- */

static struct wire_writer *twin_out(struct stream *s)
{
	struct rpc_twin *t = (struct rpc_twin *)s;

	return buffer_queue_out(&t->later, &t->out);
}

static int twin_give(struct stream *s, struct wire_writer *bytes)
{
	return buffer_queue_add(&((struct rpc_twin *)s)->later, bytes);
}

static void twin_flush(struct stream *s)
{
	struct rpc_twin *t = (struct rpc_twin *)s;
	const size_t len = t->out.len + buffer_queue_bytes(&t->later);

	if (!len)
		return;
	t->bytes_out += len;
	post(t->branch->trunk_mailbox, t, (struct letter){ .fn = send_bytes, .len = len, .out = t->out, .later = t->later });
	wire_writer_init(&t->out);
	t->later = (struct buffer_queue){ 0 };
}

static size_t twin_backlog(const struct stream *s)
{
	const struct rpc_twin *t = (const struct rpc_twin *)s;

	return t->out.len + buffer_queue_bytes(&t->later) + t->bytes_out + (size_t)t->backlog;
}

static uint64_t twin_pace(struct stream *s)
{
	return ((struct rpc_twin *)s)->pace;
}

static uint32_t twin_silence(const struct stream *s)
{
	return (uint32_t)((const struct rpc_twin *)s)->silence;
}

static void free_conn(struct rpc_twin *t, const struct letter *l)
{
	wire_writer_release(&t->out);
	buffer_queue_release(&t->later);
	rpc_unref(t->branch);
	free(l->data);
	twin_unref(t);
}

static void twin_close(struct stream *s)
{
	struct rpc_twin *t = (struct rpc_twin *)s;

	twin_flush(s);
	post(t->branch->trunk_mailbox, t, (struct letter){ .fn = close_real });
	/* Code further up the stack may still look at the connection. */
	post(t->branch->mailbox, t, (struct letter){ .fn = free_conn, .data = t->conn });
	t->conn = NULL;
}

static const struct transport_ops twin_ops = {
	.name = "twin",
	.out = twin_out,
	.give = twin_give,
	.flush = twin_flush,
	.backlog = twin_backlog,
	.pace = twin_pace,
	.silence = twin_silence,
	.close = twin_close,
};

/* ---- on the branch's thread: what comes from the trunk ---- */

static void twin_opened(struct rpc_twin *t, const struct letter *l)
{
	struct rpc *rpc = t->branch;

	t->conn = l->data;
	*t->conn = (struct rpc_conn){ .rpc = rpc,
				      .ops = &twin_ops,
				      .stream = (struct stream *)t,
				      .state = CONN_UP,
				      .peer = t->peer,
				      .events = rpc->accept_events,
				      .ctx = rpc->accept_ctx,
				      .next_id = (uint64_t)rpc->number << NUMBER_SHIFT };
	rpc->refs++;
	rpc->nr_accepted++;
	DL_APPEND(rpc->conns, t->conn);
	if (t->conn->events.up)
		t->conn->events.up(t->conn->ctx, t->conn);
}

static void twin_received(struct rpc_twin *t, const struct letter *l)
{
	t->bytes_in -= l->len;
	if (t->conn && !t->conn->err)
		rpc_received(t->conn, l->data);
	else
		free(l->data);
}

static void twin_ended(struct rpc_twin *t, const struct letter *l)
{
	if (t->conn)
		rpc_conn_fail(t->conn, l->err);
}

/* ---- on the trunk's thread: what goes to a branch ---- */

static struct rpc_twin *twin_find(const struct rpc_conn *real, uint64_t number)
{
	struct rpc_twin *t = real->twins;

	while (t && t->branch->number != number)
		t = t->next;
	return t;
}

static struct rpc_twin *twin_new(struct rpc_conn *real, struct rpc *branch)
{
	struct rpc_twin *t = malloc(sizeof(*t));
	struct rpc_conn *conn = malloc(sizeof(*conn));

	if (!t || !conn) {
		free(t);
		free(conn);
		return NULL;
	}
	*t = (struct rpc_twin){ .look.expired = look_again, .real = real, .branch = branch, .peer = real->peer, .refs = 2 };
	LL_PREPEND(real->twins, t);
	post(branch->mailbox, t, (struct letter){ .fn = twin_opened, .data = conn });
	return t;
}

bool rpc_branch_takes(struct rpc_conn *real, struct frame *frame)
{
	const struct rpc *trunk = real->rpc;
	size_t len = sizeof(struct letter) + sizeof(*frame) + frame->h.length;
	struct rpc *branch = NULL;
	struct rpc_twin *t;

	if (!trunk->router || real->dialled || real->state != CONN_UP)
		return false;
	if (frame->h.kind != FRAME_REPLY)
		branch = trunk->router(trunk->router_ctx, frame->h.type, frame->body, frame->h.length);
	if (!branch && frame->h.kind != FRAME_REPLY)
		return false;
	t = twin_find(real, branch ? branch->number : frame->h.id >> NUMBER_SHIFT);
	if (!t && !branch)
		return false;
	if (!t)
		t = twin_new(real, branch);
	if (t && atomic_fetch_add(&t->bytes_in, len) <= RPC_HELD_BYTES_MAX) {
		post(t->branch->mailbox, t, (struct letter){ .fn = twin_received, .data = frame, .len = len });
		return true;
	}
	log_error("wire", "%s sent more requests than a busy thread can queue: connection dropped", real->peer.address);
	rpc_conn_fail(real, -ENOBUFS);
	free(frame);
	return true;
}

void rpc_end_twins(struct rpc_conn *real)
{
	struct rpc_twin *t, *next;

	LL_FOREACH_SAFE(real->twins, t, next) {
		post(t->branch->mailbox, t, (struct letter){ .fn = twin_ended, .err = real->err ? real->err : -ECONNRESET });
		part(t);
	}
}

int rpc_branch_new(struct rpc *trunk, struct mailbox *trunk_mailbox, uv_loop_t *loop, struct mailbox *mailbox,
		   struct rpc **ret_rpc)
{
	int r = trunk->nr_branches < UINT8_MAX ? rpc_new(loop, &trunk->self, trunk->tls, ret_rpc) : -EMFILE;

	if (r < 0)
		return r;
	rpc_use_rdma(*ret_rpc, trunk->rdma);
	(*ret_rpc)->latencies = trunk->latencies;
	(*ret_rpc)->number = ++trunk->nr_branches;
	(*ret_rpc)->trunk_mailbox = trunk_mailbox;
	(*ret_rpc)->mailbox = mailbox;
	return 0;
}

void rpc_set_router(struct rpc *trunk, rpc_router router, void *ctx)
{
	trunk->router = router;
	trunk->router_ctx = ctx;
}
