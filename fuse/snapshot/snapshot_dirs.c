/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Listing a directory of a snapshot, or `.snapshots` itself. An offset counts entries. The
 * directory never changes, so after a seek or a restart of the daemon it is read again from the
 * beginning.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/array.h"
#include "common/cleanup.h"
#include "common/hash.h"
#include "fuse/request/reply.h"
#include "fuse/snapshot/snapshot_ops.h"

enum { BATCH_BYTES = 32 << 10, NR_DOTS = 2 };

struct listed {
	struct wire_attr attr;
	uint8_t slot; /* of an entry of `.snapshots` */
	size_t name_at;
};

/* The last batch of an open directory. */
struct snapshot_listing {
	uint64_t fh;
	uint64_t first; /* the offset of entries[0] */
	bool is_last;
	struct listed *entries;
	size_t nr;
	struct wire_writer names;
	UT_hash_handle hh;
};

static struct snapshot_listing *find_listing(const struct mount *m, uint64_t fh)
{
	struct snapshot_listing *l;

	HASH_FIND(hh, m->snapshot_listings, &fh, sizeof(fh), l);
	return l;
}

static struct snapshot_listing *get_listing(struct mount *m, uint64_t fh)
{
	struct snapshot_listing *l = find_listing(m, fh);

	if (l || !(l = calloc(1, sizeof(*l))))
		return l;
	l->fh = fh;
	HASH_ADD(hh, m->snapshot_listings, fh, sizeof(fh), l);
	return l;
}

static void drop_listing(struct mount *m, struct snapshot_listing *l)
{
	if (!l)
		return;
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): it cannot follow uthash */
	HASH_DEL(m->snapshot_listings, l);
	free(l->entries);
	wire_writer_release(&l->names);
	free(l);
}

void snapshot_listings_release(struct mount *m)
{
	struct snapshot_listing *l, *next;

	HASH_ITER(hh, m->snapshot_listings, l, next)
		drop_listing(m, l);
}

static const char *name_of(const struct snapshot_listing *l, size_t i)
{
	return (const char *)l->names.buf + l->entries[i].name_at;
}

static int add_entry(struct snapshot_listing *l, const struct wire_attr *attr, uint8_t slot,
		     const char *name)
{
	const struct listed entry = { *attr, slot, l->names.len };

	return wire_put_bytes(&l->names, name, strlen(name) + 1) ?:
		       ARRAY_ADD(l->entries, l->nr, entry);
}

/* No program relies on the number of "..", which the kernel finds by itself. */
static int begin_batch(struct request *rq, struct snapshot_listing *l, bool is_first)
{
	const struct wire_attr dir = { .ino = rq->ino, .mode = S_IFDIR };

	l->first = is_first ? 0 : l->first + l->nr;
	l->nr = l->names.len = 0;
	return is_first ? add_entry(l, &dir, 0, ".") ?: add_entry(l, &dir, 0, "..") : 0;
}

/* Returns the size of the entry, which is left out if that is more than ROOM. */
static size_t put_entry(struct request *rq, const struct snapshot_listing *l, size_t i, char *buf,
			size_t room)
{
	const struct listed *entry = &l->entries[i];
	struct kept_view *v = view_of(rq->t->m, rq->parent), shown = *v;
	const off_t next = (off_t)(l->first + i + 1);
	struct fuse_entry_param e = { 0 };
	size_t len;

	if (entry->slot)
		shown = (struct kept_view){ .snapshot = UINT32_MAX, .slot = entry->slot };
	e.attr = view_stat(rq->t, &shown, &entry->attr);
	if (!rq->plus)
		return fuse_add_direntry(rq->freq, buf, room, name_of(l, i), &e.attr, next);
	len = fuse_add_direntry_plus(rq->freq, NULL, 0, name_of(l, i), &e, next);
	if (len <= room && v->snapshot && next > NR_DOTS)
		e = snapshot_entry(rq, v, &entry->attr, SNAPSHOT_CACHE_S);
	return fuse_add_direntry_plus(rq->freq, buf, room, name_of(l, i), &e, next);
}

