/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The kernel's requests about contents and extended attributes. A write ends at home. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <utlist.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/files/homefs/fs.h"
#include "migrate/files/homefs/lmdb.h"
#include "migrate/files/homefs/mappings.h"
#include "migrate/process/tell_user.h"
#include "migrate/process/tree.h"

/* A file that is closed by then is not worth a copy. */
#define COPY_DELAY_MS 500
/* The kernel's flag for the open of execve(2), which needs no right to read. */
#define OPEN_TO_EXECUTE 0x20

/* Takes F, which is open on N. */
static void attach(struct homefs *fs, struct open_file *f, struct node *n,
		   struct fuse_file_info *fi)
{
	f->node = n;
	if (!n->files && !n->is_wanted && !fs->is_restoring)
		n->copy.due_ms = monotonic_ms() + COPY_DELAY_MS;
	DL_APPEND(n->files, f);
	fi->fh = (uintptr_t)f;
	/* What the job wrote before the move may not be on home's disk yet. */
	if (fs->is_restoring && node_is_written(n)) {
		n->is_unsynced = true;
		n->written_ms = monotonic_ms();
		n->is_doubtful = true;
	}
}

static void detach(struct homefs *fs, struct open_file *f)
{
	struct node *n = f->node;

	locks_close(fs, f);
	backend_close(fs, f);
	DL_DELETE(n->files, f);
	free(f);
	if (!mappings_are_possible(n))
		clean_dropped(&fs->clean, &n->clean, UINT64_MAX);
	node_put(fs, n);
}

static struct open_file *open_file_new(fuse_req_t req, int flags)
{
	struct open_file *f = calloc(1, sizeof(*f));

	if (f) {
		f->handle = ++homefs_of(req)->last_handle;
		f->opened = callers_is_restore(req) ? HOMEFS_OPENED_AT_HOME : HOMEFS_OPENED_HERE;
		f->flags = flags;
	}
	return f;
}

/* CRIU and the plan read the files that the job has open, whatever mode it has given them since. */
static bool is_inspection(fuse_req_t req, const struct node *n, unsigned want)
{
	const struct homefs *fs = homefs_of(req);

	return want == R_OK && n->files && fs->origin->uid && !fuse_req_ctx(req)->uid &&
	       callers_is_outsider(fs);
}

static int make_opening(fuse_req_t req, const struct node *n, const struct open_file *f,
			struct msg_home_file_req *ret)
{
	int access = f->flags & O_ACCMODE;
	unsigned want = (access != O_WRONLY ? R_OK : 0) |
			(access != O_RDONLY || f->flags & O_TRUNC ? W_OK : 0);
	int r = callers_may_open(req, n, want);

	*ret = backend_opening(homefs_of(req), n, f,
			       callers_is_restore(req) || is_inspection(req, n, want));
	return r || f->flags & OPEN_TO_EXECUTE ? r : callers_attach(req, ret);
}

static bool has_capabilities(struct homefs *fs, struct node *n)
{
	const struct msg_home_file_req call = { .op = FILE_GETXATTR,
						.name = "security.capability" };
	struct answer a;

	return !backend_call_on(fs, n, NULL, call, &a);
}

/* The mounts are nosuid, and the kernel then starts the program without its privileges. */
static void check_privileges(fuse_req_t req, struct node *n)
{
	const struct fuse_ctx *caller = fuse_req_ctx(req);
	const struct wire_hattr *a = &n->attr;
	struct homefs *fs = homefs_of(req);

	if (n->has_lost_privileges)
		return;
	n->has_lost_privileges = (a->mode & S_ISUID && a->uid != caller->uid) ||
				 (a->mode & S_ISGID && a->mode & S_IXGRP &&
				  a->gid != caller->gid) ||
				 (caller->uid && has_capabilities(fs, n));
	if (n->has_lost_privileges)
		tell_user("home", tree_process_of(caller->pid),
			  "/%s runs without its set-ID bits and file capabilities, because the job "
			  "is away from its home node: move the job home, or install it in /usr",
			  ESCAPED_PATH(n->path ? n->path : "(deleted)"));
}

