/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Each time the fd is readable, requests are taken until there is none or BURST were; handlers never block, so the
 * loop comes round. The receive buffer is as large as the largest write; pages of it that are never used cost nothing.
 */
#include "fuse/channel.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/fault.h"
#include "common/log.h"

#define BURST 64
/*
 * The kernel counts read-ahead, write-back and asynchronous I/O for the whole mount, so what waits in a tree without a server must
 * leave room for the others. A waiting read costs the daemon little, but a write up to 1 MiB, which forbids many more.
 */
#define BACKGROUND_MAX 512
/* Of flags2; in no header yet that we build with. */
#ifndef FUSE_DIRECT_IO_ALLOW_MMAP
#define FUSE_DIRECT_IO_ALLOW_MMAP (UINT64_C(1) << 36)
#endif
#ifndef FUSE_HAS_EXPIRE_ONLY
#define FUSE_HAS_EXPIRE_ONLY (UINT64_C(1) << 35)
#endif
#ifndef FUSE_HAS_SYNCFS
#define FUSE_HAS_SYNCFS (UINT64_C(1) << 43)
#endif
#ifndef FUSE_NOTIFY_RESEND_CODE
#define FUSE_NOTIFY_RESEND_CODE 7 /* FUSE_NOTIFY_RESEND, newer than our headers */
#endif
#define KEEP_WHOLE (64u << 10) /* from here on a copy costs more than a new buffer */

struct channel {
	struct channel_conf conf;
	struct fuse_session *se;
	uv_poll_t poll;
	struct fuse_buf buf;
	channel_watcher watcher;
	void *watcher_ctx;
	uint64_t processing;  /* unique of the request libfuse has in hand; 0: none */
	uint64_t init_unique; /* of an INIT whose reply is to be amended; 0: none */
	uint64_t init_flags;  /* what it offers that we want, and libfuse would not ask for */
	uint32_t opcode;      /* of the request in hand */
	bool syncs_all;	      /* It has come as FUSE_SYNCFS. */
	bool owes_answer;     /* The latest request needs one, and had none when its handler returned. */
	bool expires_names;
	bool is_gone;
	bool replay; /* the next thing read is the kernel's first request, from memory */
	bool behind; /* an earlier daemon's requests are still coming */
};

struct fuse_session *channel_session(struct channel *ch)
{
	return ch->se;
}

static struct channel *channel_of(void *userdata)
{
	return *(struct channel **)userdata;
}

void channel_negotiate(struct fuse_conn_info *conn, uint32_t max_io)
{
	conn->want &= ~(unsigned int)(FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_HANDLE_KILLPRIV | FUSE_CAP_SPLICE_READ |
				      FUSE_CAP_SPLICE_WRITE | FUSE_CAP_SPLICE_MOVE | FUSE_CAP_WRITEBACK_CACHE |
				      FUSE_CAP_EXPLICIT_INVAL_DATA);
	conn->want |= conn->capable & (FUSE_CAP_ASYNC_READ | FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_READDIRPLUS |
				       FUSE_CAP_READDIRPLUS_AUTO | FUSE_CAP_ASYNC_DIO);
	conn->max_write = max_io;
	conn->max_readahead = max_io;
	conn->max_background = BACKGROUND_MAX;
	conn->congestion_threshold = BACKGROUND_MAX * 3 / 4;
}

/* ---- what libfuse reads and writes through ---- */

