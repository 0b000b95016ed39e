/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Extended attributes: user.*, trusted.* and, from cluster level 8 on, security.* and ACLs are the server's. The kernel asks for
 * security.capability around writes, and programs ask for much that few files have, so the flags in the attributes answer most.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/client/confwatch.h"
#include "cluster/local/authors.h"
#include "common/log.h"
#include "fs/inode/acl.h"
#include "fs/inode/xattr.h"
#include "fuse/ops/name_report.h"
#include "fuse/ops/ops.h"
#include "fuse/ops/removed.h"
#include "fuse/ops/undo_xattr.h"
#include "fuse/request/author_tag.h"
#include "fuse/request/reply.h"
#include "wire/fileop.h"

static bool is_trusted(const char *name)
{
	return !strncmp(name, "trusted.", 8);
}

static bool needs_level(const char *name)
{
	return !strncmp(name, "security.", 9) || acl_is_name(name);
}

static bool is_stored(fuse_req_t req, const char *name)
{
	if (needs_level(name))
		return confwatch_config(mount_of(req)->watch)->level >= FILEOP_LEVEL_POSIX;
	return !strncmp(name, "user.", 5) || is_trusted(name);
}

static bool may_have_labels(const struct mount *m)
{
	for (const struct fstree *t = m->trees; t; t = t->next)
		if (cache_has_seen_xattrs(t->cache))
			return true;
	return false;
}

/*
 * `ls -l` asks for the label and the ACLs of every file, until it hears that the filesystem has none. It lists the directory
 * first, so the mount knows by then whether a later entry can have a label.
 */
static int status_if_absent(const struct mount *m, const char *name)
{
	if (!strcmp(name, "security.selinux"))
		return may_have_labels(m) ? -ENODATA : -EOPNOTSUPP;
	return acl_is_name(name) && !channel_has_acls(m->channel) ? -EOPNOTSUPP : -ENODATA;
}

/* cp -a, tar and rsync ask of every file, and few have any. */
static bool is_known_bare(const struct request *rq)
{
	struct wire_attr attr;

	return fstree_cached_attr(rq->t, rq->ino, &attr) && !(attr.flags & ATTR_XATTRS);
}

/* A file that other nodes write to has no cached attributes, and each write(2) here asks. The server removes capabilities anyway. */
static bool is_known_absent(const struct request *rq)
{
	const struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	struct wire_attr attr;

	if (strcmp(rq->name, XATTR_CAPABILITY))
		return is_known_bare(rq);
	if (in && in->nr_opens)
		return !fstree_may_have(rq->t, rq->ino, ATTR_CAPABILITY);
	return fstree_cached_attr(rq->t, rq->ino, &attr) && !(attr.flags & ATTR_CAPABILITY);
}

/* The server has freed the inode. If it had extended attributes, "none" would be a wrong answer. */
static bool has_lost_xattrs(const struct request *rq)
{
	const struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);

	return in && in->had_xattrs;
}

static void get_of_removed(struct request *rq, const struct wire_attr *attr)
{
	(void)attr;
	reply_err(rq, has_lost_xattrs(rq) ? -ESTALE : status_if_absent(rq->t->m, rq->name));
}

static void getxattr_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_getxattr_rep *rep = rep_;

	if (status == -ENODATA)
		reply_err(rq, status_if_absent(rq->t->m, rq->name));
	else if (status < 0)
		removed_or_fail(rq, status, get_of_removed);
	else
		reply_xattr(rq, rep->value.p, rep->value.len, rq->size);
}

static void locate_done(struct request *rq, int status, const void *rep_)
{
	const struct msg_locate_rep *rep = rep_;

	if (status < 0)
		reply_err(rq, status == -ESTALE ? -ENOENT : status);
	else
		reply_xattr(rq, rep->path, strlen(rep->path), rq->size);
}

static void get_path_of(struct request *rq, uint64_t st_ino)
{
	const struct mount *m = rq->t->m;

	rq->msg.locate.ino = (m->conf.inode32 && !m->alone ? inode32_widen(st_ino) : st_ino) & JUNCTION_INO_MAX;
	if (request_cred(rq).uid || fstree_st_ino(rq->t, rq->msg.locate.ino) != st_ino)
		reply_err(rq, -ENOENT);
	else
		request_call(rq, MSG_locate, locate_done);
}

/* Root's `ls -l` must get past the top directory of a filesystem without a server (op_attr.c). It gets EIO for the label and ACL. */
static uint64_t listing_patience_ms(const struct request *rq)
{
	return rq->ino == FUSE_ROOT_ID && !request_cred(rq).uid ? FSTREE_PATIENCE_MS : 0;
}

