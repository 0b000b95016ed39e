/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Files are like the kernel's: size 0, read to the end, the content made at open, and again when it is read from the start
 * once more (top keeps stat open and goes back), else the same until close; direct I/O, nothing cached.
 */
#include "procfs-cluster/mount/file.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "common/hash.h"
#include "common/process/handle.h"
#include "common/share.h"
#include "procfs-cluster/mount/control.h"
#include "procfs-cluster/mount/follow.h"
#include "procfs-cluster/mount/show.h"
#include "procfs-cluster/mount/turns.h"
#include "procfs-cluster/procdir.h"
#include "procfs-cluster/rewrite.h"

/* Bytes of contents that are open at once, all users together; each has a share. */
enum { HELD_MAX = 256 << 20 };

/* Files in the opening, and what those that are open hold. */
struct openings {
	struct turns turns;
	struct shares memory; /* bytes of contents that are open */
	uv_timer_t timer;
	bool is_on; /* give_turns() runs */
	struct file *interrupted; /* that waited for their turn */
};

struct file {
	struct turn turn; /* first member */
	struct show show; /* content in the making */
	struct wire_writer content;
	uint32_t held; /* bytes of openings->memory */
	bool was_read, making;
	size_t size, at; /* of the read that waits for it */
	fuse_req_t req;	 /* that waits: open, or read */
	struct fuse_file_info fi;
	void (*give_up)(struct file *f, int err); /* the request that waits */
	bool is_interrupted;
	struct file *prev, *next; /* openings->interrupted */
	UT_hash_handle hh; /* by fi.fh */
};

static struct file *file_find(const struct procfs *fs, uint64_t fh)
{
	return HASH_LOOKUP(fs->files, fi.fh, fh);
}

static void file_add(struct file *f, uint64_t fh)
{
	f->fi.fh = fh;
	HASH_ADD(hh, f->show.fs->files, fi.fh, sizeof(f->fi.fh), f);
}

static void release_content(struct file *f)
{
	if (f->held)
		share_give_back(&f->show.fs->openings->memory, f->show.uid, f->held);
	f->held = 0;
	wire_writer_release(&f->content);
}

static void file_free(struct file *f)
{
	turn_leave(&f->turn);
	release_content(f);
	show_release(&f->show);
	free(f);
}

/* NULL: the request is answered. */
static struct file *file_new(struct procfs *fs, fuse_req_t req, fuse_ino_t ino, void (*shown)(void *ctx, int status))
{
	struct tree_node node;
	int r = tree_node_of(ino, &node);
	struct file *f = r ? NULL : calloc(1, sizeof(*f));

	if (f && turn_join(&fs->openings->turns, &f->turn, fuse_req_ctx(req)->uid) < 0) {
		free(f);
		f = NULL;
	}
	if (!f) {
		fuse_reply_err(req, r ? ESTALE : ENOMEM);
		return NULL;
	}
	f->show.node = node;
	show_init(&f->show, fs, req, shown, f);
	f->req = req;
	wire_writer_init(&f->content);
	return f;
}

/* ---- turns ---- */

static void turns_due(uv_timer_t *timer);

static void no_interrupt(struct file *f)
{
	fuse_req_interrupt_func(f->req, NULL, NULL);
	if (f->is_interrupted)
		DL_DELETE(f->show.fs->openings->interrupted, f);
	f->is_interrupted = false;
}

/* Content is made for those whose turn it is. */
static void give_turns(struct openings *t)
{
	struct turn *next;
	uint64_t wait_ms;

	/* From inside a content that was there at once. */
	if (t->is_on)
		return;
	t->is_on = true;
	while ((next = turns_next(&t->turns, uv_now(t->timer.loop), &wait_ms))) {
		struct file *f = (struct file *)next;

		no_interrupt(f);
		show_start(&f->show);
	}
	t->is_on = false;
	if (wait_ms && !t->interrupted)
		uv_timer_start(&t->timer, turns_due, wait_ms, 0);
}

static void turns_due(uv_timer_t *timer)
{
	struct openings *t = timer->data;

	while (t->interrupted) {
		struct file *f = t->interrupted;

		no_interrupt(f);
		turn_stop(&f->turn);
		f->give_up(f, EINTR);
	}
	give_turns(t);
}

