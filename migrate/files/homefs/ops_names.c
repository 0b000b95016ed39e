/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The kernel's requests about names and attributes. Only directories are cached, for a second. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/nsec.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/files/homefs/sockets.h"
#include "migrate/files/homefs/watching.h"
#include "migrate/files/lock_opens.h"

#define DIRECTORY_S 1.0
#define FOR_EVER_S 1e9

static double timeout_of(const struct node *n)
{
	if (n->uncached_until_ms > monotonic_ms())
		return 0;
	return S_ISDIR(n->attr.mode) && n->attr.dev ? DIRECTORY_S : 0;
}

struct fuse_entry_param names_entry(struct node *n)
{
	n->lookups++;
	return (struct fuse_entry_param){ .ino = (uintptr_t)n,
					  .attr = node_stat(n),
					  .attr_timeout = timeout_of(n),
					  .entry_timeout = n->is_fixed ? FOR_EVER_S :
									 timeout_of(n) };
}

static void reply_entry(fuse_req_t req, int status, struct node *n)
{
	struct fuse_entry_param e;

	if (status || !n) {
		reply_error(req, status ? -status : ENOMEM);
		return;
	}
	e = names_entry(n);
	if (fuse_reply_entry(req, &e))
		n->lookups--;
}

/* Only a name lets the file be opened again after a reconnect. */
void names_recover(struct homefs *fs, struct node *n)
{
	_cleanup_free_ char *old = TAKE_PTR(n->old_path);
	char dir[PATH_MAX], path[PATH_MAX];
	const struct msg_home_file_req list = { .op = FILE_LIST,
						.path = dir,
						.len = FILE_DATA_MAX };
	struct wire_pentry e;
	struct answer a;

	if (n->path || !n->attr.nlink || !private_parent(old, dir) ||
	    backend_ask_home(fs, list, &a))
		return;
	while (!wire_get_pentry(&a.data, &e)) {
		if (e.ino != n->key.ino ||
		    snprintf(path, sizeof(path), "%s/%s", dir, e.entry) >= PATH_MAX)
			continue;
		if (!backend_ask_home(fs,
				      (struct msg_home_file_req){ .op = FILE_STAT, .path = path },
				      &a) &&
		    node_is(n, &a.attr))
			node_enter(fs, path, &a.attr);
		return;
	}
}

/* CRIU binds the job's sockets anew, and must leave those at home alone: they may be in use. */
static bool is_hidden(const struct homefs *fs, const struct node *n)
{
	return fs->is_restoring && n && S_ISSOCK(n->attr.mode) && !n->is_bound;
}

static void op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct homefs *fs = homefs_of(req);
	char path[PATH_MAX];
	int r = node_join(node_of(req, parent), name, path);
	struct node *n = r ? NULL : node_at(fs, path);

	if (!r && !(n && n->is_fixed))
		r = parent == FUSE_ROOT_ID ? -ENOENT : backend_find(fs, path, &n);
	if (!r && n)
		r = sockets_redirect(fs, &n);
	if (!r && n)
		watching_note_lookup(fs, n);
	reply_entry(req, !r && is_hidden(fs, n) ? -ENOENT : r, n);
}

static void op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t count)
{
	struct node *n = node_of(req, ino);

	n->lookups -= count;
	node_put(homefs_of(req), n);
	fuse_reply_none(req);
}

static void reply_attr(fuse_req_t req, int status, const struct node *n)
{
	struct stat st = node_stat(n);

	if (status)
		reply_error(req, -status);
	else
		fuse_reply_attr(req, &st, timeout_of(n));
}

/*
 * The kernel drops its pages when the time differs from the last one. No program sees this one:
 * only the question before a read or a seek comes with a file, and stat(2) always asks anew.
 */
static void reply_other_time(fuse_req_t req, struct node *n)
{
	struct stat st = node_stat(n);

	st.st_mtim = nsec_to_timespec(n->attr.mtime + 1 + n->nr_doubts++);
	fuse_reply_attr(req, &st, 0);
}

static void op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct node *n = node_of(req, ino);
	struct answer a;
	int r = backend_call_on(homefs_of(req), n, NULL,
				(struct msg_home_file_req){ .op = FILE_STAT }, &a);

	if (!r && fi && node_take_doubt(n, &a)) {
		reply_other_time(req, n);
		return;
	}
	/* A working directory that was removed still has attributes. */
	if ((r == -ENOENT || r == -ESTALE) && S_ISDIR(n->attr.mode) && !n->is_fixed) {
		n->attr.nlink = 0;
		r = 0;
	}
	reply_attr(req,
		   n->is_fixed || r == -EIO || (r == -ERESTART && node_leads_to_run(n)) ? 0 : r, n);
}

