/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Home's answers to a job that left (home.h), with the rights of the calling thread. */
#include <errno.h>
#include <fcntl.h>

#include "common/cleanup.h"
#include "migrate/files/home.h"

/* ---- A job that 0.4.0 has restarted reads home's files with these, and outlives an upgrade. ----
 */

static int look(struct home *h, const struct msg_home_look_req *req)
{
	struct private_version v;

	return private_look(h->root, req->path, &v) ?: wire_put_pfile(&h->data, &v.f);
}

static int list(struct home *h, const struct msg_home_list_req *req)
{
	const int fd = private_open(h->root, req->path, O_RDONLY | O_DIRECTORY);

	return fd < 0 ? fd : private_list(fd, req->off, HOME_PIECE_MAX, &h->data);
}

static int read_piece(struct home *h, const struct msg_home_read_req *req)
{
	_cleanup_close_ int at = private_open(h->root, req->path, O_PATH);
	_cleanup_close_ int fd = private_reopen(at, O_RDONLY);
	struct private_version v;
	const int r = fd < 0 ? fd : private_stat(fd, "", req->path, &v);
	ssize_t n;

	if (r || v.f.ino != req->ino)
		return r && r != -ENOENT ? r : -ESTALE;
	if (req->len > HOME_PIECE_MAX || !wire_reserve(&h->data, req->len))
		return -EMSGSIZE;
	n = pread(fd, h->data.buf, req->len, (off_t)req->off);
	h->data.len = n > 0 ? (size_t)n : 0;
	return n < 0 ? -errno : 0;
}

/* ---- all jobs ---- */

static int lock_from_start(struct home *h, const struct msg_home_lock_req *req)
{
	const struct msg_home_lock_range_req range = { req->id, req->path, req->flags, req->len,
						       0 };

	return home_locks_take(&h->locks, h->root, &range);
}

static int dispatch(struct home *h, enum msg_type type, const void *req)
{
	switch (type) {
	case MSG_home_write:
		return put_back_write(h->root, &h->spool, req);
	case MSG_home_put:
		return put_back(h->root, &h->spool, req, &h->data);
	case MSG_home_look:
		return look(h, req);
	case MSG_home_list:
		return list(h, req);
	case MSG_home_read:
		return read_piece(h, req);
	case MSG_home_lock:
		return lock_from_start(h, req);
	case MSG_home_lock_range:
		return home_locks_take(&h->locks, h->root, req);
	case MSG_home_unlock:
		home_locks_drop(&h->locks, ((const struct msg_home_unlock_req *)req)->id);
		return 0;
	default:
		return -ENOSYS;
	}
}

int home_answer(void *ctx, enum msg_type type, const void *req, struct wire_reader *ret_data)
{
	struct home *h = ctx;
	int r;

	h->data.len = 0;
	r = dispatch(h, type, req);
	*ret_data = wire_reader_of(&(struct wire_blob){ h->data.buf, (uint32_t)h->data.len });
	return r;
}

void home_release(struct home *h)
{
	spool_release(&h->spool);
	home_locks_release(&h->locks);
	wire_writer_release(&h->data);
	cleanup_close_p(&h->root);
}
