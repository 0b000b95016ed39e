/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/dump/reset.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "cluster/local/authors.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/dump/replace.h"

/* ---- who has written ---- */

uint32_t reset_load_author(const char *dir)
{
	_cleanup_free_ char *bytes = NULL;
	size_t len;

	return file_load(dir, RESET_AUTHOR_IMAGE, 64, &bytes, &len) || len < sizeof(uint32_t) ?
		       AUTHOR_NONE :
		       get_le32(bytes);
}

uint64_t reset_load_date(const char *dir)
{
	_cleanup_free_ char *bytes = NULL;
	size_t len;

	return file_load(dir, RESET_AUTHOR_IMAGE, 64, &bytes, &len) || len < RESET_AUTHOR_LEN ?
		       UINT64_MAX :
		       get_le64(bytes + sizeof(uint32_t));
}

static bool load(int file, struct authorship *ret_a)
{
	uint8_t bytes[AUTHORSHIP_LEN] = { 0 };

	if (fgetxattr(file, AUTHORSHIP_XATTR, bytes, sizeof(bytes)) < 0 && errno != ENODATA)
		return false;
	*ret_a = authorship_decode(bytes);
	return true;
}

static enum reset_history judge(const struct authorship *a, const struct reset_point *then,
				const struct reset_point *now)
{
	const bool is_job_last = a->author == then->author && a->mtime == now->mtime;
	const bool may_be_job = a->author == then->author || a->author == AUTHOR_UNKNOWN;
	/* A restart can have put the file back into another inode. */
	const bool covers_all = now->ino == then->ino ? a->old_mtime <= then->mtime :
							a->old_mtime == then->mtime;

	if (is_job_last && covers_all)
		return a->rewritten <= then->mtime && now->size >= then->size ?
			       HISTORY_JOB_APPENDED :
			       HISTORY_JOB_REWROTE;
	/* The job has emptied the file, or made a new one. So all that it has now is the job's. */
	if (is_job_last && then->ino && !a->old_size &&
	    (a->rewritten || (now->ino != then->ino && !a->earlier_mtime)))
		return HISTORY_JOB_REWROTE;
	if (a->earlier_mtime > then->mtime)
		return HISTORY_MIXED;
	if (is_job_last && !a->rewritten && a->began > then->mtime)
		return HISTORY_OTHERS_THEN_JOB;
	return may_be_job && a->mtime > then->mtime ? HISTORY_MIXED : HISTORY_OTHERS;
}

enum reset_history reset_examine(int file, const struct reset_point *then,
				 struct reset_point *ret_base)
{
	enum reset_history history;
	struct reset_point now;
	struct authorship a;
	struct stat st;

	*ret_base = *then;
	if (fstat(file, &st))
		return HISTORY_MIXED;
	now = (struct reset_point){ 0, st.st_ino, (uint64_t)st.st_size, nsec_of(st.st_mtim) };
	if (now.size == then->size && now.mtime == then->mtime)
		return HISTORY_UNCHANGED;
	if (then->author == AUTHOR_NONE)
		return HISTORY_UNKNOWN;
	if (!load(file, &a))
		return HISTORY_MIXED;
	history = judge(&a, then, &now);
	if (history == HISTORY_OTHERS_THEN_JOB)
		*ret_base = (struct reset_point){ .size = a.old_size, .mtime = a.old_mtime };
	return history;
}

bool reset_job_has_written(int file, const struct reset_point *then)
{
	struct authorship a;

	return then->author != AUTHOR_NONE && load(file, &a) && a.author == then->author &&
	       a.mtime > then->mtime;
}

/* The record does not tell an append to an empty file from a rewrite. */
bool reset_job_has_appended(int file, uint32_t author, uint64_t since_ns)
{
	struct authorship a;

	return load(file, &a) && a.author == author && a.mtime > since_ns &&
	       a.rewritten <= since_ns && (a.old_size || a.began <= since_ns);
}

/* ---- who has renamed ---- */

bool reset_job_has_renamed(int file, uint32_t author, uint64_t ctime)
{
	struct authorship a;

	return load(file, &a) && a.renamer == author && a.renamed > ctime;
}