static void note_init(struct channel *ch, const void *buf, size_t len)
{
	const struct fuse_in_header *in = buf;
	const struct fuse_init_in *init = (const void *)(in + 1);
	struct channel_init *kept = ch->conf.init;

	ch->init_unique = in->unique;
	ch->init_flags = init->flags & (FUSE_HANDLE_KILLPRIV_V2 | FUSE_PARALLEL_DIROPS);
	if (init->flags & FUSE_INIT_EXT)
		ch->init_flags |= (uint64_t)init->flags2 << 32 & (FUSE_DIRECT_IO_ALLOW_MMAP | FUSE_HAS_SYNCFS);
	if (init->flags & FUSE_INIT_EXT && (uint64_t)init->flags2 << 32 & FUSE_HAS_EXPIRE_ONLY)
		ch->expires_names = !fault_hit(FAULT_kernel_expires);
	if (!kept || kept->len || len > sizeof(kept->bytes))
		return;
	memcpy(kept->bytes, buf, len);
	__atomic_store_n(&kept->len, (uint32_t)len, __ATOMIC_RELEASE);
}

/* libfuse would refuse FUSE_SYNCFS, and the kernel would never ask again. That of a directory has the same answer. Returns the new length. */
static ssize_t make_fsyncdir(struct fuse_in_header *in)
{
	in->opcode = FUSE_FSYNCDIR;
	in->len = sizeof(*in) + sizeof(struct fuse_fsync_in);
	memset(in + 1, 0, sizeof(struct fuse_fsync_in));
	return in->len;
}

static ssize_t io_read(int fd, void *buf, size_t len, void *userdata)
{
	struct fuse_in_header *in = buf;
	struct channel *ch = channel_of(userdata);
	ssize_t n;

	if (ch->replay) {
		n = ch->conf.init->len;
		memcpy(buf, ch->conf.init->bytes, (size_t)n);
	} else {
		n = read(fd, buf, len);
	}
	if (n >= (ssize_t)(sizeof(*in) + sizeof(struct fuse_init_in)) && in->opcode == FUSE_INIT)
		note_init(ch, buf, (size_t)n);
	ch->syncs_all = n >= (ssize_t)sizeof(*in) && in->opcode == FUSE_SYNCFS;
	return ch->syncs_all ? make_fsyncdir(in) : n;
}

/*
 * libfuse 3.14 does not know FUSE_HANDLE_KILLPRIV_V2, without which the kernel asks for security.capability at every
 * write, nor that files of direct I/O (those open for appending) can be mapped, nor FUSE_HAS_SYNCFS. And 3.14.0 does not hand
 * FUSE_PARALLEL_DIROPS on, without which look-ups in one directory wait for each other, and cannot be killed meanwhile.
 */
static void amend_init(const struct channel *ch, struct fuse_init_out *init)
{
	init->flags |= (uint32_t)ch->init_flags;
	if (!(ch->init_flags >> 32))
		return;
	init->flags |= FUSE_INIT_EXT;
	init->flags2 |= (uint32_t)(ch->init_flags >> 32);
}

/* Runs on the notifier's thread too, for messages without unique number. */
static ssize_t io_writev(int fd, struct iovec *iov, int count, void *userdata)
{
	struct channel *ch = channel_of(userdata);
	struct fuse_out_header *out = iov[0].iov_base;

	/* libfuse says at once what it does not have. From anybody else, later, ENOSYS would be an accident (another
	   node's answer passed on), and the kernel would never ask again for the whole mount. */
	if (out->unique && out->error == -ENOSYS && out->unique != ch->processing)
		out->error = -EOPNOTSUPP;
	if (out->unique && out->unique == ch->processing)
		ch->owes_answer = false;
	if (out->unique && out->unique == ch->init_unique && count > 1 &&
	    iov[1].iov_len >= offsetof(struct fuse_init_out, flags2) + 4) {
		if (!out->error)
			amend_init(ch, iov[1].iov_base);
		ch->init_unique = 0;
	}
	return writev(fd, iov, count);
}

/* ---- requests ---- */

static void set_gone(struct channel *ch)
{
	if (ch->is_gone)
		return;
	ch->is_gone = true;
	uv_poll_stop(&ch->poll);
	ch->conf.gone(ch->conf.user);
}

static bool needs_answer(const struct fuse_in_header *in)
{
	return in->opcode != FUSE_FORGET && in->opcode != FUSE_BATCH_FORGET && in->opcode != FUSE_INTERRUPT;
}

