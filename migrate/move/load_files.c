/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/load_files.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "cluster/local/authors.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/dump/filelocks.h"
#include "migrate/dump/replace.h"
#include "migrate/files/private.h"

enum { NAME_LEN = 32, PIECE = 256 << 10 };

static const char *copy_name(const struct load_file *f, char ret_name[NAME_LEN])
{
	snprintf(ret_name, NAME_LEN, SAVED_FILE_FORMAT, f->nr);
	return ret_name;
}

int load_files_verify(const struct load_files *all, const struct load_file *f)
{
	char name[NAME_LEN];

	return saved_verify(all->saved, copy_name(f, name));
}

/* The saved contents, verified, in a file without a name; or -errno. */
static int extract(const struct load_files *all, const struct load_file *f)
{
	_cleanup_close_ int spool = saved_spool(all->saved, O_WRONLY);
	char name[NAME_LEN];

	if (spool < 0)
		return spool;
	return saved_extract(all->saved, copy_name(f, name), spool) ?: TAKE_FD(spool);
}

/* 1 if the file still begins with all its saved contents; 0; -errno. */
static int has_only_grown(const struct load_files *all, const struct load_file *f)
{
	_cleanup_close_ int spool = extract(all, f), saved = -1;
	_cleanup_free_ char *wanted = malloc((size_t)2 * PIECE);
	ssize_t len;

	if (spool < 0 || !wanted)
		return spool < 0 ? spool : -ENOMEM;
	saved = open(FD_PATH(spool), O_RDONLY | O_CLOEXEC);
	for (off_t at = 0; (len = pread(saved, wanted, PIECE, at)) > 0; at += len)
		if (pread(f->fd, wanted + PIECE, (size_t)len, at) != len ||
		    memcmp(wanted, wanted + PIECE, (size_t)len) != 0)
			return 0;
	return len ? -errno : 1;
}

struct point {
	struct reset_point then;
	uint64_t use, ctime;
};

static struct point point_of(const struct load_files *all, const struct load_file *f)
{
	const uint8_t *p;

	if (f->nr >= all->points.len / POINT_LEN)
		return (struct point){ { all->author, f->ino }, POINT_READS };
	p = (const uint8_t *)all->points.p + (size_t)f->nr * POINT_LEN;
	return (struct point){ { all->author, f->ino, get_le64(p), get_le64(p + 8) },
			       get_le64(p + 16),
			       get_le64(p + 24) };
}

/* 0 or -errno. -ENOENT: that inode of DIR's filesystem has no name. */
static int locate(const char *dir, uint64_t ino, char ret_path[PATH_MAX])
{
	char name[64];

	snprintf(name, sizeof(name), AUTHORS_PATH_XATTR_PREFIX "%" PRIx64, ino);
	memset(ret_path, 0, PATH_MAX);
	if (getxattr(dir, name, ret_path, PATH_MAX - 1) >= 0)
		return 0;
	/* DIR is no longer on a filesystem of the cluster. */
	return errno == ENODATA || errno == EOPNOTSUPP ? -ENOENT : -errno;
}

/* The same for F. RET_PATH is empty if the mount does not show its name. */
static int find_name(const struct load_file *f, char ret_path[PATH_MAX])
{
	char dir[PATH_MAX], of_dir[PATH_MAX], of_file[PATH_MAX];
	struct stat st;
	size_t len, below;
	int r;

	snprintf(dir, sizeof(dir), "%s", f->path);
	len = strlen(dirname(dir));
	if (stat(dir, &st))
		return -errno;
	r = locate(dir, f->ino, of_file) ?: locate(dir, st.st_ino, of_dir);
	if (r)
		return r;
	below = strcmp(of_dir, ".") ? strlen(of_dir) + 1 : 0;
	*ret_path = 0;
	if (below < len) {
		dir[len - below] = 0;
		path_join_into(ret_path, dir, of_file);
	}
	return 0;
}

