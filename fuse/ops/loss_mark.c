/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A thread would not do: a killed daemon would wait for itself to write the mapping back. */
#include "fuse/ops/loss_mark.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cluster/local/fuse_handle.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "common/process/handle.h"
#include "common/process/spawn.h"

enum { POLL_MS = 2 };

struct loss_mark {
	struct mount *m;
	dev_t dev;
	bool *is_due; /* It is cleared only when a child has ended that began after the latest loss.
		       */
	bool lost_again;
	pid_t child; /* 0: none */
	uv_timer_t timer; /* It looks for the child's end. */
	bool has_failed;
	void (*done)(void *ctx);
	void *ctx;
};

/* ---- the child ---- */

int loss_mark_main(const char *dev, const char *dir)
{
	_cleanup_close_ int path = -1, fd = -1;
	struct statx st;
	char *page;

	if (chdir(dir) || statx(AT_FDCWD, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) ||
	    makedev(st.stx_dev_major, st.stx_dev_minor) != strtoull(dev, NULL, 10))
		return 1;
	path = fuse_handle_open(AT_FDCWD, LOSS_MARK_INO);
	fd = path < 0 ? -1 : open(FD_PATH(path), O_RDWR | O_CLOEXEC);
	page = fd < 0 ? MAP_FAILED : mmap(NULL, 1, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (page == MAP_FAILED)
		return 1;
	*page = 1;
	return !msync(page, 1, MS_SYNC) || errno != EIO;
}

/* ---- the file ---- */

static const struct stat file_stat = {
	.st_ino = LOSS_MARK_INO, .st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = 1
};

void loss_mark_op_lookup(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	(void)name;
	fuse_reply_entry(req, &(struct fuse_entry_param){ .ino = ino, .attr = file_stat });
}

void loss_mark_op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino, (void)fi;
	fuse_reply_attr(req, &file_stat, 0);
}

void loss_mark_op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino;
	fuse_reply_open(req, fi);
}

void loss_mark_op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		       struct fuse_file_info *fi)
{
	(void)ino, (void)size, (void)fi;
	fuse_reply_buf(req, "", !off);
}

void loss_mark_op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
			struct fuse_file_info *fi)
{
	(void)ino, (void)buf, (void)size, (void)off, (void)fi;
	fuse_reply_err(req, EIO);
}

/* ---- the daemon ---- */

static void go_on(struct loss_mark *lm);

static void on_timer(uv_timer_t *timer)
{
	struct loss_mark *lm = timer->data;
	int status = 1;

	if (lm->child > 0 && !waitpid(lm->child, &status, WNOHANG))
		return;
	uv_timer_stop(timer);
	lm->child = 0;
	lm->has_failed = status;
	*lm->is_due = lm->lost_again;
	go_on(lm);
}

static void start_child(struct loss_mark *lm)
{
	const char *args[] = { "mount.fuse.cfs", "--mark-loss",
			       SPAWN_NUMBER("%ju", (uintmax_t)lm->dev), lm->m->conf.dir, NULL };

	lm->lost_again = false;
	lm->child = spawn_without_loop("/proc/self/exe", args, STDERR_FILENO, true);
	uv_timer_start(&lm->timer, on_timer, POLL_MS, POLL_MS);
}

static void go_on(struct loss_mark *lm)
{
	if (*lm->is_due && !lm->child)
		start_child(lm);
	else if (!*lm->is_due && lm->done)
		TAKE_PTR(lm->done)(lm->ctx);
}

static void on_loss(void *ctx)
{
	struct loss_mark *lm = ctx;

	*lm->is_due = lm->lost_again = true;
	go_on(lm);
}

void loss_mark_await(struct loss_mark *lm, void (*done)(void *ctx), void *ctx)
{
	lm->done = done;
	lm->ctx = ctx;
	go_on(lm);
}

bool loss_mark_has_failed(const struct loss_mark *lm)
{
	return lm->has_failed;
}

struct loss_mark *loss_mark_new(struct mount *m, dev_t dev, bool *is_due)
{
	struct loss_mark *lm = malloc(sizeof(*lm));

	if (!lm)
		return NULL;
	*lm = (struct loss_mark){ .m = m, .dev = dev };
	lm->is_due = is_due;
	uv_timer_init(m->loop, &lm->timer);
	lm->timer.data = lm;
	m->on_loss = on_loss;
	m->on_loss_ctx = lm;
	go_on(lm);
	return lm;
}

void loss_mark_free(struct loss_mark *lm)
{
	if (!lm)
		return;
	lm->m->on_loss = NULL;
	uv_close((uv_handle_t *)&lm->timer, handle_free_owner);
}
