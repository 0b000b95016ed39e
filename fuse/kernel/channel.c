/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Each time the fd is readable, requests are taken until there is none or BURST were; handlers never block, so the
 * loop comes round. The receive buffer is as large as the largest write.
 */
#include "fuse/kernel/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/fault.h"
#include "common/log.h"
#include "fuse/kernel/handshake.h"
#include "fuse/kernel/pending.h"
#include "fuse/kernel/statx.h"

#define BURST 64
#define QUEUED_MAX 4096u
#define TRIM_MS 1000
#define HEADERS_MAX 4096u /* before the data of a write */
#ifndef FUSE_NOTIFY_RESEND_CODE
#define FUSE_NOTIFY_RESEND_CODE 7 /* FUSE_NOTIFY_RESEND, newer than our headers */
#endif
#define KEEP_WHOLE (64u << 10) /* from here on a copy costs more than a new buffer */

struct channel {
	struct channel_conf conf;
	struct fuse_session *se;
	uv_poll_t poll;
	struct pending *pending; /* NULL: the kernel repeats requests, or nobody takes over */
	uv_timer_t timer;	 /* for that */
	struct fuse_buf buf;
	channel_watcher watcher;
	void *watcher_ctx;
	uint64_t processing;  /* unique of the request libfuse has in hand; 0: none */
	uint64_t offered;     /* the flags of the kernel's INIT */
	uint32_t opcode;      /* of the request in hand */
	uint32_t waiter;      /* the thread that waits for it; 0: none does, or it is not known */
	bool syncs_all;	      /* It has come as FUSE_SYNCFS. */
	bool is_statx;
	bool owes_answer;     /* The latest request needs one, and had none when its handler returned. */
	bool expires_names;
	bool has_acls;
	bool is_gone;
	unsigned nr_closed; /* of its two handles */
	bool behind; /* an earlier daemon's requests are still coming */
};

struct fuse_session *channel_session(struct channel *ch)
{
	return ch->se;
}

static size_t request_max(const struct channel *ch)
{
	return ch->conf.max_io + HEADERS_MAX;
}

/* ---- the first request ---- */

static void keep_init(struct channel_init *kept, const void *request, size_t len, bool has_acls)
{
	if (!kept || kept->len || len > sizeof(kept->bytes))
		return;
	memcpy(kept->bytes, request, len);
	kept->has_acls = has_acls;
	__atomic_store_n(&kept->len, (uint32_t)len, __ATOMIC_RELEASE);
}

static uint64_t optional_flags(const struct channel *ch)
{
	return (ch->conf.ops->setlk ? HANDSHAKE_LOCKS : 0) | (ch->has_acls ? HANDSHAKE_ACLS : 0) | (ch->conf.has_files ? HANDSHAKE_HANDLES : 0);
}

/*
 * libfuse decodes nothing before it has seen an INIT, so it gets one, too, which offers only what was agreed. The kernel has
 * its answer by then, and refuses libfuse's with ENOENT, as it does ours when an earlier daemon has answered.
 */
static int answer_init(struct channel *ch, const void *request, size_t len)
{
	struct {
		struct fuse_in_header head;
		struct fuse_init_in arg;
	} in = { 0 }; /* Before Linux 5.17 the request is shorter. */
	struct fuse_out_header head;
	struct fuse_init_out out;

	memcpy(&in, request, MIN(len, sizeof(in)));
	ch->offered = handshake_offered(&in.arg);
	ch->has_acls = ch->conf.wants_acls && (ch->offered & HANDSHAKE_ACLS) == HANDSHAKE_ACLS;
	if (ch->conf.init && ch->conf.init->len)
		ch->has_acls = ch->conf.init->has_acls;
	keep_init(ch->conf.init, request, len, ch->has_acls);
	ch->expires_names = ch->offered & FUSE_HAS_EXPIRE_ONLY && !fault_hit(FAULT_kernel_expires);
	head = (struct fuse_out_header){ .len = sizeof(head) + sizeof(out), .unique = in.head.unique };
	out = handshake_answer(&in.arg, ch->conf.max_io, optional_flags(ch));
	if (writev(ch->conf.fd, (struct iovec[]){ { &head, sizeof(head) }, { &out, sizeof(out) } }, 2) < 0 && errno != ENOENT)
		return -errno;
	in.head.len = sizeof(in);
	in.arg.flags = out.flags;
	in.arg.flags2 = out.flags2;
	fuse_session_process_buf(ch->se, &(struct fuse_buf){ .mem = &in, .size = sizeof(in) });
	if (fuse_session_exited(ch->se))
		return -EPROTONOSUPPORT;
	if (!ch->conf.pending_fd || ch->offered & FUSE_HAS_RESEND)
		return 0;
	return pending_new(ch->conf.pending_fd, ch->conf.fd, request_max(ch), &ch->pending);
}

