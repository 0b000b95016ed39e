/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * New names: files, directories, special files, symlinks, hard links. The name is unknown from the sending on; the
 * reply says what it is now, and what may be remembered.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/confwatch.h"
#include "fuse/coherence/lend.h"
#include "fuse/ops/name_report.h"
#include "fuse/ops/ops.h"
#include "fuse/request/nfs_leases.h"
#include "fuse/request/reply.h"
#include "wire/fileop.h"
#include "wire/level.h"

static struct request *new_name(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct request *rq = request_named(req, parent, name);

	if (rq)
		cache_name_changing(rq->t->cache, rq->ino, name);
	return rq;
}

/* The bits of MODE that the umask removes. A kernel without ACLs has removed them already. */
static uint32_t umasked(const struct request *rq, mode_t mode)
{
	return mode & fuse_req_ctx(rq->freq)->umask & ACCESSPERMS;
}

/* The change failed: answered. */
static void not_made(struct request *rq, int status)
{
	cache_name_unknown(rq->t->cache, rq->ino, rq->name);
	reply_err(rq, status);
}

/* What every reply about a new name tells. */
#define NAME_MADE(rq, rep) \
	name_made(rq, &(rep)->attr, (rep)->tokens, &(rep)->dir_attr, (rep)->dir_tokens)

static void name_made(struct request *rq, const struct wire_attr *attr, uint32_t tokens, const struct wire_attr *dir,
		      uint32_t dir_tokens)
{
	struct cache *c = rq->t->cache;

	walk_told(rq->t->walks, request_thread(rq), rq->ino, rq->name, attr->ino);
	cache_names_changed(c, dir, dir_tokens, &(struct cache_name){ rq->name, attr->ino, attr->mode }, 1, rq->stamp);
	cache_put_attr(c, attr, tokens, rq->stamp);
}

static void create_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_create_rep *rep = rep_;

	if (status < 0 || rep->made)
		walk_opens(rq->t->walks, request_thread(rq));
	if (status < 0) {
		not_made(rq, status);
		return;
	}
	NAME_MADE(rq, rep);
	if (rep->made) {
		name_report(rq, FAN_CREATE | (rq->fi.flags & O_APPEND ? FAN_MODIFY : 0), rq->parent, rq->name);
		fuse_op_adopt_open(rq, &rep->attr);
		return;
	}
	/* The kernel had found the name free, and would not check the caller's rights to what it takes for a new file. */
	walk_refused(rq->t->walks, request_thread(rq), rq->ino, rq->name, &rep->attr, uv_now(rq->t->loop));
	recent_note(rq->t->told, rep->attr.ino, request_thread(rq), uv_now(rq->t->loop));
	reply_err(rq, -ESTALE);
}

static void tmpfile_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_create_rep *rep = rep_;

	if (status < 0) {
		reply_err(rq, status);
		return;
	}
	cache_put_attr(rq->t->cache, &rep->attr, rep->tokens, rq->stamp);
	fuse_op_adopt_open(rq, &rep->attr);
}

/* Below level 8, the next server might refuse to give the file a name. Programs have another way after EOPNOTSUPP, but not then. */
static int check_create(const struct request *rq, bool is_tmpfile)
{
	if (is_tmpfile && confwatch_config(rq->t->m->watch)->level <= LEVEL_FIRST)
		return -EOPNOTSUPP;
	return vnodes_may_hold(rq->t->vnodes, request_cred(rq).uid) ? nfs_leases_check_open(rq) : -EMFILE;
}

void fuse_op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *fi)
{
	bool is_tmpfile = !strcmp(name, TMPFILE_ENTRY);
	struct request *rq = (is_tmpfile ? request_named : new_name)(req, parent, name);
	void (*done)(struct request *rq, int status, const void *rep) = is_tmpfile ? tmpfile_done : create_done;
	int r;

	if (!rq)
		return;
	r = check_create(rq, is_tmpfile);
	if (r < 0) {
		done(rq, r, NULL);
		return;
	}
	rq->fi = *fi;
	rq->msg.create = (struct msg_create_req){ .cred = request_cred(rq),
						  .parent = rq->ino,
						  .entry = rq->name,
						  .mode = (mode & ~umasked(rq, mode)) | S_IFREG,
						  .umasked = umasked(rq, mode),
						  .flags = (fi->flags & O_EXCL ? CREATE_EXCL : 0) | (is_tmpfile ? CREATE_TMPFILE : 0) };
	request_call(rq, MSG_create, done);
}