/*
 * A job that has renamed the file does so again, and needs the old name for that. If it has only
 * written more, its user may have put that result aside, and cfs restart must not cut it back.
 */
int load_files_follow(const struct load_files *all, const struct load_file *f,
		      char ret_path[PATH_MAX])
{
	const struct point point = point_of(all, f);
	_cleanup_close_ int at = -1, file = -1;
	struct stat st;
	int r;

	if (all->author == AUTHOR_NONE || all->is_forced || !(f->hint & RESET_BY_RULE) ||
	    f->hint & (RESET_BY_SCRIPT | RESET_WITH_DIRECTORY) ||
	    (!lstat(f->path, &st) && st.st_ino == f->ino))
		return 0;
	r = find_name(f, ret_path);
	if (r)
		return r == -ENOENT ? 0 : r;
	at = open(ret_path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	file = private_reopen(at, O_RDONLY);
	if (fstat(file, &st) || st.st_ino != f->ino)
		return f->hint & RESET_ACCEPTS_CHANGES ? 0 : LOAD_FILES_RENAMED;
	if (reset_job_has_renamed(file, all->author, point.ctime))
		return 0;
	return all->is_supervised || !reset_job_has_written(file, &point.then) ? 1 :
										 LOAD_FILES_RENAMED;
}

int load_files_judge(struct load_files *all, const struct load_file *f, struct load_step *ret_step)
{
	const struct point point = point_of(all, f);
	const struct reset_point then = point.then;
	struct reset_case c = { .use = (unsigned)point.use,
				.hint = f->hint,
				.is_forced = all->is_forced,
				.saved_size = then.size };
	struct reset_point base;
	char name[NAME_LEN];
	struct stat st;

	*ret_step = (struct load_step){ f->hint == RESET_LEAVE ? RESET_NOTHING : RESET_UNDO,
					.base = then };
	if (f->fd < 0 || !(f->hint & RESET_BY_RULE))
		return 0;
	if (fstat(f->fd, &st))
		return -errno;
	ret_step->what = RESET_NOTHING;
	c.history = reset_examine(f->fd, &then, &base);
	if (c.history != HISTORY_JOB_APPENDED && c.history != HISTORY_JOB_REWROTE) {
		int has_grown;

		if (c.history == HISTORY_UNCHANGED ||
		    saved_matches(all->saved, copy_name(f, name), f->fd))
			return 0;
		has_grown = has_only_grown(all, f);
		if (has_grown < 0)
			return has_grown;
		c.has_grown = has_grown;
		c.size = (uint64_t)st.st_size;
		c.is_same_inode = st.st_ino == f->ino;
		c.is_locked = filelocks_were_held(all->images_path, f->ino);
		c.has_locks = filelocks_were_held(all->images_path, 0);
	}
	ret_step->what = reset_decide(&c);
	ret_step->keeper = ret_step->what == RESET_REPLACE ? &all->foreign : &all->own;
	ret_step->base = ret_step->what == RESET_CUT ? base : then;
	return ret_step->what == RESET_STOP ? LOAD_FILES_CHANGED : 0;
}

/* The saved mtime tells the next restart that the file is as it was saved. */
int load_files_reset(const struct load_files *all, const struct load_file *f,
		     const struct load_step *step)
{
	const bool is_whole = step->what == RESET_UNDO || step->what == RESET_REPLACE;
	_cleanup_close_ int spool = is_whole ? extract(all, f) : -1;
	int r = is_whole && spool < 0 ? spool : 0;

	if (r || step->what == RESET_NOTHING)
		return r;
	if (step->keeper)
		r = reset_keep(step->keeper, f->path, f->fd, is_whole ? 0 : step->base.size);
	if (!r && spool >= 0)
		r = replace_contents(f->fd, spool);
	return r || !step->base.mtime ? r : reset_cut(f->fd, &step->base);
}
