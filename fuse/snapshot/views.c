/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fuse/snapshot/views.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/hash.h"
#include "fs/snapshot/numbers.h"
#include "fuse/request/reply.h"

/* Views outlive their filesystem, so their records are not filed under its id. */
#define VIEWS_OWNER UINT32_MAX
#define VIEW_KEY_LEN offsetof(struct kept_view, nr_lookups)

struct view_entry {
	struct kept_view *kept;
	UT_hash_handle hh;
};

struct kept_view *view_of(struct mount *m, fuse_ino_t node)
{
	return kept_by_number(m->kept, KEPT_VIEW, (node & ~MOUNT_PROC_INO) >> JUNCTION_INO_BITS);
}

/* A view that is not in the index is only never found again. */
static void index_view(struct mount *m, struct kept_view *v)
{
	struct view_entry *e = malloc(sizeof(*e));

	if (!e)
		return;
	e->kept = v;
	HASH_ADD_KEYPTR(hh, m->views, v, VIEW_KEY_LEN, e);
}

static struct view_entry *find(struct mount *m, const struct kept_view *wanted)
{
	struct view_entry *e;

	if (!m->has_indexed_views)
		for (struct kept_view *v = NULL; (v = kept_next(m->kept, KEPT_VIEW, 0, v));)
			index_view(m, v);
	m->has_indexed_views = true;
	HASH_FIND(hh, m->views, wanted, VIEW_KEY_LEN, e);
	return e;
}

struct kept_view *view_find_or_add(struct mount *m, struct kept_view wanted)
{
	const struct view_entry *e = find(m, &wanted);
	struct kept_view *v = e ? e->kept : kept_add(m->kept, KEPT_VIEW, VIEWS_OWNER);

	if (!e && v) {
		*v = wanted;
		index_view(m, v);
	}
	return v;
}

/* The kernel never forgets the root, so its reference keeps the view. */
int view_add_root(struct kept *kept, uint32_t fs, uint32_t snapshot)
{
	struct kept_view *v = kept_add(kept, KEPT_VIEW, VIEWS_OWNER);

	if (!v)
		return -ENOMEM;
	*v = (struct kept_view){
		.fs = fs, .snapshot = snapshot, .top = FUSE_ROOT_ID, .nr_lookups = 1
	};
	return 0;
}

fuse_ino_t view_node_of(fuse_req_t req, fuse_ino_t ino)
{
	const fuse_ino_t first_view = MOUNT_PROC_INO | UINT64_C(1) << JUNCTION_INO_BITS;

	return mount_of(req)->conf.is_snapshot ? first_view | (ino & JUNCTION_INO_MAX) : ino;
}

fuse_ino_t view_give(struct mount *m, struct kept_view *v, uint64_t ino)
{
	v->nr_lookups++;
	return MOUNT_PROC_INO | kept_number(m->kept, KEPT_VIEW, v) << JUNCTION_INO_BITS | ino;
}

void view_forget(struct mount *m, fuse_ino_t node, uint64_t nr)
{
	struct kept_view *v = view_of(m, node);
	struct view_entry *e;

	if (!v || (v->nr_lookups -= MIN(nr, v->nr_lookups)))
		return;
	e = find(m, v);
	if (e && e->kept == v) {
		HASH_DEL(m->views, e);
		free(e);
	}
	kept_drop(m->kept, KEPT_VIEW, v);
}

void views_release(struct mount *m)
{
	HASH_FREE_ALL(m->views);
}

struct request *view_request(fuse_req_t req, fuse_ino_t node)
{
	struct mount *m = mount_of(req);
	const struct kept_view *v = view_of(m, node);

	return request_in(req, v ? fstree_find(m, v->fs) : NULL, node, node & JUNCTION_INO_MAX);
}

static uint64_t st_ino_of(const struct fstree *t, const struct kept_view *v, uint64_t ino)
{
	if (t->m->conf.is_snapshot)
		return fstree_st_ino(t, ino);
	if (v->slot & VIEW_OF_CHECKPOINT)
		return snapshot_wide_st_ino(t->fs, (uint8_t)(v->slot & ~VIEW_OF_CHECKPOINT), ino);
	return snapshot_st_ino(t->fs, v->slot, ino);
}

/* The kernel opens a device without asking, so a permission that was withdrawn must not live on
 * here. */
struct stat view_stat(const struct fstree *t, const struct kept_view *v,
		      const struct wire_attr *attr)
{
	struct stat st;

	reply_fill_stat(t, attr, &st);
	st.st_ino = st_ino_of(t, v, attr->ino);
	if (S_ISCHR(attr->mode) || S_ISBLK(attr->mode))
		st.st_mode &= S_IFMT;
	else
		st.st_rdev = 0;
	return st;
}

static void unwrap(struct request *rq, int status, const void *rep)
{
	union op_reply inner = { 0 };
	struct wire_reader rd;

	if (!status) {
		rd = wire_reader_of(&((const struct msg_snapshot_read_rep *)rep)->reply);
		status = msg_info(rq->msg.snapshot_read.type)->decode_rep(&rd, &inner) ? -EIO : 0;
	}
	rq->placed(rq, status, &inner);
}

void view_call(struct request *rq, enum msg_type type, const void *inner, request_done done)
{
	struct wire_writer w = { 0 };
	int r = msg_info((uint16_t)type)->encode_req(&w, inner);

	free(rq->buf);
	rq->buf = w.buf;
	rq->placed = done;
	rq->msg.snapshot_read = (struct msg_snapshot_read_req){
		.id = view_of(rq->t->m, rq->parent)->snapshot,
		.type = (uint16_t)type,
		.request = wire_blob_of(&w),
	};
	if (r < 0)
		done(rq, r, NULL);
	else
		request_call(rq, MSG_snapshot_read, unwrap);
}