static void op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	struct homefs *fs = homefs_of(req);
	_cleanup_free_ struct open_file *f = open_file_new(req, fi->flags);
	struct node *n = node_of(req, ino);
	struct wire_hattr cached = n->cached;
	struct msg_home_file_req opening;
	struct answer a;
	int r;

	if (!f) {
		reply_error(req, ENOMEM);
		return;
	}
	r = make_opening(req, n, f, &opening);
	r = r ? r : backend_call_on(fs, n, NULL, opening, &a);
	f->where = fs->is_offline || (n->files && n->files->where == OPEN_ON_COPY) ? OPEN_ON_COPY :
										     OPEN_AT_HOME;
	/* ESTALE makes the kernel look up the name again. */
	if (r == -ESTALE)
		backend_close(fs, f);
	if (r) {
		reply_error(req, r == -ENOENT ? ESTALE : -r);
		return;
	}
	n->cached = n->attr;
	fi->keep_cache = !node_take_doubt(n, &a) && attr_is_same_version(&cached, &n->attr) &&
			 cached.ctime == n->attr.ctime;
	/* The pages that are cached so far have no clean copies. */
	if ((fi->flags & O_ACCMODE) == O_RDWR && !mappings_are_possible(n))
		fi->keep_cache = false;
	attach(fs, TAKE_PTR(f), n, fi);
	if (fi->flags & O_TRUNC)
		copy_begin(fs, n);
	if (fi->flags & OPEN_TO_EXECUTE)
		check_privileges(req, n);
	if (fuse_reply_open(req, fi))
		detach(fs, open_file_of(fi));
}

static int create(fuse_req_t req, const char *path, mode_t mode, struct open_file *f,
		  struct answer *ret)
{
	struct msg_home_file_req creation = names_creation(req, path, mode);
	struct homefs *fs = homefs_of(req);
	int r;

	/* A journal that came home later could undo the commits of others. */
	if (fs->is_offline && !home_is_awaited(fs) && sqlite_is_side_file(path))
		return -EIO;
	creation.op = FILE_CREATE;
	creation.off = f->handle;
	creation.flags = (uint32_t)f->flags;
	r = callers_may_create(req);
	r = r ? r : callers_attach(req, &creation);
	r = r ? r : backend_call(fs, creation, ret);
	f->where = fs->is_offline ? OPEN_ON_COPY : OPEN_AT_HOME;
	/* A process at home was faster. The kernel looks it up, and checks the rights to it. */
	return r == -EEXIST && !(f->flags & O_EXCL) ? -ESTALE : r;
}

static void op_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
		      struct fuse_file_info *fi)
{
	struct homefs *fs = homefs_of(req);
	_cleanup_free_ struct open_file *f = open_file_new(req, fi->flags);
	struct fuse_entry_param e;
	char path[PATH_MAX];
	struct answer a;
	struct node *n;
	int r = f ? node_join(node_of(req, parent), name, path) : -ENOMEM;

	r = r ? r : create(req, path, mode, f, &a);
	if (!r)
		nodes_remove(fs, path);
	n = r ? NULL : node_enter(fs, path, &a.attr);
	if (!n) {
		if (!r)
			backend_close(fs, f);
		reply_error(req, r ? -r : ENOMEM);
		return;
	}
	attach(fs, TAKE_PTR(f), n, fi);
	copy_begin(fs, n);
	if (fs->is_offline)
		copy_want(fs, n);
	e = names_entry(n);
	if (fuse_reply_create(req, &e, fi)) {
		n->lookups--;
		detach(fs, open_file_of(fi));
	}
}

/* Only a request that bypasses the kernel's pages names an owner of locks. */
static bool is_in_pages(const struct fuse_file_info *fi)
{
	return !fi->lock_owner;
}

static void op_read(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off,
		    struct fuse_file_info *fi)
{
	struct clean_fill fill = { (uint64_t)off, size,
				   .thread = (uint32_t)fuse_req_ctx(req)->pid };
	struct answer a;
	int r = backend_call_on(homefs_of(req), node_of(req, ino), open_file_of(fi),
				(struct msg_home_file_req){
					.op = FILE_READ, .off = (uint64_t)off, .len = size },
				&a);
	size_t len = r ? 0 : (size_t)(a.data.end - a.data.p);
	_cleanup_free_ char *unmasked = r ? NULL :
					    lmdb_translate(node_of(req, ino), (uint64_t)off,
							   a.data.p, len, LMDB_MAGIC);