static struct msg_home_file_req setattr_request(const struct stat *st, int valid)
{
	return (struct msg_home_file_req){
		.op = FILE_SETATTR,
		.flags = (valid & FUSE_SET_ATTR_MODE ? FILE_SET_MODE : 0) |
			 (valid & FUSE_SET_ATTR_UID ? FILE_SET_UID : 0) |
			 (valid & FUSE_SET_ATTR_GID ? FILE_SET_GID : 0) |
			 (valid & FUSE_SET_ATTR_SIZE ? FILE_SET_SIZE : 0) |
			 (valid & FUSE_SET_ATTR_ATIME ? FILE_SET_ATIME : 0) |
			 (valid & FUSE_SET_ATTR_MTIME ? FILE_SET_MTIME : 0),
		.mode = st->st_mode,
		.uid = st->st_uid,
		.gid = st->st_gid,
		.len = (uint64_t)st->st_size,
		.atime = valid & FUSE_SET_ATTR_ATIME_NOW ? FILE_TIME_NOW : nsec_of(st->st_atim),
		.mtime = valid & FUSE_SET_ATTR_MTIME_NOW ? FILE_TIME_NOW : nsec_of(st->st_mtim),
	};
}

static void op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *st, int valid,
		       struct fuse_file_info *fi)
{
	struct msg_home_file_req change = setattr_request(st, valid);
	struct homefs *fs = homefs_of(req);
	struct node *n = node_of(req, ino);
	struct open_file *f = fi && S_ISREG(n->attr.mode) ? open_file_of(fi) : NULL;
	struct wire_hattr before;
	struct answer a;
	int r;

	if (fs->is_restoring && n->is_bound) {
		reply_attr(req, 0, n);
		return;
	}
	/* truncate(2) sets the time itself, also for a user who may not. */
	if (valid & FUSE_SET_ATTR_SIZE)
		change.flags &= ~(unsigned)FILE_SET_MTIME;
	r = f && change.flags == FILE_SET_SIZE ? 0 : callers_may_change(req);
	if (!f)
		change.flags |= FILE_SET_BY_NAME;
	r = r ? r : callers_attach(req, &change);
	r = r ? r : backend_call_on(fs, n, f, change, &a);
	r = r ? r : wire_get_hattr(&a.data, &before);
	if (!r && valid & FUSE_SET_ATTR_SIZE)
		copy_write(fs, n, &before, 0, NULL, 0);
	else if (!r && attr_is_same_version(&n->copy.of, &before) && before.size == n->attr.size)
		n->copy.of = n->attr;
	reply_attr(req, r, n);
}

static void op_access(fuse_req_t req, fuse_ino_t ino, int mask)
{
	struct node *n = node_of(req, ino);
	struct answer a;
	int r = backend_call_on(homefs_of(req), n, NULL,
				(struct msg_home_file_req){ .op = FILE_ACCESS,
							    .mode = (uint32_t)mask },
				&a);

	reply_error(req, -r);
}

static void op_readlink(fuse_req_t req, fuse_ino_t ino)
{
	struct node *n = node_of(req, ino);
	struct answer a;
	int r;

	if (sockets_is_link(n)) {
		fuse_reply_readlink(req, n->target);
		return;
	}
	r = backend_call_on(homefs_of(req), n, NULL,
			    (struct msg_home_file_req){ .op = FILE_READLINK }, &a);
	if (!r) {
		free(n->target);
		n->target = strndup((const char *)a.data.p, (size_t)(a.data.end - a.data.p));
	}
	if (r == -ERESTART && node_leads_to_run(n))
		r = 0;
	if (r || !n->target)
		reply_error(req, r ? -r : ENOMEM);
	else
		fuse_reply_readlink(req, n->target);
}

/* ---- changing names ---- */

struct msg_home_file_req names_creation(fuse_req_t req, const char *path, mode_t mode)
{
	return (struct msg_home_file_req){
		.op = FILE_MAKE, .path = path, .mode = mode, .len = fuse_req_ctx(req)->umask
	};
}