void fuse_op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	struct request *rq;

	if (undo_xattr_get(req, ino, name, size))
		return;
	if (!fuse_req_ctx(req)->uid && !strcmp(name, NAME_REPORTS_XATTR))
		name_report_start(mount_of(req));
	if (!is_stored(req, name) && strncmp(name, "system.cfs.author", strlen("system.cfs.author"))) {
		reply_raw_err(req, needs_level(name) ? status_if_absent(mount_of(req), name) : -EOPNOTSUPP);
		return;
	}
	rq = request_named(req, ino, name);
	if (!rq)
		return;
	rq->size = size;
	if (!strncmp(name, AUTHORS_PATH_XATTR_PREFIX, strlen(AUTHORS_PATH_XATTR_PREFIX))) {
		get_path_of(rq, strtoull(name + strlen(AUTHORS_PATH_XATTR_PREFIX), NULL, 16));
		return;
	}
	if (author_tag_command(rq, name) || (strcmp(name, AUTHORSHIP_XATTR) && is_known_absent(rq))) {
		reply_err(rq, status_if_absent(rq->t->m, name));
		return;
	}
	if (!strcmp(name, "security.selinux") || acl_is_name(name))
		rq->soft_ms = listing_patience_ms(rq);
	rq->msg.getxattr.ino = rq->ino;
	rq->msg.getxattr.attr_name = rq->name;
	request_call(rq, MSG_getxattr, getxattr_done);
}

/* The inode's ctime changed, and the reply does not say to what. */
static void changed_done(struct request *rq, int status, const void *rep)
{
	struct vnode *in = vnode_find(rq->t->vnodes, rq->ino);
	bool is_set = !status && op_needs(rq->op.type, &rq->msg).sets_xattr;

	(void)rep;
	if (in)
		in->told.known = false;
	if (in && is_set)
		in->had_xattrs = true;
	if (in && !strcmp(rq->name, XATTR_CAPABILITY))
		in->has_makers_capability = is_set && in->maker == request_thread(rq);
	cache_drop_attr(rq->t->cache, rq->ino);
	reply_err(rq, status);
}

bool fuse_op_has_posix_level(struct mount *m, const char *what)
{
	if (confwatch_config(m->watch)->level >= FILEOP_LEVEL_POSIX)
		return true;
	if (!m->warned_of_level)
		log_warn("mount", "%s refused to set %s: ACLs, capabilities, labels and file flags need cluster level 8. Run cfs upgrade",
			 m->conf.dir, what);
	m->warned_of_level = true;
	return false;
}

/* `cp -a` also sets an ACL that is just the mode, and needs no remedy for that. */
static bool may_set(fuse_req_t req, const char *name, size_t size)
{
	if (!needs_level(name) || (!strcmp(name, ACL_ACCESS_NAME) && !acl_is_extended(size)))
		return is_stored(req, name);
	return fuse_op_has_posix_level(mount_of(req), name);
}

void fuse_op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value, size_t size, int flags)
{
	struct request *rq;

	if (!may_set(req, name, size)) {
		if (!strcmp(name, ACL_ACCESS_NAME) && acl_is_extended(size))
			fuse_op_note_refused_acl(req, ino, (struct wire_blob){ value, (uint32_t)size });
		reply_raw_err(req, -EOPNOTSUPP);
		return;
	}
	rq = request_named(req, ino, name);
	if (!rq)
		return;
	rq->buf = malloc(size ? size : 1);
	if (!rq->buf) {
		reply_err(rq, -ENOMEM);
		return;
	}
	memcpy(rq->buf, value, size);
	rq->msg.setxattr.cred = request_cred(rq);
	rq->msg.setxattr.ino = rq->ino;
	rq->msg.setxattr.attr_name = rq->name;
	rq->msg.setxattr.flags = (uint32_t)flags | (request_cred(rq).uid ? 0 : SETXATTR_ROOT);
	rq->msg.setxattr.value = (struct wire_blob){ rq->buf, (uint32_t)size };
	request_call(rq, MSG_setxattr, changed_done);
}

/* The kernel keeps users from the values of trusted attributes, but leaves it to the filesystem to hide their names. */
static void list_of_removed(struct request *rq, const struct wire_attr *attr)
{
	(void)attr;
	if (has_lost_xattrs(rq))
		reply_err(rq, -ESTALE);
	else
		reply_xattr(rq, NULL, 0, rq->size);
}

static void listxattr_done(struct request *rq, int status, const void *rep)
{
	if (status < 0)
		removed_or_fail(rq, status, list_of_removed);
	else
		reply_xattr_names(rq, ((const struct msg_listxattr_rep *)rep)->names);
}

void fuse_op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	struct request *rq = request_new(req, ino);

	if (!rq)
		return;
	if (is_known_bare(rq)) {
		reply_xattr(rq, NULL, 0, size);
		return;
	}
	rq->soft_ms = listing_patience_ms(rq);
	rq->size = size;
	rq->msg.listxattr.ino = rq->ino;
	request_call(rq, MSG_listxattr, listxattr_done);
}

/* The kernel removes capabilities before a write(2), which must not fail because another node's write was first. */
static void removed_done(struct request *rq, int status, const void *rep)
{
	changed_done(rq, status == -ENODATA && !strcmp(rq->name, XATTR_CAPABILITY) ? 0 : status, rep);
}

void fuse_op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	struct request *rq;

	if (!is_stored(req, name)) {
		reply_raw_err(req, -EOPNOTSUPP);
		return;
	}
	rq = request_named(req, ino, name);
	if (!rq)
		return;
	rq->msg.removexattr.cred = request_cred(rq);
	rq->msg.removexattr.ino = rq->ino;
	rq->msg.removexattr.attr_name = rq->name;
	request_call(rq, MSG_removexattr, removed_done);
}
