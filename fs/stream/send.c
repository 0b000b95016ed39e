/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/stream/send.h"

#include <errno.h>
#include <stdlib.h>

#include "cluster/config/junction.h"
#include "common/array.h"
#include "common/cleanup.h"
#include "fs/inode/inode.h"
#include "fs/stream/places.h"
#include "fs/stream/send_contents.h"

struct sender {
	struct delta d;
	unsigned flags;
	const struct stream_sink *sink;
	struct wire_attr *new_dirs; /* that are made, and not yet filled */
	size_t nr_new_dirs;
	uint64_t ino; /* whose extended attributes are being sent */
	bool has_changed_names;
};

static int put(struct sender *s, struct stream_record rec)
{
	return s->sink->put(s->sink->ctx, &rec);
}

/* ---- the base ---- */

/* From the highest directory down that the receiver does not know yet. */
static int introduce(struct sender *s, struct delta_inode *in)
{
	_cleanup_free_ struct delta_inode **path = NULL;
	size_t depth = 0;
	int r = 0;

	for (; !r && !in->is_introduced; in = delta_inode_of(&s->d, in->parent)) {
		in->is_introduced = true;
		r = ARRAY_ADD(path, depth, in);
	}
	while (!r && depth--) {
		in = path[depth];
		r = put(s, (struct stream_record){
				   .kind = STREAM_find,
				   .id = in->ino,
				   .dir = in->parent,
				   .name = in->name,
				   .flags = in->differs || (in->base.mode && !in->target.mode) ?
						    STREAM_CHANGES :
						    0 });
	}
	return r;
}

static int drop_name(struct sender *s, const struct delta_name *lost)
{
	struct delta_inode *in = delta_inode_of(&s->d, lost->attr.ino);
	struct stream_record rec = { .kind = STREAM_remove, .dir = lost->dir, .name = lost->name };

	if (delta_survives(in) && (S_ISDIR(in->base.mode) || in->base.nlink == 1)) {
		rec.kind = STREAM_detach;
		rec.id = in->ino;
	} else if (delta_survives(in)) {
		in->base.nlink--;
	}
	s->has_changed_names = true;
	return put(s, rec);
}

/* ---- the target ---- */

static int send_xattr(void *ctx, const char *name)
{
	struct sender *s = ctx;
	struct msg_getxattr_req req = { .ino = s->ino, .attr_name = name };
	struct msg_getxattr_rep rep;
	REPLY_SCOPE(bytes);
	int r = fs_call(s->d.calls, s->d.target, MSG_getxattr, &req, &rep, &bytes);

	if (r < 0)
		return r;
	return put(s,
		   (struct stream_record){
			   .kind = STREAM_xattr, .id = s->ino, .name = name, .data = rep.value });
}

/* A write removes a file's capabilities, so the attributes follow the contents. */
static int send_inode(struct sender *s, struct delta_inode *in)
{
	const bool is_whole = !(s->flags & SEND_NAMES_ONLY) && s->d.target != SNAPSHOT_EMPTY;
	const struct wire_attr *attr = &in->target;
	int r = is_whole && S_ISREG(attr->mode) ? send_contents(&s->d, in, s->flags, s->sink) : 0;

	s->ino = in->ino;
	/* The top directory of an empty filesystem may have any. */
	if (!r && is_whole &&
	    (in->base.flags & ATTR_XATTRS ||
	     (s->d.base == SNAPSHOT_EMPTY && in->ino == INODE_ROOT)))
		r = put(s, (struct stream_record){ .kind = STREAM_clear_xattrs, .id = in->ino });
	if (!r && is_whole && attr->flags & ATTR_XATTRS)
		r = fs_call_xattr_names(s->d.calls, s->d.target, in->ino, send_xattr, s);
	if (r < 0)
		return r;
	return put(s, (struct stream_record){ .kind = STREAM_attrs,
					      .id = in->ino,
					      .mode = attr->mode,
					      .nlink = attr->nlink,
					      .uid = attr->uid,
					      .gid = attr->gid,
					      .atime = attr->atime,
					      .mtime = attr->mtime,
					      .flags = attr->flags & ATTR_PROTECTED });
}

static int send_new_inode(struct sender *s, const struct wire_attr *attr)
{
	struct delta_inode in = { .ino = attr->ino, .target = *attr };
	int r = send_inode(s, &in);

	free(in.ranges);
	return r;
}