static void make(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
		 const char *target)
{
	struct homefs *fs = homefs_of(req);
	char path[PATH_MAX];
	struct msg_home_file_req creation = names_creation(req, path, mode);
	int r = node_join(node_of(req, parent), name, path);
	struct node *n = r ? NULL : node_at(fs, path);
	uint64_t bound_ino = 0;
	struct answer a;

	creation.name = target;
	r = r ? r : S_ISREG(mode) ? callers_may_create(req) : callers_may_change(req);
	r = r ? r : callers_attach(req, &creation);
	if (!r && !(S_ISSOCK(mode) && is_hidden(fs, n))) {
		r = S_ISSOCK(mode) ? sockets_make(fs, creation, &a, &bound_ino) :
				     backend_call(fs, creation, &a);
		if (!r)
			nodes_remove(fs, path);
		n = r ? NULL : node_enter(fs, path, &a.attr);
	}
	if (!r && n) {
		n->is_bound = S_ISSOCK(mode);
		n->bound_ino = bound_ino;
		n->is_whole = S_ISDIR(mode);
		n->is_made = S_ISDIR(mode) && !fs->is_restoring && !callers_is_outsider(fs);
		if (target && !n->target)
			n->target = strdup(target);
		copy_want(fs, n);
	}
	reply_entry(req, r, n);
}

static void op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
	(void)rdev;
	make(req, parent, name, mode, NULL);
}

static void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	make(req, parent, name, S_IFDIR | (mode & 07777), NULL);
}

static void op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
	make(req, parent, name, S_IFLNK | 0777, target);
}

static void op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
	struct homefs *fs = homefs_of(req);
	char path[PATH_MAX];
	struct msg_home_file_req linking = { .op = FILE_LINK, .name = path };
	int r = node_join(node_of(req, parent), name, path);
	struct answer a;

	r = r ? r : callers_may_change(req);
	r = r ? r : callers_attach(req, &linking);
	r = r ? r : backend_call_on(fs, node_of(req, ino), NULL, linking, &a);
	reply_entry(req, r, r ? NULL : node_enter(fs, path, &a.attr));
}

/* Offline, a file that stayed at home cannot be changed. */
static int change_name(fuse_req_t req, struct msg_home_file_req change, struct answer *ret)
{
	struct homefs *fs = homefs_of(req);
	int r = callers_may_change(req);

	r = r ? r : callers_attach(req, &change);
	r = r ? r : backend_call(fs, change, ret);
	return r == -ENOENT && fs->is_offline && node_at(fs, change.path) ? -EIO : r;
}

static void remove_name(fuse_req_t req, fuse_ino_t parent, const char *name, uint32_t flags)
{
	struct homefs *fs = homefs_of(req);
	char path[PATH_MAX];
	int r = node_join(node_of(req, parent), name, path);
	struct node *n = r ? NULL : node_at(fs, path);
	struct answer a;

	r = r ? r :
		change_name(req,
			    (struct msg_home_file_req){
				    .op = FILE_REMOVE, .path = path, .flags = flags },
			    &a);
	if (!r && n && n->attr.nlink)
		n->attr.nlink--;
	if (!r) {
		bool is_open = n && n->files;

		nodes_remove(fs, path);
		if (is_open && n->old_path)
			names_recover(fs, n);
	}
	reply_error(req, -r);
}

static void op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	remove_name(req, parent, name, 0);
}

static void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	remove_name(req, parent, name, AT_REMOVEDIR);
}

static void op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
		      const char *new_name, unsigned flags)
{
	struct homefs *fs = homefs_of(req);
	char from[PATH_MAX], to[PATH_MAX];
	const struct msg_home_file_req renaming = {
		.op = FILE_RENAME, .path = from, .name = to, .flags = flags
	};
	int r = node_join(node_of(req, parent), name, from);
	struct answer a;
	struct node *n;

	r = r ? r : node_join(node_of(req, new_parent), new_name, to);
	r = r ? r : change_name(req, renaming, &a);
	if (!r) {
		nodes_rename(fs, from, to, flags & RENAME_EXCHANGE);
		n = node_at(fs, to);
		if (n && node_is(n, &a.attr))
			n->attr = a.attr;
		if (n && n->is_wanted)
			copy_want(fs, n);
	}
	reply_error(req, -r);
}

/* ---- directories ---- */

/* It waits for the lock mirror (lock_opens.h). */
struct dir_open {
	fuse_req_t req;
	struct fuse_file_info fi;
	int answer;
	struct dir_open *next;
};

