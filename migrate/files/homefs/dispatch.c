/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Home's answers to a job that left (home.h), with the rights of the calling thread. */
#include "common/cleanup.h"
#include "migrate/files/overlay/home_view.h"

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
	case MSG_home_create:
		return home_locks_create(h->root, req, &h->data);
	case MSG_home_lock:
		return lock_from_start(h, req);
	case MSG_home_lock_range:
		return home_locks_take(&h->locks, h->root, req);
	case MSG_home_unlock:
		home_locks_drop(&h->locks, ((const struct msg_home_unlock_req *)req)->id);
		return 0;
	default:
		return home_view_answer(h, type, req);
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