/* A new file can get the number of a removed one, but not its date of birth. */
bool reset_is_renamed(int dir, const struct wire_pfile *saved, uint64_t *ret_ctime)
{
	_cleanup_dir_ DIR *d = S_ISREG(saved->mode) && saved->nlink == 1 && saved->btime ?
				       file_open_dir(FD_PATH(dir)) :
				       NULL;

	DIR_FOREACH(d, e) {
		struct statx st = { 0 };
		const int r = e->d_ino == saved->ino ? statx(dir, e->d_name, AT_SYMLINK_NOFOLLOW,
							     STATX_BTIME | STATX_CTIME, &st) :
						       0;

		/* ENOENT: it is being renamed again. */
		*ret_ctime = r ? nsec_now() : nsec_of_stamp(st.stx_ctime);
		if (r ? errno == ENOENT : nsec_of_stamp(st.stx_btime) == saved->btime)
			return strcmp(e->d_name, basename(saved->path)) != 0;
	}
	return false;
}

/* ---- what to do ---- */

/*
 * Would a process that had not been interrupted have met these changes? Its locks would have kept
 * them out, and it would have kept its inode. One that cannot see them would write into the void.
 */
static bool could_meet(const struct reset_case *c)
{
	if (c->use & POINT_CLOSED)
		return true;
	if (!c->is_same_inode || c->is_locked)
		return false;
	if (!(c->use & POINT_READS) && (c->has_grown || !(c->use & POINT_SEEKS)))
		return true;
	return !c->has_locks &&
	       (c->has_grown || (c->use & POINT_READS && c->size >= c->saved_size));
}

enum reset_action reset_decide(const struct reset_case *c)
{
	const enum reset_history history = c->hint & RESET_JOB_RESTED ? HISTORY_OTHERS : c->history;
	/* as by a shell's > */
	const bool is_reset = !c->has_grown && !(c->use & POINT_CLOSED) &&
			      (c->hint & RESET_BY_SCRIPT || !c->size);

	if (c->history == HISTORY_JOB_APPENDED || c->history == HISTORY_JOB_REWROTE)
		return c->history == HISTORY_JOB_APPENDED ? RESET_CUT : RESET_UNDO;
	if (c->hint & RESET_WITH_DIRECTORY || history == HISTORY_UNKNOWN ||
	    (is_reset && (c->use & POINT_SEEKS || c->hint & RESET_BY_SCRIPT)))
		return RESET_REPLACE;
	if (history != HISTORY_MIXED && could_meet(c))
		return history == HISTORY_OTHERS_THEN_JOB ? RESET_CUT : RESET_NOTHING;
	if (!is_reset && c->hint & RESET_ACCEPTS_CHANGES)
		return RESET_NOTHING;
	return is_reset || c->is_forced ? RESET_REPLACE : RESET_STOP;
}

/* ---- keeping and resetting ---- */

struct keeping {
	struct reset_keeper *keeper;
	const char *path;
	char *kept_path;
};

static int make_way(void *ctx)
{
	const struct keeping *k = ctx;
	const size_t len = strlen(k->keeper->dir);

	if (!k->keeper->nr && !mkdtemp(k->keeper->dir))
		return -errno;
	if (!k->keeper->nr++)
		format_line(k->keeper->first, sizeof(k->keeper->first), "%s", k->path);
	if (len + strlen(k->path) >= PATH_MAX)
		return -ENAMETOOLONG;
	path_join_into(k->kept_path, k->keeper->dir, k->path + 1);
	file_make_parents(k->kept_path, 0700);
	return 0;
}

int reset_kept_path(struct reset_keeper *k, const char *path, char ret_path[PATH_MAX])
{
	struct keeping keeping = { k, path, ret_path };

	*ret_path = 0;
	return k->user ? rights_use(k->user, make_way, &keeping) : make_way(&keeping);
}

int reset_keep(struct reset_keeper *k, const char *path, int file, uint64_t offset)
{
	_cleanup_close_ int copy = -1;
	char kept[PATH_MAX];
	struct stat st;

	if (fstat(file, &st))
		return -errno;
	if ((uint64_t)st.st_size <= offset)
		return 0;
	return reset_kept_path(k, path, kept) ?:
						replace_keep(file, (off_t)offset,
							     (struct kept_copy){ AT_FDCWD, kept,
										 PATH_JOIN(k->dir, ".partial"), k->user },
							     &copy);
}

int reset_cut(int file, const struct reset_point *base)
{
	const struct timespec times[] = { { .tv_nsec = UTIME_OMIT },
					  nsec_to_timespec(base->mtime) };

	if (ftruncate(file, (off_t)base->size) || (futimens(file, times) && errno != EPERM))
		return -errno;
	return fsync(file) ? -errno : 0;
}
