/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Names and attributes in snapshots. */
#include <stdlib.h>
#include <string.h>

#include "cluster/client/confwatch.h"
#include "common/cleanup.h"
#include "fs/inode/acl.h"
#include "fuse/kernel/statx.h"
#include "fuse/request/reply.h"
#include "fuse/snapshot/snapshot_ops.h"
#include "wire/snapshot.h"

static struct kept_view *view_asked(const struct request *rq)
{
	return view_of(rq->t->m, rq->parent);
}

struct fuse_entry_param snapshot_entry(struct request *rq, struct kept_view *v,
				       const struct wire_attr *attr, double timeout)
{
	return (struct fuse_entry_param){ .ino = view_give(rq->t->m, v, attr->ino),
					  .generation = v->snapshot,
					  .attr = view_stat(rq->t, v, attr),
					  .attr_timeout = v->snapshot ? SNAPSHOT_CACHE_S : 0,
					  .entry_timeout = timeout };
}

static void reply_found(struct request *rq, struct kept_view *v, const struct wire_attr *attr,
			double timeout)
{
	struct fuse_entry_param e;

	if (!v) {
		reply_err(rq, -ENFILE);
		return;
	}
	e = snapshot_entry(rq, v, attr, timeout);
	if (fuse_reply_entry(TAKE_PTR(rq->freq), &e))
		view_forget(rq->t->m, e.ino, 1);
	request_free(rq);
}

static void ask_for_list(struct request *rq,
			 void (*done)(struct request *rq, int status, const void *rep))
{
	rq->msg.snapshot_dirs = (struct msg_snapshot_dirs_req){ .ino = rq->ino, .entry = "." };
	request_call(rq, MSG_snapshot_dirs, done);
}

/* Of the `.snapshots` in directory INO. REP answers ask_for_list(), or is NULL. */
static struct wire_attr list_attr(uint64_t ino, const struct msg_snapshot_dirs_rep *rep)
{
	struct wire_reader rd = rep ? wire_reader_of(&rep->dirs) : (struct wire_reader){ 0 };
	struct wire_attr attr = { .ino = ino, .mode = S_IFDIR | 0555, .nlink = 1 };
	struct wire_snapshot_dir list;

	if (rep && !wire_get_snapshot_dir(&rd, &list))
		attr.atime = attr.mtime = attr.ctime = list.attr.mtime;
	return attr;
}

/* ---- lookups ---- */

static void list_found(struct request *rq, int status, const void *rep)
{
	const struct kept_view wanted = { .fs = rq->t->fs, .top = rq->ino };
	const struct wire_attr attr = list_attr(rq->ino, status ? NULL : rep);

	if (status < 0)
		reply_err(rq, status == -ENODATA ? -ENOENT : status);
	else
		reply_found(rq, view_find_or_add(rq->t->m, wanted), &attr, 0);
}

/* It is not cached, so the primary checks the old permissions of the parents for each caller. */
static void top_found(struct request *rq, const void *rep)
{
	struct wire_reader rd = wire_reader_of(&((const struct msg_snapshot_dirs_rep *)rep)->dirs);
	struct kept_view wanted = { .fs = rq->t->fs, .top = rq->ino };
	struct wire_snapshot_dir dir;

	if (wire_get_snapshot_dir(&rd, &dir) < 0) {
		reply_err(rq, -ENOENT);
		return;
	}
	wanted.snapshot = dir.id;
	wanted.slot = dir.slot;
	if (!mount_is_snapshot_node(rq->parent))
		wanted.slot |= VIEW_OF_CHECKPOINT;
	reply_found(rq, view_find_or_add(rq->t->m, wanted), &dir.attr, 0);
}

static void find_top(struct request *rq, const char *snapshot)
{
	rq->msg.snapshot_dirs = (struct msg_snapshot_dirs_req){ .cred = request_cred(rq),
								.ino = rq->ino,
								.entry = snapshot };
	reply_after(rq, MSG_snapshot_dirs, top_found);
}

/* The name is free for others while the filesystem has no snapshot. */
bool snapshot_takes_lookup(struct request *rq)
{
	const size_t len = strlen(SNAPSHOT_TEMPORARY_DIR);
	const bool is_temporary = !strncmp(rq->name, SNAPSHOT_TEMPORARY_DIR, len) &&
				  snapshot_name_is_temporary(rq->name + len);

	if ((!is_temporary && strcmp(rq->name, SNAPSHOT_DIR_NAME) != 0) ||
	    confwatch_config(rq->t->m->watch)->level < SNAPSHOT_LEVEL)
		return false;
	if (is_temporary)
		find_top(rq, rq->name + len);
	else
		ask_for_list(rq, list_found);
	return true;
}