/* Those come before all others, but for what nobody waits for. */
static bool is_late(const struct fuse_in_header *in)
{
	return (in->unique & CHANNEL_AGAIN) || !needs_answer(in);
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

static int take_one(struct channel *ch)
{
	const struct fuse_in_header *in;
	int n = fuse_session_receive_buf(ch->se, &ch->buf);

	if (n <= 0)
		return n;
	in = ch->buf.mem;
	if (ch->behind && !ch->replay && !is_late(in)) {
		ch->behind = false;
		if (ch->conf.caught_up)
			ch->conf.caught_up(ch->conf.user);
	}
	log_debug("channel", "request %u of thread %u", in->opcode, in->pid);
	if (ch->watcher)
		tell_watcher(ch, in);
	ch->processing = in->unique;
	ch->opcode = in->opcode;
	ch->owes_answer = needs_answer(in);
	fuse_session_process_buf(ch->se, &ch->buf);
	ch->processing = 0;
	return n;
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
	int r;

	ch->behind = ch->replay = true;
	r = take_one(ch);
	ch->replay = false;
	if (r > 0 && write(ch->conf.fd, &again, sizeof(again)) < 0)
		r = errno == EINVAL ? -EOPNOTSUPP : -errno;
	/* A mount that is gone gives the same EINVAL as an old kernel. Its end is found by reading, as ever. */
	return r < 0 && !is_unmounted(ch) ? r : 0;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
	struct channel *ch = poll->data;

	(void)status; /* an error is found by reading, with its number */
	(void)events;
	for (int i = 0; i < BURST && !ch->is_gone; i++) {
		int n = take_one(ch);

		if (n == -EAGAIN || n == -EINTR)
			return;
		if (n <= 0) {
			set_gone(ch);
			return;
		}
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
		own = ch->buf.mem; /* libfuse makes another for the next request */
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

bool channel_maps_direct(const struct channel *ch)
{
	return ch->init_flags & FUSE_DIRECT_IO_ALLOW_MMAP;
}

bool channel_expires_names(const struct channel *ch)
{
	return ch->expires_names;
}

bool channel_caller_waits(const struct channel *ch)
{
	return ch->processing && ch->opcode != FUSE_READ && ch->opcode != FUSE_WRITE && ch->opcode != FUSE_RELEASE &&
	       ch->opcode != FUSE_RELEASEDIR;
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

/* The session; it owns the fd from here on. */
static int start_session(struct channel *ch)
{
	static const struct fuse_custom_io io = { .writev = io_writev, .read = io_read };
	char *argv[] = { (char[]){ "cfs" }, NULL };
	struct fuse_args args = FUSE_ARGS_INIT(1, argv);
	int r;

	ch->se = fuse_session_new(&args, ch->conf.ops, sizeof(*ch->conf.ops), ch->conf.user);
	fuse_opt_free_args(&args);
	if (!ch->se)
		return -ENOMEM;
	*(struct channel **)ch->conf.user = ch;
	r = fuse_session_custom_io(ch->se, &io, ch->conf.fd);
	if (r < 0)
		fuse_session_destroy(ch->se);
	return r;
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
	r = conf->init && conf->init->len ? take_over(ch) : 0;
	if (r == 0)
		r = uv_poll_init(conf->loop, &ch->poll, conf->fd);
	if (r < 0) {
		fuse_session_destroy(ch->se);
		free(ch);
		return r;
	}
	ch->poll.data = ch;
	*ret_ch = ch;
	uv_poll_start(&ch->poll, UV_READABLE, on_readable);
	return 0;
}

static void poll_closed(uv_handle_t *h)
{
	struct channel *ch = h->data;

	fuse_session_destroy(ch->se);
	free(ch->buf.mem);
	free(ch);
}

void channel_free(struct channel *ch)
{
	if (!ch)
		return;
	ch->is_gone = true;
	uv_close((uv_handle_t *)&ch->poll, poll_closed);
}