/* libfuse may call this from inside fuse_req_interrupt_func(): the request is answered later. */
static void interrupted(fuse_req_t req, void *data)
{
	struct file *f = data;
	struct openings *t = f->show.fs->openings;

	(void)req;
	if (f->is_interrupted)
		return;
	f->is_interrupted = true;
	DL_APPEND(t->interrupted, f);
	uv_timer_start(&t->timer, turns_due, 0, 0);
}

static void make_content(struct file *f, void (*give_up)(struct file *f, int err))
{
	f->give_up = give_up;
	turn_ask(&f->turn);
	fuse_req_interrupt_func(f->req, interrupted, f);
	give_turns(f->show.fs->openings);
}

/* What was made is the content from now on. -ENOMEM: its user holds too much. */
static int keep_content(struct file *f)
{
	struct openings *t = f->show.fs->openings;
	size_t size = f->show.out.cap;

	release_content(f);
	if (size > HELD_MAX || !share_may_take(&t->memory, f->show.uid, (uint32_t)size)) {
		show_release(&f->show);
		return -ENOMEM;
	}
	f->held = (uint32_t)size;
	share_take(&t->memory, f->show.uid, f->held);
	f->content = f->show.out;
	wire_writer_init(&f->show.out);
	return 0;
}

/* Content was made, or STATUS says why not. 0: it is there. */
static int take_content(struct file *f, int status)
{
	struct openings *t = f->show.fs->openings;

	turn_made(&f->turn, f->show.out.len, uv_now(t->timer.loop));
	if (status)
		show_release(&f->show);
	else
		status = keep_content(f);
	give_turns(t);
	return status;
}

static void turns_closed(uv_handle_t *h)
{
	struct openings *t = h->data;

	turns_release(&t->turns);
	shares_release(&t->memory);
	free(t);
}

int file_openings_new(struct procfs *fs)
{
	fs->openings = calloc(1, sizeof(*fs->openings));
	if (!fs->openings)
		return -ENOMEM;
	fs->openings->memory.max = HELD_MAX;
	uv_timer_init(fs->host->loop, &fs->openings->timer);
	fs->openings->timer.data = fs->openings;
	return 0;
}

void file_openings_free(struct openings *t)
{
	if (!t)
		return;
	/* What ends from here on lets nobody else begin. */
	t->is_on = true;
	uv_close((uv_handle_t *)&t->timer, turns_closed);
}

/* ---- open, read ---- */

static void reply_open(struct file *f)
{
	file_add(f, ++f->show.fs->last_fh);
	f->fi.direct_io = 1;
	f->fi.noflush = 1;
	/* -ENOENT: the open was interrupted, no release will come */
	if (fuse_reply_open(f->req, &f->fi) == -ENOENT) {
		HASH_DEL(f->show.fs->files, f);
		file_free(f);
	}
}

static void refuse_open(struct file *f, int err)
{
	subtree_reply_err(f->req, err);
	file_free(f);
}

static void file_shown(void *ctx, int status)
{
	struct file *f = ctx;

	status = take_content(f, status);
	if (status)
		refuse_open(f, -status);
	else
		reply_open(f);
}

void file_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct file *f = file_new(subtree_ctx(req), req, ino, file_shown);

	if (!f)
		return;
	f->fi = *fi;
	if ((fi->flags & O_ACCMODE) == O_WRONLY)
		reply_open(f);
	else
		make_content(f, refuse_open);
}

static void reply_read(fuse_req_t req, const struct file *f, size_t size, size_t at)
{
	size_t len = f->content.len;

	if (at >= len)
		fuse_reply_buf(req, NULL, 0);
	else
		fuse_reply_buf(req, (const char *)f->content.buf + at, size < len - at ? size : len - at);
}

static void refuse_read(struct file *f, int err)
{
	f->making = false;
	subtree_reply_err(f->req, err);
}

static void file_shown_again(void *ctx, int status)
{
	struct file *f = ctx;

	status = take_content(f, status);
	if (status) {
		refuse_read(f, -status);
	} else {
		f->making = false;
		reply_read(f->req, f, f->size, f->at);
	}
}