/* ---- requests ---- */

static void set_gone(struct channel *ch)
{
	if (ch->is_gone)
		return;
	ch->is_gone = true;
	fuse_session_exit(ch->se); /* or libfuse complains of each late answer */
	uv_poll_stop(&ch->poll);
	ch->conf.gone(ch->conf.user);
}

static bool may_be_background(uint32_t opcode)
{
	return opcode == FUSE_READ || opcode == FUSE_WRITE || opcode == FUSE_RELEASE || opcode == FUSE_RELEASEDIR;
}

/* Those come before all others, but for what nobody waits for. */
static bool is_late(const struct fuse_in_header *in, uint64_t unique)
{
	return (unique & CHANNEL_AGAIN) || !pending_needs_answer(in);
}

void channel_watch(struct channel *ch, channel_watcher watcher, void *ctx)
{
	ch->watcher = watcher;
	ch->watcher_ctx = ctx;
}

/*
 * With its lock held, execve(2) closes files and ends mappings, but walks no path. And it takes the lock only when the other
 * threads are gone, which one that waits for our answer is not. Reads and direct writes may be sent in the background.
 */
static void tell_watcher(const struct channel *ch, const struct fuse_in_header *in)
{
	const struct fuse_write_in *wr = (const void *)(in + 1);
	const struct fuse_read_in *rd = (const void *)(in + 1);
	struct channel_request rq = { .thread = in->pid, .follows_wait = ch->owes_answer };

	switch (in->opcode) {
	case FUSE_READ:
		rq.bytes = rd->size;
		break;
	case FUSE_WRITE:
		rq.bytes = wr->size;
		rq.outside_exec = !(wr->write_flags & FUSE_WRITE_CACHE) && !(wr->flags & O_DIRECT);
		break;
	case FUSE_LOOKUP:
	case FUSE_GETATTR:
	case FUSE_OPEN:
	case FUSE_OPENDIR:
	case FUSE_UNLINK:
	case FUSE_RMDIR:
		rq.outside_exec = true;
		break;
	default:
		break;
	}
	ch->watcher(ch->watcher_ctx, &rq);
}

/* libfuse would refuse FUSE_SYNCFS, and the kernel would never ask again. That of a directory has the same answer. */
static void make_fsyncdir(struct fuse_buf *buf)
{
	struct fuse_in_header *in = buf->mem;

	in->opcode = FUSE_FSYNCDIR;
	buf->size = in->len = sizeof(*in) + sizeof(struct fuse_fsync_in);
	memset(in + 1, 0, sizeof(struct fuse_fsync_in));
}

/* A page fault in the read of a daemon that is being killed would fail the request with EIO, so all pages are there before. */
static void *new_buffer(size_t size)
{
	volatile char *buf = malloc(size);
	size_t page = (size_t)getpagesize();

	for (size_t at = 0; buf && at < size + page; at += page)
		buf[MIN(at, size - 1)] = 0;
	return (void *)(uintptr_t)buf;
}

static ssize_t read_request(struct channel *ch, bool *ret_is_again)
{
	ssize_t n;

	if (ch->pending)
		return pending_read(ch->pending, ch->buf.mem, ret_is_again);
	n = read(ch->conf.fd, ch->buf.mem, request_max(ch));
	return n < 0 ? -errno : n;
}

static int receive(struct channel *ch, uint64_t *ret_unique)
{
	bool is_again = false;
	ssize_t n;

	if (!ch->buf.mem && !(ch->buf.mem = ch->pending ? malloc(request_max(ch)) : new_buffer(request_max(ch))))
		return -ENOMEM;
	/* ENOENT: the request was interrupted while it was being read. */
	do
		n = read_request(ch, &is_again);
	while (n == -ENOENT || n == -EINTR);
	if (n < (ssize_t)sizeof(struct fuse_in_header))
		return n < 0 ? (int)n : -EIO;
	ch->buf.size = (size_t)n;
	*ret_unique = ((const struct fuse_in_header *)ch->buf.mem)->unique | (is_again ? CHANNEL_AGAIN : 0);
	return 0;
}