	if (!r && !off)
		pid_files_read(homefs_of(req), node_of(req, ino), a.data.p, len);
	if (r || len > size) {
		reply_error(req, r ? -r : EIO);
		return;
	}
	fill.data = (struct wire_blob){ unmasked ? unmasked : (const char *)a.data.p,
					(uint32_t)len };
	if (is_in_pages(fi))
		mappings_note_read(homefs_of(req), node_of(req, ino), &fill);
	fuse_reply_buf(req, fill.data.p, len);
}

/* The kernel tells only a later msync(2) or close(2) on this node, and drops the page. */
static void report_lost_page(struct homefs *fs, struct node *n, int error)
{
	if (!n->has_lost_page)
		notify_user(fs, "stores into the mapping of /%s have not reached the home node: %s",
			    ESCAPED_PATH(n->path ? n->path : "(deleted)"), strerror(-error));
	n->has_lost_page = true;
}

/* REST follows the length in home's answer. An older home looks only at the expected offset. */
static void check_repeated_append(const struct homefs *fs, const struct node *n,
				  struct wire_reader *rest, uint64_t at)
{
	uint64_t is_in_doubt;

	if (wire_get_u64(rest, &is_in_doubt))
		is_in_doubt = at != fs->request.append_at;
	if (is_in_doubt)
		tell_user("home", tree_process_of(fs->request.pid),
			  "the connection to the home node broke during an append to /%s, so that "
			  "data may be missing or there twice: check the file near byte %" PRIu64,
			  ESCAPED_PATH(n->path ? n->path : "(deleted)"), at);
}

static void reply_written(fuse_req_t req, const struct open_file *f, size_t len)
{
	f->node->is_unsynced |= f->where == OPEN_AT_HOME;
	f->node->written_ms = monotonic_ms();
	fuse_reply_write(req, len);
}

static void write_back(fuse_req_t req, struct open_file *f, uint64_t off, struct wire_blob data)
{
	const int r = mappings_write_back(homefs_of(req), f, off, data);

	if (r && r != -ERESTART)
		report_lost_page(homefs_of(req), f->node, r);
	if (r)
		reply_error(req, -r);
	else
		reply_written(req, f, data.len);
}

static void write_through(fuse_req_t req, const char *buf, size_t size, off_t off,
			  struct fuse_file_info *fi)
{
	struct homefs *fs = homefs_of(req);
	struct node *n = open_file_of(fi)->node;
	bool appends = fi->flags & O_APPEND;
	uint64_t end = fs->request.is_again ? fs->request.append_at : n->attr.size;
	_cleanup_free_ char *masked = lmdb_translate(n, (uint64_t)off, buf, size,
						     LMDB_MASKED_MAGIC);
	const struct msg_home_file_req change = { .op = FILE_WRITE,
						  .off = appends ? end : (uint64_t)off,
						  .flags = appends ? O_APPEND : 0,
						  .data = { masked ? masked : buf,
							    (uint32_t)size } };
	struct wire_hattr before;
	uint64_t at, len;
	struct answer a;
	int r;

	fs->request.append_at = end;
	r = backend_call_on(fs, n, open_file_of(fi), change, &a);
	if (r || wire_get_hattr(&a.data, &before) || wire_get_u64(&a.data, &at) ||
	    wire_get_u64(&a.data, &len) || len > size) {
		reply_error(req, r ? -r : EIO);
		return;
	}
	if (appends && fs->request.is_again)
		check_repeated_append(fs, n, &a.data, at);
	if (is_in_pages(fi))
		mappings_note_write(fs, n, (uint64_t)off, (struct wire_blob){ buf, (uint32_t)len });
	copy_write(fs, n, &before, at, change.data.p, len);
	if (!at)
		pid_files_written(fs, n, buf, len);
	reply_written(req, open_file_of(fi), len);
}

static void op_write(fuse_req_t req, fuse_ino_t ino, const char *buf, size_t size, off_t off,
		     struct fuse_file_info *fi)
{
	(void)ino;
	if (fi->writepage)
		write_back(req, open_file_of(fi), (uint64_t)off,
			   (struct wire_blob){ buf, (uint32_t)size });
	else
		write_through(req, buf, size, off, fi);
}

static void op_flush(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino;
	locks_flush(homefs_of(req), open_file_of(fi), fi->lock_owner);
	reply_error(req, 0);
}