/* The place of another filesystem becomes an ordinary empty directory. */
static int send_make(struct sender *s, uint64_t dir, const char *name, const struct wire_attr *attr)
{
	const bool is_dir = S_ISDIR(attr->mode), has_links = !is_dir && attr->nlink > 1;
	struct msg_readlink_rep link = { .target = "" };
	REPLY_SCOPE(bytes);
	int r = 0;

	if (has_links && !delta_add_inode(&s->d, attr->ino))
		return -ENOMEM;
	if (S_ISLNK(attr->mode))
		r = fs_call(s->d.calls, s->d.target, MSG_readlink,
			    &(struct msg_readlink_req){ .ino = attr->ino }, &link, &bytes);
	if (r < 0)
		return r;
	return put(s, (struct stream_record){ .kind = STREAM_make,
					      .id = attr->ino,
					      .dir = dir,
					      .name = name,
					      .mode = attr->mode & S_IFMT,
					      .rdev = is_dir ? 0 : attr->rdev,
					      .flags = has_links ? STREAM_HAS_LINKS : 0,
					      .target = link.target });
}

static int give_name(void *ctx, uint64_t dir, const char *name, const struct wire_attr *attr)
{
	struct sender *s = ctx;
	int r;

	s->has_changed_names = true;
	if (delta_inode_of(&s->d, attr->ino))
		return put(s, (struct stream_record){ .kind = STREAM_attach,
						      .id = attr->ino,
						      .dir = dir,
						      .name = name });
	r = send_make(s, dir, name, attr);
	if (r < 0)
		return r;
	if (S_ISDIR(attr->mode))
		return ARRAY_ADD(s->new_dirs, s->nr_new_dirs, *attr);
	return send_new_inode(s, attr);
}

static int give_names(struct sender *s)
{
	int r = 0;

	for (size_t i = 0; !r && i < s->d.nr_gained; i++)
		r = give_name(s, s->d.gained[i].dir, s->d.gained[i].name, &s->d.gained[i].attr);
	while (!r && s->nr_new_dirs) {
		const struct wire_attr dir = s->new_dirs[--s->nr_new_dirs];

		r = fs_call_list(s->d.calls, s->d.target, dir.ino, give_name, s);
		if (!r)
			r = send_new_inode(s, &dir);
	}
	return r;
}

/* ---- all of it ---- */

static bool loses_junction(const struct delta *d)
{
	for (const struct delta_inode *in = d->inodes; in; in = in->hh.next)
		if (!in->target.mode && junction_target(in->base.mode, in->base.rdev))
			return true;
	return false;
}

/* A removed snapshot gives the error of a missing inode, so both must still be there at the end. */
static int check_snapshots(const struct delta *d)
{
	const uint32_t ids[] = { d->base, d->target };
	struct wire_attr top;

	for (size_t i = 0; i < 2; i++) {
		int r = ids[i] ? fs_call_getattr(d->calls, ids[i], INODE_ROOT, &top) : 0;

		if (r < 0 || (ids[i] && !top.mode))
			return r < 0 ? r : -ESTALE;
	}
	return 0;
}

static int send_all(struct sender *s)
{
	struct delta *d = &s->d;
	struct delta_inode *top = delta_inode_of(d, INODE_ROOT);
	int r = 0;

	for (struct delta_inode *in = d->inodes; !r && in; in = in->hh.next)
		if (places_is_needed(in))
			r = introduce(s, in);
	for (size_t i = d->nr_lost; !r && i-- > 0;)
		r = drop_name(s, &d->lost[i]);
	if (!r)
		r = give_names(s);
	/* The receiver puts inodes aside in the top directory, which changes its mtime. */
	if (!(s->flags & SEND_NAMES_ONLY))
		top->differs |= s->has_changed_names || !d->base;
	for (struct delta_inode *in = d->inodes; !r && in; in = in->hh.next)
		if (in->differs)
			r = send_inode(s, in);
	return r;
}

int stream_send(const struct fs_calls *calls, uint32_t base, uint32_t target, unsigned flags,
		const struct stream_sink *sink)
{
	struct sender s = { .d = { calls, base, target }, .flags = flags, .sink = sink };
	int r = delta_find(&s.d) ?: check_snapshots(&s.d) ?: places_find(&s.d);

	if (!r && flags & SEND_KEEPS_JUNCTIONS && loses_junction(&s.d))
		r = -EXDEV;
	if (!r)
		r = send_all(&s) ?: put(&s, (struct stream_record){ .kind = STREAM_end });
	free(s.new_dirs);
	delta_release(&s.d);
	return r;
}
