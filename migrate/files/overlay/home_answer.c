/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What home answers to a job with overlays (home_view.h, logs.h), with the rights that the calling thread has. */
#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/file.h"
#include "common/nsec.h"
#include "migrate/files/overlay/home_view.h"
#include "migrate/files/ticks.h"

static int look(struct home *h, const struct msg_home_look_req *req)
{
	struct private_version v;
	int r = private_look(h->root, req->path, &v);

	return r ? r : wire_put_pfile(&h->data, &v.f);
}

static int list(struct home *h, const struct msg_home_list_req *req)
{
	int fd = private_open(h->root, req->path, O_RDONLY | O_DIRECTORY);

	return fd < 0 ? fd : private_list(fd, req->off, HOME_PIECE_MAX, &h->data);
}

static int read_piece(struct home *h, const struct msg_home_read_req *req)
{
	_cleanup_close_ int at = private_open(h->root, req->path, O_PATH), fd = private_reopen(at, O_RDONLY);
	struct private_version v;
	int r = fd < 0 ? fd : private_stat(fd, "", req->path, &v);
	ssize_t n;

	if (r || v.f.ino != req->ino)
		return r && r != -ENOENT ? r : -ESTALE;
	if (req->len > HOME_PIECE_MAX || !wire_reserve(&h->data, req->len))
		return -EMSGSIZE;
	if (!req->off)
		ticks_wait_out(v.f.ctime); /* Then the merge notices every change that a copy lacks. */
	n = pread(fd, h->data.buf, req->len, (off_t)req->off);
	h->data.len = n > 0 ? (size_t)n : 0;
	return n < 0 ? -errno : 0;
}

struct log_search {
	int root, fd;
	const struct wire_pfile *base;
	struct private_version found;
};

/* Inode numbers are used again at once, so the time of birth counts, too. */
static int open_if_log(void *ctx, int dir, const char *name, const char *path)
{
	struct log_search *s = ctx;
	_cleanup_close_ int at = private_open(s->root, path, O_PATH);
	const struct wire_pfile *f = &s->found.f;

	(void)dir;
	(void)name;
	if (at < 0 || private_stat(at, "", s->base->path, &s->found) || f->ino != s->base->ino || f->btime != s->base->btime || f->uid != s->base->uid)
		return 0;
	s->fd = private_reopen(at, O_RDWR | O_APPEND);
	return 1;
}

/* A log that was rotated is found under its new name, as a descriptor would lead there. */
static int open_log(struct log_search *s)
{
	char dir[PATH_MAX];

	if (!open_if_log(s, -1, "", s->base->path) && private_parent(s->base->path, dir))
		private_each(s->root, dir, open_if_log, s);
	return s->fd;
}

static int append(struct home *h, const struct msg_home_append_req *req)
{
	struct log_search s = { .root = h->root, .fd = -ESTALE, .base = &req->base };
	_cleanup_close_ int fd = open_log(&s);
	uint64_t at = req->base.asked_at - 1;
	size_t has = at < s.found.f.size ? MIN(s.found.f.size - at, req->data.len) : 0;
	int r;

	if (fd < 0)
		return fd;
	if (h->is_first_append || !private_has(fd, at, req->data.p, has))
		has = 0;
	h->is_first_append = !req->base.asked_at;
	r = has < req->data.len ? file_write_all(fd, (const uint8_t *)req->data.p + has, req->data.len - has, 0) : 0;
	if (!r && req->mtime)
		futimens(fd, (const struct timespec[]){ { .tv_nsec = UTIME_OMIT }, nsec_to_timespec(req->mtime) });
	if (!r && req->sync && fdatasync(fd))
		r = -errno;
	r = r ? r : private_stat(fd, "", req->base.path, &s.found);
	return r ? r : wire_put_pfile(&h->data, &s.found.f);
}

int home_view_answer(struct home *h, enum msg_type type, const void *req)
{
	switch ((int)type) {
	case MSG_home_look: return look(h, req);
	case MSG_home_list: return list(h, req);
	case MSG_home_read: return read_piece(h, req);
	case MSG_home_append: return append(h, req);
	}
	return -ENOSYS;
}