static void name_found(struct request *rq, int status, const void *rep)
{
	const struct wire_attr *attr = status ? NULL : &((const struct msg_lookup_rep *)rep)->attr;

	if (attr && attr->ino)
		reply_found(rq, view_asked(rq), attr, SNAPSHOT_CACHE_S);
	else
		reply_err(rq, status ? status : -ENOENT);
}

void snapshot_op_lookup(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	struct request *rq = view_request(req, ino);

	if (!rq)
		return;
	if (strlen(name) > WIRE_NAME_MAX) {
		reply_err(rq, -ENAMETOOLONG);
	} else if (!strcmp(name, ".") || !strcmp(name, "..")) {
		/* Only for a file handle, whose view may be gone. */
		reply_err(rq, -ESTALE);
	} else if (view_asked(rq)->snapshot) {
		view_call(rq, MSG_lookup,
			  &(struct msg_lookup_req){ .parent = rq->ino, .entry = name }, name_found);
	} else {
		memcpy(rq->name, name, strlen(name) + 1);
		find_top(rq, rq->name);
	}
}

/* ---- attributes ---- */

static void reply_stat(struct request *rq, const struct wire_attr *attr, double timeout)
{
	const struct stat st = view_stat(rq->t, view_asked(rq), attr);

	if (rq->is_statx)
		statx_reply(TAKE_PTR(rq->freq), &st, attr->btime, timeout);
	else
		fuse_reply_attr(TAKE_PTR(rq->freq), &st, timeout);
	request_free(rq);
}

static void attr_known(struct request *rq, int status, const void *rep)
{
	if (status < 0)
		reply_err(rq, status);
	else
		reply_stat(rq, &((const struct msg_getattr_rep *)rep)->attr, SNAPSHOT_CACHE_S);
}

static void list_attr_known(struct request *rq, int status, const void *rep)
{
	const struct wire_attr attr = list_attr(rq->ino, status ? NULL : rep);

	if (status < 0 && status != -ENODATA)
		reply_err(rq, status);
	else
		reply_stat(rq, &attr, 0);
}

void snapshot_op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct request *rq = view_request(req, ino);

	(void)fi;
	if (!rq)
		return;
	rq->is_statx = channel_is_statx(rq->t->m->channel);
	if (view_asked(rq)->snapshot)
		view_call(rq, MSG_getattr, &(struct msg_getattr_req){ .ino = rq->ino }, attr_known);
	else
		ask_for_list(rq, list_attr_known);
}

static void target_known(struct request *rq, int status, const void *rep)
{
	if (status < 0)
		reply_err(rq, status);
	else
		reply_readlink(rq, ((const struct msg_readlink_rep *)rep)->target);
}

void snapshot_op_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct request *rq = view_request(req, ino);

	if (rq)
		view_call(rq, MSG_readlink, &(struct msg_readlink_req){ .ino = rq->ino },
			  target_known);
}

static void value_known(struct request *rq, int status, const void *rep_)
{
	const struct msg_getxattr_rep *rep = rep_;

	if (status < 0)
		reply_err(rq, status);
	else
		reply_xattr(rq, rep->value.p, rep->value.len, rq->size);
}

void snapshot_op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	struct request *rq = view_request(req, ino);

	if (!rq)
		return;
	rq->size = size;
	if (!view_asked(rq)->snapshot || strlen(name) > WIRE_NAME_MAX ||
	    (!strncmp(name, "system.", 7) && !acl_is_name(name)))
		reply_err(rq, -ENODATA);
	else
		view_call(rq, MSG_getxattr,
			  &(struct msg_getxattr_req){ .ino = rq->ino, .attr_name = name },
			  value_known);
}

static void names_known(struct request *rq, int status, const void *rep)
{
	if (status < 0)
		reply_err(rq, status);
	else
		reply_xattr_names(rq, ((const struct msg_listxattr_rep *)rep)->names);
}

void snapshot_op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct request *rq = view_request(req, ino);

	if (!rq)
		return;
	rq->size = size;
	if (view_asked(rq)->snapshot)
		view_call(rq, MSG_listxattr, &(struct msg_listxattr_req){ .ino = rq->ino },
			  names_known);
	else
		reply_xattr(rq, "", 0, size);
}

static void space_known(struct request *rq, const void *rep)
{
	reply_statfs(rq, rep);
}

void snapshot_op_statfs(fuse_req_t req, fuse_ino_t ino)
{
	struct request *rq = view_request(req, ino);

	if (!rq)
		return;
	rq->msg.statfs.ino = FUSE_ROOT_ID;
	reply_after(rq, MSG_statfs, space_known);
}