static void op_release(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi)
{
	(void)ino;
	detach(homefs_of(req), open_file_of(fi));
	reply_error(req, 0);
}

static void op_fsync(fuse_req_t req, fuse_ino_t ino, int only_data, struct fuse_file_info *fi)
{
	const struct msg_home_file_req sync = { .op = FILE_SYNC, .flags = !!only_data };
	struct node *n = node_of(req, ino);
	struct answer a;
	int r = backend_call_on(homefs_of(req), n, open_file_of(fi), sync, &a);

	if (!r && !homefs_of(req)->is_offline) {
		r = n->may_lack_writes ? -EIO : 0;
		n->is_unsynced = n->may_lack_writes = false;
	}
	reply_error(req, -r);
}

static void op_fallocate(fuse_req_t req, fuse_ino_t ino, int mode, off_t off, off_t len,
			 struct fuse_file_info *fi)
{
	const struct msg_home_file_req change = { .op = FILE_ALLOCATE,
						  .mode = (uint32_t)mode,
						  .off = (uint64_t)off,
						  .len = (uint64_t)len };
	struct homefs *fs = homefs_of(req);
	struct node *n = node_of(req, ino);
	struct wire_hattr before;
	struct answer a;
	int r = backend_call_on(fs, n, open_file_of(fi), change, &a);

	r = r ? r : wire_get_hattr(&a.data, &before);
	if (!r && mode & ~FALLOC_FL_KEEP_SIZE) {
		clean_zeroed(&n->clean, change.off, change.len);
		copy_drop(fs, n);
	} else if (!r) {
		copy_write(fs, n, &before, 0, NULL, 0);
	}
	reply_error(req, -r);
}

/* ---- extended attributes ---- */

/* SIZE is that of the caller's buffer. The kernel asks for security.capability at each write. */
static void xattr(fuse_req_t req, fuse_ino_t ino, struct msg_home_file_req call, size_t size)
{
	bool reads = call.op == FILE_GETXATTR || call.op == FILE_LISTXATTR;
	struct answer a;
	size_t len;
	int r;

	if (call.name && !strncmp(call.name, "security.", 9))
		r = call.op == FILE_SETXATTR ? -EOPNOTSUPP : -ENODATA;
	else
		r = reads ? 0 : callers_may_change(req);
	r = r ? r : callers_attach(req, &call);
	r = r ? r : backend_call_on(homefs_of(req), node_of(req, ino), NULL, call, &a);
	len = r ? 0 : (size_t)(a.data.end - a.data.p);
	if (r || !reads)
		reply_error(req, -r);
	else if (!size)
		fuse_reply_xattr(req, len);
	else if (len > size)
		reply_error(req, ERANGE);
	else
		fuse_reply_buf(req, (const char *)a.data.p, len);
}

static void op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
	xattr(req, ino, (struct msg_home_file_req){ .op = FILE_GETXATTR, .name = name }, size);
}

static void op_listxattr(fuse_req_t req, fuse_ino_t ino, size_t size)
{
	xattr(req, ino, (struct msg_home_file_req){ .op = FILE_LISTXATTR }, size);
}

static void op_setxattr(fuse_req_t req, fuse_ino_t ino, const char *name, const char *value,
			size_t size, int flags)
{
	xattr(req, ino,
	      (struct msg_home_file_req){ .op = FILE_SETXATTR,
					  .name = name,
					  .flags = (uint32_t)flags,
					  .data = { value, (uint32_t)size } },
	      0);
}

static void op_removexattr(fuse_req_t req, fuse_ino_t ino, const char *name)
{
	xattr(req, ino, (struct msg_home_file_req){ .op = FILE_REMOVEXATTR, .name = name }, 0);
}

void files_add_ops(struct fuse_lowlevel_ops *ops)
{
	ops->open = op_open;
	ops->create = op_create;
	ops->read = op_read;
	ops->write = op_write;
	ops->flush = op_flush;
	ops->release = op_release;
	ops->fsync = ops->fsyncdir = op_fsync;
	ops->fallocate = op_fallocate;
	ops->getxattr = op_getxattr;
	ops->listxattr = op_listxattr;
	ops->setxattr = op_setxattr;
	ops->removexattr = op_removexattr;
}