void file_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi)
{
	struct file *f = file_find(subtree_ctx(req), fi->fh);
	size_t at = off < 0 ? 0 : (size_t)off;

	if (!f) {
		f = file_new(subtree_ctx(req), req, ino, file_shown_again);
		if (!f)
			return;
		file_add(f, fi->fh);
	} else if (at || !f->was_read || f->making) {
		/* A thread that reads beside one that starts over gets what there was. */
		f->was_read = true;
		reply_read(req, f, size, at);
		return;
	}
	f->making = f->was_read = true;
	f->at = at;
	f->req = req;
	f->size = size;
	f->show.done = file_shown_again;
	make_content(f, refuse_read);
}

void file_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct procfs *fs = subtree_ctx(req);
	struct file *f = file_find(fs, fi->fh);

	(void)ino;
	if (f) {
		HASH_DEL(fs->files, f);
		file_free(f);
	}
	fuse_reply_err(req, 0);
}

static void link_shown(void *ctx, int status)
{
	struct file *f = ctx;

	if (!status)
		status = text_put(&f->show.out, "", 1);
	if (status)
		subtree_reply_err(f->req, -status);
	else
		fuse_reply_readlink(f->req, (const char *)f->show.out.buf);
	file_free(f);
}

void file_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct file *f = file_new(subtree_ctx(req), req, ino, link_shown);

	if (f)
		follow_start(&f->show);
}

/* ---- writes ---- */

/* How often an interrupted writer is looked at. */
#define SIGNALLED_MS 200u
/* After ^C the writer waits this long for the outcome of its move. It cannot be killed meanwhile. */
#define CANCEL_LOOKS (10000u / SIGNALLED_MS)

struct written {
	struct procfs *fs;
	fuse_req_t req;
	size_t size;
	uint32_t caller;
	struct control *control;
	unsigned nr_cancels;
	uv_timer_t timer; /* runs once there was an interrupt */
};

static void write_end(struct written *w, int status)
{
	fuse_req_interrupt_func(w->req, NULL, NULL);
	if (status)
		subtree_reply_err(w->req, -status);
	else
		fuse_reply_write(w->req, w->size);
	uv_close((uv_handle_t *)&w->timer, handle_free_owner);
}

static void write_done(void *ctx, int status)
{
	write_end(ctx, status);
}

/* True too when the writer is gone. */
static bool is_signalled(const struct procfs *fs, uint32_t tid, bool *ret_has_sigint)
{
	struct wire_writer status;
	char path[32];
	bool yes;

	wire_writer_init(&status);
	snprintf(path, sizeof(path), "%u/status", tid);
	yes = procdir_read(fs->proc_fd, path, 1 << 16, &status) || status_is_signalled(text_of(status.buf, status.len));
	*ret_has_sigint = status.len && status_has_signal(text_of(status.buf, status.len), SIGINT);
	wire_writer_release(&status);
	return yes;
}

/*
 * The kernel says that there is a signal once, whichever it is, and then waits for the answer. Who moves a child of its
 * own gets SIGCHLD when the original ends, just before the answer: that must not end the wait, but ^C must, also later.
 */
static void look_at_writer(uv_timer_t *timer)
{
	struct written *w = timer->data;
	bool has_sigint;

	if (!is_signalled(w->fs, w->caller, &has_sigint))
		return;
	if (has_sigint && w->nr_cancels++ < CANCEL_LOOKS && control_cancel(w->control))
		return;
	control_abandon(w->control);
	write_end(w, -EINTR);
}

static void write_interrupted(fuse_req_t req, void *data)
{
	struct written *w = data;

	(void)req;
	uv_timer_start(&w->timer, look_at_writer, 0, SIGNALLED_MS);
}

void file_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
		     struct fuse_file_info *fi)
{
	struct procfs *fs = subtree_ctx(req);
	struct written *w = calloc(1, sizeof(*w));
	struct tree_node node;
	int r = tree_node_of(ino, &node);

	(void)off;
	(void)fi;
	if (r < 0 || !w) {
		free(w);
		fuse_reply_err(req, r < 0 ? ESTALE : ENOMEM);
		return;
	}
	w->fs = fs;
	w->req = req;
	w->size = size;
	w->caller = (uint32_t)fuse_req_ctx(req)->pid;
	uv_timer_init(fs->host->loop, &w->timer);
	w->timer.data = w;
	fuse_req_interrupt_func(req, write_interrupted, w);
	control_write(fs, &node, fuse_req_ctx(req), buf, size, write_done, w, &w->control);
}