/* 0; -EAGAIN: there is no request; any other error ends the mount. */
static int take_one(struct channel *ch)
{
	uint64_t unique = 0;
	int r = receive(ch, &unique);
	const struct fuse_in_header *in = ch->buf.mem;

	if (r < 0)
		return r;
	if (in->opcode == FUSE_INIT)
		return answer_init(ch, in, ch->buf.size);
	ch->syncs_all = in->opcode == FUSE_SYNCFS;
	if (ch->syncs_all)
		make_fsyncdir(&ch->buf);
	/* libfuse 3.14 does not know it. It has the form of a create, with a name that no file can have. */
	if (in->opcode == FUSE_TMPFILE)
		((struct fuse_in_header *)ch->buf.mem)->opcode = FUSE_CREATE;
	ch->is_statx = in->opcode == STATX_OPCODE && ch->conf.has_files;
	if (ch->is_statx)
		((struct fuse_in_header *)ch->buf.mem)->opcode = FUSE_GETATTR;
	if (ch->behind && !is_late(in, unique)) {
		ch->behind = false;
		if (ch->conf.caught_up)
			ch->conf.caught_up(ch->conf.user);
	}
	log_debug("channel", "request %u of thread %u", in->opcode, in->pid);
	if (ch->watcher)
		tell_watcher(ch, in);
	ch->processing = unique;
	ch->opcode = in->opcode;
	ch->waiter = pending_needs_answer(in) && !may_be_background(in->opcode) ? in->pid : 0;
	fuse_session_process_buf(ch->se, &ch->buf);
	ch->owes_answer = ch->conf.is_unanswered && ch->conf.is_unanswered(ch->conf.user, ch->processing);
	ch->processing = 0;
	return 0;
}

static bool is_unmounted(const struct channel *ch)
{
	struct pollfd p = { .fd = ch->conf.fd };

	return poll(&p, 1, 0) > 0 && p.revents & POLLERR;
}

/* Goes on where an earlier daemon was killed. */
static int take_over(struct channel *ch)
{
	struct fuse_out_header again = { .len = sizeof(again), .error = FUSE_NOTIFY_RESEND_CODE };
	int r = answer_init(ch, ch->conf.init->bytes, ch->conf.init->len);

	ch->behind = true;
	if (r == 0 && !ch->pending && write(ch->conf.fd, &again, sizeof(again)) < 0)
		r = errno == EINVAL ? -EOPNOTSUPP : -errno;
	return r;
}

/* mount(2) has queued the INIT, so a mount that cannot be served is known at once. */
static int begin(struct channel *ch)
{
	int r = ch->conf.init && ch->conf.init->len ? take_over(ch) : take_one(ch);

	/* A mount that is gone gives the same EINVAL as an old kernel. Its end is found by reading, as ever. */
	return r == 0 || r == -EAGAIN || is_unmounted(ch) ? 0 : r;
}

static void on_timer(uv_timer_t *timer);

/* False: there was no request. */
static bool serve_one(struct channel *ch)
{
	int r = ch->is_gone ? -EAGAIN : take_one(ch);

	if (r < 0 && r != -EAGAIN && r != -ENODEV)
		log_error("channel", "cannot read requests from /dev/fuse: %s", strerror(-r));
	if (r < 0 && r != -EAGAIN)
		set_gone(ch);
	else if (ch->pending && pending_has_copies(ch->pending) && !uv_is_active((uv_handle_t *)&ch->timer))
		uv_timer_start(&ch->timer, on_timer, TRIM_MS, TRIM_MS);
	return r == 0;
}

/* Serves the requests that earlier daemons have left, which do not make the descriptor readable. */
static void on_timer(uv_timer_t *timer)
{
	struct channel *ch = timer->data;

	while (pending_has_left(ch->pending) && serve_one(ch))
		;
	if (!pending_trim(ch->pending))
		uv_timer_stop(timer);
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	(void)status; /* an error is found by reading, with its number */
	(void)events;
	for (int i = 0; i < BURST && serve_one(poll->data); i++)
		;
}

/*
 * Busy callers can keep the queue from ever being empty. But it is in order, and a thread waits for one request at a time: its
 * second one was queued after this call began. The thread that is watched for changes at each power of two, for it may not come
 * again. The limit is for callers that only read and write, and is more than a queue holds.
 */
void channel_take_queued(struct channel *ch)
{
	uint32_t watched = 0;

	for (unsigned n = 1; n <= QUEUED_MAX && serve_one(ch); n++) {
		if (watched && ch->waiter == watched)
			return;
		if (!watched || !(n & (n - 1)))
			watched = ch->waiter;
	}
}

