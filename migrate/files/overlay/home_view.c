/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Every version of a file that the kernel is told of is noted in the job's base, for the job may change or remove it next. From then on the
 * layers have that name, and its version stays what it was: the overlay expects that, and so does the merge.
 *
 * An overlay answers ESTALE for good when a name of its lower layer turns out to be gone. So names never expire here; cfs-job has the kernel
 * forget those that nobody uses (job_private.h).
 */
#include "migrate/files/overlay/home_view.h"

#define FUSE_USE_VERSION 314
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fuse.h>
#include <fuse_lowlevel.h>
#include <stdio.h>
#include <string.h>

#include "common/cleanup.h"
#include "common/nsec.h"

#define FOR_EVER_S 1e9
/* A million versions or so. What is not noted is never replaced or removed at home. */
#define BASE_MAX (128u << 20)
/* An overlay tells the files of its layers apart by the bits above. */
#define INO_MASK ((UINT64_C(1) << 56) - 1)

struct view {
	int layers;
	struct private_base *base;
	struct home_link *link;
};

static struct view *view(void)
{
	return fuse_get_context()->private_data;
}

static bool is_covered(const struct view *v, const char *path)
{
	_cleanup_close_ int at = private_open(v->layers, path, O_PATH);

	return at >= 0;
}

static bool is_news(const struct wire_pfile *known, const struct wire_pfile *f)
{
	return !known || !private_is_unchanged(known, f) || known->mode != f->mode || known->gid != f->gid;
}

/* RET_FILE's strings live until the next request. A name that nobody can ask for is free, so that a job without its home can make files. */
static int look(const char *path, bool note, struct wire_pfile *ret_file)
{
	struct view *v = view();
	const struct wire_pfile *known;
	struct wire_reader rd;
	int r = private_base_follow(v->base);

	known = private_find(v->base->files, path);
	if (!r)
		r = is_covered(v, path) ? -EHOSTUNREACH : home_link_call(v->link, MSG_home_look, &(struct msg_home_look_req){ path }, &rd);
	if (r == -EHOSTUNREACH && known)
		*ret_file = *known;
	if (r == -EHOSTUNREACH)
		return known ? 0 : -ENOENT;
	if (!r)
		r = wire_get_pfile(&rd, ret_file);
	if (!r && note && is_news(known, ret_file) && v->base->read < BASE_MAX)
		r = private_base_note(v->base, ret_file);
	return r == -ENOTDIR || r == -ELOOP ? -ENOENT : r;
}

/* An open file keeps the version it was opened at: that is what a copy into the layers is made of. */
static int op_getattr(const char *path, struct stat *st, struct fuse_file_info *fi)
{
	struct wire_pfile f = { .ino = FUSE_ROOT_ID, .mode = S_IFDIR | 0755, .nlink = 1 };
	int r = path[1] ? look(path + 1, !fi, &f) : 0;

	*st = (struct stat){
		.st_ino = f.ino & INO_MASK, .st_mode = f.mode, .st_nlink = f.nlink, .st_uid = f.uid, .st_gid = f.gid, .st_size = (off_t)f.size,
		.st_blocks = (blkcnt_t)f.blocks, .st_atim = nsec_to_timespec(f.mtime), .st_mtim = nsec_to_timespec(f.mtime),
		.st_ctim = nsec_to_timespec(f.ctime),
	};
	return r;
}

static int op_readlink(const char *path, char *buf, size_t size)
{
	struct wire_pfile f;
	int r = look(path + 1, false, &f);

	if (!r)
		snprintf(buf, size, "%s", f.link);
	return r;
}

static int op_open(const char *path, struct fuse_file_info *fi)
{
	struct wire_pfile f;
	int r = look(path + 1, false, &f);

	if (!r)
		fi->fh = f.ino;
	return r;
}

static int op_read(const char *path, char *buf, size_t size, off_t off, struct fuse_file_info *fi)
{
	const struct msg_home_read_req req = { .path = path + 1, .ino = fi->fh, .off = (uint64_t)off, .len = (uint32_t)size };
	struct wire_reader rd;
	int r = home_link_call(view()->link, MSG_home_read, &req, &rd);

	if (r || (size_t)(rd.end - rd.p) > size)
		return r && r != -EHOSTUNREACH ? r : -EIO;
	if (rd.p < rd.end)
		memcpy(buf, rd.p, (size_t)(rd.end - rd.p));
	return (int)(rd.end - rd.p);
}

static int op_readdir(const char *path, void *buf, fuse_fill_dir_t fill, off_t off, struct fuse_file_info *fi, enum fuse_readdir_flags flags)
{
	struct msg_home_list_req req = { .path = path + 1 };
	struct wire_reader rd;
	struct wire_pentry e;
	bool has_more = true;
	int r = 0;

	(void)off;
	(void)fi;
	(void)flags;
	while (has_more && !(r = home_link_call(view()->link, MSG_home_list, &req, &rd)))
		for (has_more = rd.end - rd.p >= HOME_PIECE_MAX; !wire_get_pentry(&rd, &e); req.off = e.next)
			fill(buf, e.entry, &(struct stat){ .st_ino = e.ino & INO_MASK, .st_mode = (mode_t)DTTOIF(e.type) }, 0, 0);
	/* The layers may have something in a directory that home has removed. */
	return r == -ENOENT || r == -ENOTDIR || r == -ELOOP ? 0 : r == -EHOSTUNREACH ? -EIO : r;
}

static void *op_init(struct fuse_conn_info *conn, struct fuse_config *conf)
{
	/* Contents are as new as the open(2), as over NFS: else every read(2) would ask home. */
	conn->want &= ~(unsigned)(FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_READDIRPLUS | FUSE_CAP_READDIRPLUS_AUTO);
	conf->entry_timeout = FOR_EVER_S;
	conf->attr_timeout = conf->negative_timeout = 0;
	conf->use_ino = 1;
	return view();
}

static void serve(struct fuse_session *se, struct home_link *link)
{
	struct fuse_buf buf = { 0 };
	int r;

	do {
		home_link_wait(link, fuse_session_fd(se));
		r = fuse_session_receive_buf(se, &buf);
		if (r > 0)
			fuse_session_process_buf(se, &buf);
	} while (r > 0 || r == -EINTR || r == -EAGAIN);
	free(buf.mem);
}

int home_view_serve(int fuse, int layers, struct private_base *base, struct home_link *link)
{
	static const struct fuse_operations ops = {
		.init = op_init, .getattr = op_getattr, .readlink = op_readlink, .open = op_open, .read = op_read, .readdir = op_readdir
	};
	char name[] = "cfs-home", *argv[] = { name, NULL }, path[32];
	struct fuse_args args = FUSE_ARGS_INIT(1, argv);
	struct view v = { layers, base, link };
	struct fuse *f = fuse_new(&args, &ops, sizeof(ops), &v);
	int r;

	fuse_opt_free_args(&args);
	if (!f)
		return -ENOMEM;
	snprintf(path, sizeof(path), "/dev/fd/%d", fuse);
	r = fuse_mount(f, path) ? -EBADF : 0;
	if (!r)
		serve(fuse_get_session(f), link);
	fuse_destroy(f);
	return r;
}
