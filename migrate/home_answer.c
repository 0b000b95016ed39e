/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What home answers to a job that left (home.h), with the rights that the calling thread has. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "migrate/home.h"

static int look(struct home *h, const struct msg_home_look_req *req)
{
	struct private_version v;
	int r = private_look(h->root, req->path, &v);

	return r ? r : wire_put_pfile(&h->data, &v.f);
}

static int list(struct home *h, const struct msg_home_list_req *req)
{
	int fd = private_open(h->root, req->path, O_RDONLY | O_DIRECTORY), r;
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	struct dirent *e;

	if (!d) {
		cleanup_close_p(&fd);
		return fd < 0 ? fd : -ENOMEM;
	}
	seekdir(d, (long)req->off);
	for (errno = 0; h->data.len < HOME_PIECE_MAX && (e = readdir(d)); errno = 0)
		wire_put_pentry(&h->data, &(struct wire_pentry){ .entry = e->d_name, .type = e->d_type, .ino = e->d_ino, .next = (uint64_t)e->d_off });
	r = errno ? -errno : h->data.err;
	closedir(d);
	return r;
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
	n = pread(fd, h->data.buf, req->len, (off_t)req->off);
	h->data.len = n > 0 ? (size_t)n : 0;
	return n < 0 ? -errno : 0;
}

/* A log that is longer than the job knows may have got this very piece before. */
static int append(struct home *h, const struct msg_home_append_req *req)
{
	_cleanup_close_ int at = private_open(h->root, req->base.path, O_PATH), fd = private_reopen(at, O_RDWR | O_APPEND);
	struct private_version v;
	int r = fd < 0 ? fd : private_stat(fd, "", req->base.path, &v);

	if (r)
		return r;
	if (v.f.ino != req->base.ino || v.f.uid != req->base.uid || (v.f.size <= req->base.size && !private_is_unchanged(&req->base, &v.f)))
		return -EEXIST;
	r = private_continue(fd, v.f.size, req->off, &req->data);
	r = r ? r : private_stat(fd, "", req->base.path, &v);
	/* What somebody else has appended just now must not get into the job's base. */
	return r ? r : v.f.size != req->off + req->data.len ? -EEXIST : wire_put_pfile(&h->data, &v.f);
}

int home_answer(void *ctx, enum msg_type type, const void *req, struct wire_reader *ret_data)
{
	struct home *h = ctx;
	int r = -ENOSYS;

	h->data.len = 0;
	switch ((int)type) {
	case MSG_home_look: r = look(h, req); break;
	case MSG_home_list: r = list(h, req); break;
	case MSG_home_read: r = read_piece(h, req); break;
	case MSG_home_append: r = append(h, req); break;
	case MSG_home_write: r = put_back_write(h->root, &h->spool, req); break;
	case MSG_home_put: r = put_back(h->root, &h->spool, req, &h->data); break;
	}
	*ret_data = (struct wire_reader){ h->data.buf, h->data.len ? h->data.buf + h->data.len : h->data.buf };
	return r;
}

void home_release(struct home *h)
{
	spool_release(&h->spool);
	wire_writer_release(&h->data);
	cleanup_close_p(&h->root);
}