uint64_t channel_unique(const struct channel *ch)
{
	return ch->processing;
}

void *channel_keep_data(struct channel *ch, const void *data, size_t size, const void **ret_data)
{
	void *own;

	if (size >= KEEP_WHOLE) {
		own = ch->buf.mem; /* receive() makes another for the next request */
		ch->buf.mem = NULL;
		*ret_data = data;
		return own;
	}
	own = malloc(size ? size : 1);
	if (own) {
		memcpy(own, data, size);
		*ret_data = own;
	}
	return own;
}

bool channel_syncs_all(const struct channel *ch)
{
	return ch->syncs_all;
}

int channel_read_flags(const struct channel *ch)
{
	const struct fuse_in_header *in = ch->buf.mem;

	return (int)((const struct fuse_read_in *)(const void *)(in + 1))->flags;
}

bool channel_is_statx(const struct channel *ch)
{
	return ch->is_statx;
}

bool channel_maps_direct(const struct channel *ch)
{
	return ch->offered & FUSE_DIRECT_IO_ALLOW_MMAP;
}

bool channel_has_acls(const struct channel *ch)
{
	return ch->has_acls;
}

bool channel_is_unmounted(const struct channel *ch)
{
	return ch->opcode == FUSE_DESTROY;
}

bool channel_expires_names(const struct channel *ch)
{
	return ch->expires_names;
}

bool channel_caller_waits(const struct channel *ch)
{
	return ch->processing && !may_be_background(ch->opcode);
}

bool channel_kills_priv(const struct channel *ch)
{
	const struct fuse_in_header *in = ch->buf.mem;
	const void *arg = in + 1;

	/* After channel_keep_data() took the buffer the answer is not here any more: callers ask before. */
	if (!in)
		return false;
	if (in->opcode == FUSE_WRITE)
		return ((const struct fuse_write_in *)arg)->write_flags & FUSE_WRITE_KILL_SUIDGID;
	if (in->opcode == FUSE_SETATTR)
		return ((const struct fuse_setattr_in *)arg)->valid & FATTR_KILL_SUIDGID;
	return false;
}

/* ---- life ---- */

/* The session; it owns the fd from here on. For a path in /dev/fd libfuse mounts nothing, and uses that descriptor. */
static int start_session(struct channel *ch)
{
	char *argv[] = { (char[]){ "cfs" }, NULL };
	struct fuse_args args = FUSE_ARGS_INIT(1, argv);
	char path[32];

	ch->se = fuse_session_new(&args, ch->conf.ops, sizeof(*ch->conf.ops), ch->conf.user);
	fuse_opt_free_args(&args);
	snprintf(path, sizeof(path), "/dev/fd/%d", ch->conf.fd);
	if (ch->se && fuse_session_mount(ch->se, path) == 0)
		return 0;
	if (ch->se)
		fuse_session_destroy(ch->se);
	return -EPROTONOSUPPORT;
}

static void destroy(struct channel *ch)
{
	fuse_session_destroy(ch->se);
	pending_free(ch->pending);
	free(ch->buf.mem);
	free(ch);
}

int channel_new(const struct channel_conf *conf, struct channel **ret_ch)
{
	struct channel *ch = calloc(1, sizeof(*ch));
	int r = ch ? 0 : -ENOMEM;

	if (r == 0) {
		ch->conf = *conf;
		r = start_session(ch);
	}
	if (r < 0) {
		close(conf->fd);
		free(ch);
		return r;
	}
	r = begin(ch);
	if (r == 0)
		r = uv_poll_init(conf->loop, &ch->poll, conf->fd);
	if (r < 0) {
		destroy(ch);
		return r;
	}
	uv_timer_init(conf->loop, &ch->timer);
	ch->poll.data = ch->timer.data = ch;
	if (ch->pending)
		uv_timer_start(&ch->timer, on_timer, 0, TRIM_MS);
	*ret_ch = ch;
	uv_poll_start(&ch->poll, UV_READABLE, on_readable);
	return 0;
}

static void handle_closed(uv_handle_t *h)
{
	struct channel *ch = h->data;

	if (++ch->nr_closed == 2)
		destroy(ch);
}

void channel_free(struct channel *ch)
{
	if (!ch)
		return;
	ch->is_gone = true;
	uv_close((uv_handle_t *)&ch->poll, handle_closed);
	uv_close((uv_handle_t *)&ch->timer, handle_closed);
}