static void reply_entries(struct request *rq, const struct snapshot_listing *l)
{
	_cleanup_free_ char *buf = malloc(rq->size);
	size_t len = 0;

	if (!buf) {
		reply_err(rq, -ENOMEM);
		return;
	}
	for (uint64_t i = rq->off - l->first; i < l->nr; i++) {
		size_t more = put_entry(rq, l, i, buf + len, rq->size - len);

		if (more > rq->size - len)
			break;
		len += more;
	}
	reply_buf(rq, buf, len);
}

static void list(struct request *rq, bool is_fresh);

static void batch_done(struct request *rq, struct snapshot_listing *l, int status)
{
	if (!status) {
		list(rq, true);
		return;
	}
	drop_listing(rq->t->m, l);
	reply_err(rq, status);
}

/* rq->name is the name after which the batch begins. */
static void entries_known(struct request *rq, int status, const void *rep_)
{
	struct snapshot_listing *l = get_listing(rq->t->m, rq->fi.fh);
	const struct msg_readdir_rep *rep = rep_;
	struct wire_blob left = status ? (struct wire_blob){ 0 } : rep->entries;
	struct wire_attr attr;
	const char *name;

	if (!status)
		status = l ? begin_batch(rq, l, !rq->name[0]) : -ENOMEM;
	while (!status && (status = fileop_next_entry(&left, &attr, &name)) > 0)
		status = add_entry(l, &attr, 0, name);
	if (!status)
		l->is_last = rep->eof || !rep->entries.len;
	batch_done(rq, l, status);
}

static void snapshots_known(struct request *rq, const void *rep)
{
	struct wire_reader rd = wire_reader_of(&((const struct msg_snapshot_dirs_rep *)rep)->dirs);
	struct snapshot_listing *l = get_listing(rq->t->m, rq->fi.fh);
	struct wire_snapshot_dir dir;
	int r = l ? begin_batch(rq, l, true) : -ENOMEM;

	while (!r && rd.p < rd.end)
		r = wire_get_snapshot_dir(&rd, &dir) ?: add_entry(l, &dir.attr, dir.slot, dir.name);
	if (!r)
		l->is_last = true;
	batch_done(rq, l, r);
}

/* The kernel sends one READDIR of an open directory at a time. */
static void list(struct request *rq, bool is_fresh)
{
	const struct snapshot_listing *l = find_listing(rq->t->m, rq->fi.fh);
	bool restarts = !l || rq->off < l->first || (!rq->off && !is_fresh);

	if (!restarts && (l->is_last || rq->off < l->first + l->nr)) {
		reply_entries(rq, l);
	} else if (!view_of(rq->t->m, rq->parent)->snapshot) {
		rq->msg.snapshot_dirs = (struct msg_snapshot_dirs_req){ .ino = rq->ino,
									.entry = "" };
		reply_after(rq, MSG_snapshot_dirs, snapshots_known);
	} else {
		snprintf(rq->name, sizeof(rq->name), "%s", restarts ? "" : name_of(l, l->nr - 1));
		view_call(rq, MSG_readdir,
			  &(struct msg_readdir_req){
				  .ino = rq->ino, .after = rq->name, .max_bytes = BATCH_BYTES },
			  entries_known);
	}
}

static void begin_list(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		       const struct fuse_file_info *fi, bool plus)
{
	struct request *rq = view_request(req, ino);

	if (!rq)
		return;
	rq->size = size;
	rq->off = (uint64_t)off;
	rq->fi.fh = fi->fh;
	rq->plus = plus;
	list(rq, false);
}

void snapshot_op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
			 struct fuse_file_info *fi)
{
	begin_list(req, ino, size, off, fi, false);
}

void snapshot_op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
			     struct fuse_file_info *fi)
{
	begin_list(req, ino, size, off, fi, true);
}

/* The kernel's number of the request never returns, whichever daemon answers. */
void snapshot_op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino, (void)fi;
	fuse_reply_open(req,
			&(struct fuse_file_info){ .fh = channel_unique(mount_of(req)->channel) });
}

void snapshot_op_releasedir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino;
	drop_listing(mount_of(req), find_listing(mount_of(req), fi->fh));
	reply_raw_err(req, 0);
}