/* Each listing uses O_DIRECTORY, and must not get in the way of a lock at home. */
static void reply_opendir(fuse_req_t req, const struct node *n, const struct fuse_file_info *fi)
{
	struct homefs *fs = homefs_of(req);
	const bool may_lock = !(fi->flags & O_DIRECTORY) && n->path && !callers_is_outsider(fs);
	_cleanup_close_ int answer = may_lock ? lock_opens_announce(fs->layers, n->path, n->ino) :
						-1;
	struct dir_open *o = answer < 0 ? NULL : malloc(sizeof(*o));

	if (!o) {
		fuse_reply_open(req, fi);
		return;
	}
	*o = (struct dir_open){ .req = req, .fi = *fi, .answer = TAKE_FD(answer) };
	LL_APPEND(fs->dir_opens, o);
}

/* The mirror answers them in their order. */
void names_resume_opens(struct homefs *fs)
{
	while (fs->dir_opens &&
	       poll(&(struct pollfd){ .fd = fs->dir_opens->answer, .events = POLLIN }, 1, 0) > 0) {
		_cleanup_free_ struct dir_open *o = fs->dir_opens;

		fs->dir_opens = o->next;
		fuse_reply_open(o->req, &o->fi);
		close(o->answer);
	}
}

/* cfs-migrated opens a fixed directory for its requests, also while home does not answer. */
static void op_opendir(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct msg_home_file_req check = { .op = FILE_ACCESS, .mode = R_OK };
	struct node *n = node_of(req, ino);
	struct answer a;
	int r = callers_may_open(req, n, R_OK);

	r = r ? r : callers_attach(req, &check);
	if (!r && !n->is_fixed)
		r = backend_call_on(homefs_of(req), n, NULL, check, &a);
	if (r)
		reply_error(req, -r);
	else
		reply_opendir(req, n, fi);
}

/* The offsets are home's own, so a listing continues after a move. */
static void op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		       struct fuse_file_info *fi)
{
	const struct msg_home_file_req list = { .op = FILE_LIST,
						.off = (uint64_t)off,
						.len = size };
	_cleanup_free_ char *buf = malloc(size);
	struct homefs *fs = homefs_of(req);
	struct node *n = node_of(req, ino);
	struct wire_pentry e;
	struct answer a;
	size_t len = 0;
	int r = buf ? backend_call_on(fs, n, NULL, list, &a) : -ENOMEM;

	(void)fi;
	/* A part of the entries would pass for all of them. */
	if (!r && fs->is_offline && !n->is_whole)
		r = -EIO;
	while (!r && !wire_get_pentry(&a.data, &e)) {
		const struct wire_hattr entry = { .dev = a.attr.dev,
						  .ino = e.ino,
						  .mode = (uint32_t)DTTOIF(e.type) };
		struct stat st = { .st_ino = node_ino_to_show(&entry), .st_mode = entry.mode };
		size_t need = fuse_add_direntry(req, buf + len, size - len, e.entry, &st,
						(off_t)e.next);

		if (need > size - len)
			break;
		len += need;
	}
	if (r)
		reply_error(req, -r);
	else
		fuse_reply_buf(req, buf, len);
}

static void op_statfs(fuse_req_t req, fuse_ino_t ino)
{
	uint64_t v[6] = { PRIVATE_BLOCK };
	struct answer a;
	int r = backend_call_on(homefs_of(req), node_of(req, ino), NULL,
				(struct msg_home_file_req){ .op = FILE_STATFS }, &a);

	if (r == -ERESTART) {
		reply_error(req, ERESTART);
		return;
	}
	for (size_t i = 0; i < 6 && !r; i++)
		wire_get_u64(&a.data, &v[i]);
	fuse_reply_statfs(req, &(struct statvfs){ .f_bsize = v[0],
						  .f_frsize = v[0],
						  .f_blocks = v[1],
						  .f_bfree = v[2],
						  .f_bavail = v[3],
						  .f_files = v[4],
						  .f_ffree = v[5],
						  .f_namemax = NAME_MAX });
}

void names_add_ops(struct fuse_lowlevel_ops *ops)
{
	ops->lookup = op_lookup;
	ops->forget = op_forget;
	ops->getattr = op_getattr;
	ops->setattr = op_setattr;
	ops->access = op_access;
	ops->readlink = op_readlink;
	ops->mknod = op_mknod;
	ops->mkdir = op_mkdir;
	ops->symlink = op_symlink;
	ops->link = op_link;
	ops->unlink = op_unlink;
	ops->rmdir = op_rmdir;
	ops->rename = op_rename;
	ops->opendir = op_opendir;
	ops->readdir = op_readdir;
	ops->statfs = op_statfs;
}