static void reply_made(struct request *rq, const struct wire_attr *attr)
{
	name_report(rq, FAN_CREATE, rq->parent, rq->name);
	reply_entry(rq, attr);
}

static void mknod_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_mknod_rep *rep = rep_;

	if (status < 0) {
		not_made(rq, status);
		return;
	}
	NAME_MADE(rq, rep);
	/* A new directory whose names we are granted: all of them are known, none. */
	if (S_ISDIR(rep->attr.mode) && (rep->tokens & TOKEN_NAMES))
		cache_set_complete(rq->t->cache, rep->attr.ino, rq->stamp);
	reply_made(rq, &rep->attr);
}

void fuse_op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
	struct request *rq = new_name(req, parent, name);

	if (!rq)
		return;
	rq->msg.mknod = (struct msg_mknod_req){
		.cred = request_cred(rq), .parent = rq->ino, .entry = rq->name, .rdev = rdev,
		.mode = mode & ~umasked(rq, mode), .umasked = umasked(rq, mode)
	};
	request_call(rq, MSG_mknod, mknod_done);
}

void fuse_op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	fuse_op_mknod(req, parent, name, mode | S_IFDIR, 0);
}

static void symlink_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_symlink_rep *rep = rep_;

	if (status < 0) {
		not_made(rq, status);
		return;
	}
	NAME_MADE(rq, rep);
	reply_made(rq, &rep->attr);
}

void fuse_op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
	struct request *rq = new_name(req, parent, name);

	if (!rq)
		return;
	rq->buf = strdup(target);
	if (!rq->buf || strlen(target) > WIRE_STR_MAX) {
		not_made(rq, rq->buf ? -ENAMETOOLONG : -ENOMEM);
		return;
	}
	rq->msg.symlink = (struct msg_symlink_req){
		.cred = request_cred(rq), .parent = rq->ino, .entry = rq->name, .target = rq->buf
	};
	request_call(rq, MSG_symlink, symlink_done);
}

static void link_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_link_rep *rep = rep_;

	if (status < 0) {
		not_made(rq, status);
		return;
	}
	NAME_MADE(rq, rep);
	reply_made(rq, &rep->attr);
}

void fuse_op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
	struct request *rq = new_name(req, parent, name);

	if (!rq)
		return;
	rq->msg.link = (struct msg_link_req){
		.cred = request_cred(rq), .ino = fstree_ino(rq->t, ino), .parent = rq->ino, .entry = rq->name
	};
	request_call(rq, MSG_link, link_done);
}

static void junction_shows(void *rq)
{
	reply_ioctl_end(rq, 0, NULL, 0);
}

/* The kernel does not know that an ioctl has made or removed a name, so it is told as if another mount had. */
static void junction_done(struct request *rq, int status, const void *rep)
{
	int r;

	(void)rep;
	cache_name_unknown(rq->t->cache, rq->ino, rq->name);
	cache_drop_attr(rq->t->cache, rq->ino);
	r = status < 0 ? status : lend_recall(rq->t, rq->ino, TOKEN_ATTR | TOKEN_NAMES, junction_shows, rq);
	if (r <= 0)
		reply_ioctl_end(rq, r, NULL, 0);
}

void fuse_op_junction(fuse_req_t req, fuse_ino_t parent, bool make, const struct junction_ioctl *what, size_t len)
{
	struct request *rq = NULL;

	if (len != sizeof(*what) || !memchr(what->name, 0, sizeof(what->name)))
		reply_raw_err(req, -EINVAL);
	else if (fuse_req_ctx(req)->uid)
		reply_raw_err(req, -EPERM);
	else
		rq = new_name(req, parent, what->name);
	if (!rq)
		return;
	if (make)
		rq->msg.junction_make = (struct msg_junction_make_req){ .cred = request_cred(rq), rq->ino, rq->name, what->fs };
	else
		rq->msg.junction_remove = (struct msg_junction_remove_req){ .cred = request_cred(rq), rq->ino, rq->name, what->fs };
	request_call(rq, make ? MSG_junction_make : MSG_junction_remove, junction_done);
}
