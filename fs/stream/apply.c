/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "fs/stream/apply.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>

#include "common/array.h"
#include "common/hash.h"
#include "fs/inode/inode.h"

struct applied_inode {
	uint64_t id, ino;
	bool is_aside;
	UT_hash_handle hh;
};

struct protection {
	uint64_t ino;
	uint32_t flags;
};

struct number_name {
	char text[40];
};

#define CHANGE(a, op, ...) \
	fs_call_plain((a)->calls, SNAPSHOT_LIVE, MSG_##op, \
		      &(struct msg_##op##_req){ __VA_ARGS__ }, &(union op_reply){ 0 })

void applier_release(struct applier *a)
{
	HASH_FREE_ALL(a->inodes);
	free(a->protections);
}

/* ---- ids ---- */

static struct applied_inode *find_id(const struct applier *a, uint64_t id)
{
	struct applied_inode *in;

	HASH_FIND(hh, a->inodes, &id, sizeof(id), in);
	return in;
}

/* 0: the stream has not introduced it. */
static uint64_t ino_of(const struct applier *a, uint64_t id)
{
	const struct applied_inode *in = find_id(a, id);

	return in ? in->ino : id == a->last_id ? a->last_ino : 0;
}

static int add_id(struct applier *a, uint64_t id, uint64_t ino)
{
	struct applied_inode *in;

	if (!id || find_id(a, id))
		return -EBADMSG;
	in = malloc(sizeof(*in));
	if (!in)
		return -ENOMEM;
	*in = (struct applied_inode){ .id = id, .ino = ino };
	HASH_ADD(hh, a->inodes, id, sizeof(id), in);
	return 0;
}

/* ---- names ---- */

static int unprotect(struct applier *a, const struct wire_attr *attr)
{
	return attr->flags & ATTR_PROTECTED ? CHANGE(a, set_flags, .ino = attr->ino) : 0;
}

static int look_up(struct applier *a, uint64_t dir, const char *name, struct wire_attr *ret_attr)
{
	int r = fs_call_lookup(a->calls, SNAPSHOT_LIVE, dir, name, ret_attr);

	return !r && (!ret_attr->ino || ret_attr->ino == a->aside) ? -EBADMSG : r;
}

static int apply_find(struct applier *a, const struct stream_record *rec, uint64_t dir)
{
	struct wire_attr attr;
	int r = look_up(a, dir, rec->name, &attr) ?: add_id(a, rec->id, attr.ino);

	return !r && rec->flags & STREAM_CHANGES ? unprotect(a, &attr) : r;
}

static int apply_remove(struct applier *a, const struct stream_record *rec, uint64_t dir)
{
	struct wire_attr attr;
	int r = look_up(a, dir, rec->name, &attr) ?: unprotect(a, &attr);

	if (r < 0)
		return r;
	return S_ISDIR(attr.mode) ? CHANGE(a, rmdir, .parent = dir, .entry = rec->name) :
				    CHANGE(a, unlink, .parent = dir, .entry = rec->name);
}

static struct number_name name_of(const char *prefix, uint64_t number)
{
	struct number_name name;

	snprintf(name.text, sizeof(name.text), "%s%016" PRIx64, prefix, number);
	return name;
}

static struct number_name aside_name(const struct applier *a)
{
	return name_of(".cfs-restore-", a->nonce);
}

static int make_aside(struct applier *a)
{
	const struct number_name name = aside_name(a);
	struct msg_mknod_req req = { .parent = INODE_ROOT,
				     .entry = name.text,
				     .mode = S_IFDIR | 0700 };
	struct msg_mknod_rep rep = { 0 };
	int r = fs_call_plain(a->calls, SNAPSHOT_LIVE, MSG_mknod, &req, &rep);

	a->aside = rep.attr.ino;
	return r;
}

static int apply_detach(struct applier *a, const struct stream_record *rec, uint64_t dir)
{
	const struct number_name name = name_of("", rec->id);
	struct applied_inode *in = find_id(a, rec->id);
	int r = !in || in->is_aside ? -EBADMSG : a->aside ? 0 : make_aside(a);

	if (r < 0)
		return r;
	in->is_aside = true;
	return CHANGE(a, rename, .parent = dir, .entry = rec->name, .new_parent = a->aside,
		      .new_entry = name.text, .flags = RENAME_NOREPLACE);
}

static int apply_attach(struct applier *a, const struct stream_record *rec, uint64_t dir)
{
	const struct number_name name = name_of("", rec->id);
	struct applied_inode *in = find_id(a, rec->id);

	if (!in)
		return -EBADMSG;
	if (!in->is_aside)
		return CHANGE(a, link, .ino = in->ino, .parent = dir, .entry = rec->name);
	in->is_aside = false;
	return CHANGE(a, rename, .parent = a->aside, .entry = name.text, .new_parent = dir,
		      .new_entry = rec->name, .flags = RENAME_NOREPLACE);
}

static int remove_xattr(void *ctx, const char *name)
{
	struct applier *a = ctx;

	return CHANGE(a, removexattr, .ino = a->ino, .attr_name = name);
}

static int clear_xattrs(struct applier *a, uint64_t ino)
{
	a->ino = ino;
	return fs_call_xattr_names(a->calls, SNAPSHOT_LIVE, ino, remove_xattr, a);
}

/* Only root can use it until its `attrs`. It may have inherited an ACL that the original lacks. */
static int apply_make(struct applier *a, const struct stream_record *rec, uint64_t dir)
{
	const bool is_dir = S_ISDIR(rec->mode);
	struct msg_symlink_req link = { .parent = dir, .entry = rec->name, .target = rec->target };
	struct msg_mknod_req node = { .parent = dir,
				      .entry = rec->name,
				      .mode = (rec->mode & S_IFMT) | (is_dir ? 0700 : 0600),
				      .rdev = is_dir ? 0 : rec->rdev };
	union op_reply rep;
	const struct wire_attr *made = S_ISLNK(rec->mode) ? &rep.symlink.attr : &rep.mknod.attr;
	int r = !rec->id || find_id(a, rec->id) ? -EBADMSG : 0;

	if (!r && S_ISLNK(rec->mode))
		r = fs_call_plain(a->calls, SNAPSHOT_LIVE, MSG_symlink, &link, &rep);
	else if (!r)
		r = fs_call_plain(a->calls, SNAPSHOT_LIVE, MSG_mknod, &node, &rep);
	if (r < 0)
		return r;
	a->last_id = rec->id;
	a->last_ino = made->ino;
	if (is_dir || rec->flags & STREAM_HAS_LINKS)
		r = add_id(a, rec->id, made->ino);
	return !r && made->flags & ATTR_XATTRS ? clear_xattrs(a, made->ino) : r;
}

/* ---- attributes ---- */

static int set_attrs(struct applier *a, const struct stream_record *rec, uint64_t ino)
{
	const uint32_t valid = SETATTR_UID | SETATTR_GID | SETATTR_ATIME | SETATTR_MTIME |
			       SETATTR_KEEP_CAPABILITY | SETATTR_MODE;
	const struct protection later = { ino, rec->flags & ATTR_PROTECTED };
	int r = CHANGE(a, setattr, .ino = ino, .valid = valid, .mode = rec->mode & 07777,
		       .uid = rec->uid, .gid = rec->gid, .atime = rec->atime, .mtime = rec->mtime);

	return !r && later.flags ? ARRAY_ADD(a->protections, a->nr_protections, later) : r;
}

static int apply_end(struct applier *a)
{
	const struct number_name name = aside_name(a);
	int r = a->aside ? CHANGE(a, rmdir, .parent = INODE_ROOT, .entry = name.text) : 0;

	if (!r && a->top.kind)
		r = set_attrs(a, &a->top, INODE_ROOT);
	for (size_t i = 0; !r && i < a->nr_protections; i++)
		r = CHANGE(a, set_flags, .ino = a->protections[i].ino,
			   .flags = a->protections[i].flags);
	return r;
}

/* ---- records ---- */

static int begin(struct applier *a)
{
	struct wire_attr top;
	int r = fs_call_getattr(a->calls, SNAPSHOT_LIVE, INODE_ROOT, &top) ?: unprotect(a, &top);

	a->has_begun = true;
	a->top = (struct stream_record){ .kind = top.flags & ATTR_PROTECTED ? STREAM_attrs : 0,
					 .mode = top.mode,
					 .uid = top.uid,
					 .gid = top.gid,
					 .atime = top.atime,
					 .mtime = top.mtime,
					 .flags = top.flags };
	return r < 0 ? r : add_id(a, INODE_ROOT, INODE_ROOT);
}

static int apply_share(struct applier *a, const struct stream_record *rec, uint64_t ino)
{
	struct msg_snapshot_copy_rep rep = { 0 };
	int r = 0;

	for (uint64_t done = 0; !r && done < rec->len; done += rep.copied) {
		struct msg_snapshot_copy_req req = { .id = a->snapshot,
						     .from = rec->id,
						     .from_off = rec->off + done,
						     .ino = ino,
						     .off = rec->off + done,
						     .len = rec->len - done };

		r = fs_call_plain(a->calls, SNAPSHOT_LIVE, MSG_snapshot_copy, &req, &rep);
		if (!r && !rep.copied)
			r = -EPROTO;
	}
	return r;
}

static int apply_to_inode(struct applier *a, const struct stream_record *rec, uint64_t ino)
{
	switch (rec->kind) {
	case STREAM_resize:
		return CHANGE(a, setattr, .ino = ino, .valid = SETATTR_SIZE, .size = rec->len);
	case STREAM_write:
		return CHANGE(a, write, .ino = ino, .off = rec->off, .flags = WRITE_ROOT,
			      .data = rec->data);
	case STREAM_share:
		return apply_share(a, rec, ino);
	case STREAM_punch:
		return CHANGE(a, fallocate, .ino = ino, .off = rec->off, .len = rec->len,
			      .mode = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE);
	case STREAM_clear_xattrs:
		return clear_xattrs(a, ino);
	case STREAM_xattr:
		return CHANGE(a, setxattr, .ino = ino, .attr_name = rec->name,
			      .flags = SETXATTR_ROOT, .value = rec->data);
	case STREAM_attrs:
		if (ino != INODE_ROOT)
			return set_attrs(a, rec, ino);
		a->top = *rec;
		return 0;
	default:
		return -EBADMSG;
	}
}

int applier_put(void *applier, const struct stream_record *rec)
{
	static int (*const in_dir[])(struct applier *a, const struct stream_record *rec,
				     uint64_t dir) = {
		[STREAM_find] = apply_find,	[STREAM_remove] = apply_remove,
		[STREAM_detach] = apply_detach, [STREAM_attach] = apply_attach,
		[STREAM_make] = apply_make,
	};
	const bool has_dir = rec->kind >= STREAM_find && rec->kind <= STREAM_make;
	struct applier *a = applier;
	int r = a->has_begun ? 0 : begin(a);
	uint64_t ino = ino_of(a, has_dir ? rec->dir : rec->id);

	if (r < 0 || rec->kind == STREAM_end)
		return r < 0 ? r : apply_end(a);
	if (!ino)
		return -EBADMSG;
	return has_dir ? in_dir[rec->kind](a, rec, ino) : apply_to_inode(a, rec, ino);
}
