/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/move/load_files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/proc.h"
#include "migrate/dump/filelocks.h"
#include "migrate/dump/replace.h"

enum { NAME_LEN = 32, PIECE = 256 << 10 };

/* A file and what the checkpoint knows of it. */
struct facts {
	struct reset_point then;
	uint64_t flags;
	struct stat now;
};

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

/*
 * Would a process that had not been interrupted have met these changes? Its locks would have kept
 * them out, and it would have kept its inode. One that cannot see them would write into the void.
 */
static bool could_meet(const struct load_files *all, const struct load_file *f,
		       const struct facts *is, bool has_grown)
{
	if (is->now.st_ino != f->ino || filelocks_were_held(all->images_path, f->ino))
		return false;
	if (!(is->flags & (POINT_READS | POINT_SEEKS)) || (has_grown && !(is->flags & POINT_READS)))
		return true;
	return !filelocks_were_held(all->images_path, 0) &&
	       (has_grown ||
		(is->flags & POINT_READS && (uint64_t)is->now.st_size >= is->then.size));
}

static int judge_foreign(struct load_files *all, const struct load_file *f, const struct facts *is,
			 enum reset_history history, struct load_step *step)
{
	const int has_grown = has_only_grown(all, f);
	const bool is_reset = !has_grown && (f->hint & RESET_BY_SCRIPT || !is->now.st_size);

	if (has_grown < 0)
		return has_grown;
	if (history != HISTORY_MIXED && !(is_reset && is->flags & POINT_SEEKS) &&
	    !(is_reset && f->hint & RESET_BY_SCRIPT) && could_meet(all, f, is, has_grown)) {
		if (history == HISTORY_OTHERS_THEN_JOB)
			*step = (struct load_step){ STEP_CUT, &all->own, step->base };
		return 0;
	}
	if (!is_reset && f->hint & RESET_ACCEPTS_CHANGES)
		return 0;
	*step = (struct load_step){ STEP_PUT_BACK, &all->foreign, is->then };
	return is_reset || all->is_forced ? 0 : LOAD_FILES_CHANGED;
}

int load_files_judge(struct load_files *all, const struct load_file *f, struct load_step *ret_step)
{
	const bool has_point = f->nr < all->points.len / POINT_LEN;
	const uint8_t *point = has_point ?
				       (const uint8_t *)all->points.p + (size_t)f->nr * POINT_LEN :
				       (const uint8_t[POINT_LEN]){ 0 };
	struct facts is = { { all->author, f->ino, get_le64(point), get_le64(point + 8) },
			    has_point ? get_le64(point + 16) : POINT_READS };
	enum reset_history history;
	char name[NAME_LEN];

	*ret_step = (struct load_step){ f->hint == RESET_LEAVE ? STEP_NONE : STEP_PUT_BACK,
					.base = is.then };
	if (f->fd < 0 || !(f->hint & RESET_BY_RULE))
		return 0;
	if (fstat(f->fd, &is.now))
		return -errno;
	history = reset_examine(f->fd, &is.then, &ret_step->base);
	ret_step->keeper = &all->own;
	if (history == HISTORY_JOB_APPENDED)
		ret_step->what = STEP_CUT;
	if (history == HISTORY_JOB_APPENDED || history == HISTORY_JOB_REWROTE)
		return 0;
	if (history == HISTORY_UNCHANGED || saved_matches(all->saved, copy_name(f, name), f->fd)) {
		ret_step->what = STEP_NONE;
		return 0;
	}
	ret_step->keeper = &all->foreign;
	if (f->hint & RESET_WITH_DIRECTORY ||
	    (history == HISTORY_UNKNOWN && !(f->hint & RESET_JOB_RESTED))) {
		ret_step->base = is.then;
		return 0;
	}
	ret_step->what = STEP_NONE;
	return judge_foreign(all, f, &is, f->hint & RESET_JOB_RESTED ? HISTORY_OTHERS : history,
			     ret_step);
}

/* The saved mtime tells the next restart that the file is as it was saved. */
int load_files_reset(const struct load_files *all, const struct load_file *f,
		     const struct load_step *step)
{
	_cleanup_close_ int spool = step->what == STEP_PUT_BACK ? extract(all, f) : -1;
	int r = step->what == STEP_PUT_BACK && spool < 0 ? spool : 0;

	if (r || step->what == STEP_NONE)
		return r;
	if (step->keeper)
		r = reset_keep(step->keeper, f->path, f->fd,
			       step->what == STEP_CUT ? step->base.size : 0);
	if (!r && spool >= 0)
		r = replace_contents(f->fd, spool);
	return r || !step->base.mtime ? r : reset_cut(f->fd, &step->base);
}
