/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/later_undo.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/dump/reset.h"
#include "migrate/files/cache_paths.h"
#include "migrate/resume/later_log.h"

struct undoing {
	const char *dir;
	const struct file_table *saved;
	const struct file_restore_conf *conf;
	uint32_t author;
	uint64_t saved_ns; /* the checkpoint's time, as files are dated */
	struct reset_keeper keeper;
	struct wire_writer bases; /* the next list: where files were cut */
};

/* What has become of one name. */
struct change {
	enum { UNDO_NOTHING, UNDO_REMOVE, UNDO_CUT, UNDO_PUT_BACK, UNDO_IMPOSSIBLE } undo;
	bool is_append; /* The job would do it twice. */
	struct reset_point base;
};

/* ---- judging ---- */

static enum reset_history examine(const char *path, const struct reset_point *then,
				  struct reset_point *ret_base)
{
	_cleanup_close_ int file = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	return reset_examine(file, then, ret_base);
}

static bool job_has_written(const char *path, const struct reset_point *then)
{
	_cleanup_close_ int file = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

	return reset_job_has_written(file, then);
}

static bool is_new(const struct job_file *row)
{
	return row->flags & (REPORT_CREATED | REPORT_RENAMED) && !(row->flags & REPORT_OPENED);
}

/* The job has made the name. The rows do not name what a renamed directory has brought along. */
static struct change judge_new(const struct undoing *u, const struct job_file *row,
			       const struct wire_pfile *now)
{
	const struct reset_point birth = { u->author, now->ino, 0, now->btime };
	struct change c = { UNDO_REMOVE, row->flags & REPORT_APPENDS };

	if (!now->mode)
		return (struct change){ UNDO_NOTHING };
	if (S_ISDIR(now->mode) && row->flags & REPORT_RENAMED)
		c.undo = UNDO_IMPOSSIBLE;
	if (!S_ISREG(now->mode) || now->btime < u->saved_ns)
		return c;
	switch (examine(row->path, &birth, &c.base)) {
	case HISTORY_OTHERS:
		return (struct change){ UNDO_NOTHING };
	case HISTORY_OTHERS_THEN_JOB:
		return (struct change){ UNDO_CUT, true, c.base };
	case HISTORY_UNKNOWN:
	case HISTORY_MIXED:
		c.undo = UNDO_IMPOSSIBLE;
		return c;
	default:
		return c;
	}
}

/* The name is older than the checkpoint. THEN is its file at that time, or NULL. */
static struct change judge_old(const struct undoing *u, const struct job_file *row,
			       const struct job_file *then, const struct wire_pfile *now)
{
	const struct reset_point point =
		then ? (struct reset_point){ u->author, then->saved.ino, then->saved.size,
					     then->saved.mtime } :
		       (struct reset_point){ u->author, .mtime = u->saved_ns };
	const bool has_copy = then && then->flags & FILE_HAS_COPY;
	struct change c = { has_copy ? UNDO_PUT_BACK : UNDO_IMPOSSIBLE, .base = point };

	if (!now->mode)
		return row->flags ? c : (struct change){ UNDO_NOTHING };
	if (!S_ISREG(now->mode) || (!then && now->btime > u->saved_ns))
		return (struct change){ row->flags ? UNDO_IMPOSSIBLE : UNDO_NOTHING };
	if ((then ? now->mtime == point.mtime : now->mtime <= point.mtime) ||
	    (job_file_is_from_script(now, u->conf->script_began_ns) && now->size <= point.size))
		return (struct change){ UNDO_NOTHING };
	switch (examine(row->path, &point, &c.base)) {
	case HISTORY_JOB_APPENDED:
	case HISTORY_OTHERS_THEN_JOB:
		return (struct change){ UNDO_CUT, true, c.base };
	case HISTORY_JOB_REWROTE:
		return c;
	case HISTORY_UNKNOWN:
	case HISTORY_MIXED:
		/* The crash has come before the file's row. */
		if (!row->flags && job_has_written(row->path, &point))
			return (struct change){ UNDO_IMPOSSIBLE, now->size > point.size };
		return (struct change){ row->flags ? UNDO_IMPOSSIBLE : UNDO_NOTHING,
					row->flags & REPORT_APPENDS };
	default:
		return (struct change){ UNDO_NOTHING };
	}
}

static struct change judge(const struct undoing *u, const struct job_file *row)
{
	const struct job_file *then = file_table_find(u->saved, row->path);
	struct private_version v;

	if (row->flags & REPORT_FOREIGN || path_is_cache(row->path) ||
	    (then && then->flags & REPORT_HELD_WRITABLE) ||
	    (u->conf->excluded && path_is_within(row->path, u->conf->excluded)))
		return (struct change){ UNDO_NOTHING };
	if (job_file_stat(row->path, &v))
		v.f = (struct wire_pfile){ 0 };
	if (row->saved.mode)
		return judge_old(u, row, row, &v.f);
	return is_new(row) ? judge_new(u, row, &v.f) :
			     judge_old(u, row, then && then->saved.mode ? then : NULL, &v.f);
}

/* ---- undoing ---- */

/* Other programs may have put files into a new directory. */
static int remove_name(struct undoing *u, const char *path)
{
	char kept[PATH_MAX];
	int r;

	if (!rmdir(path) || errno != ENOTDIR)
		return 0;
	r = reset_kept_path(&u->keeper, path, kept);
	if (!r && rename(path, kept)) {
		_cleanup_close_ int file = open(path,
						O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);

		r = file < 0 ? 0 : reset_keep(&u->keeper, path, file, 0);
		r = !r && unlink(path) ? -errno : r;
	}
	return r;
}

static int undo(struct undoing *u, const struct job_file *row, const struct change *c)
{
	const struct job_file *then = file_table_find(u->saved, row->path);
	const bool cuts = c->undo == UNDO_CUT;
	_cleanup_close_ int file = -1;
	struct private_version v;
	int r;

	if (c->undo == UNDO_REMOVE)
		return remove_name(u, row->path);
	if (c->undo == UNDO_NOTHING)
		return row->saved.mode || row->flags & REPORT_FOREIGN ?
			       job_file_put(&u->bases, row) :
			       0;
	file = open(row->path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC,
		    cuts ? 0600 : then->saved.mode & 0777);
	r = file < 0 ? -errno : reset_keep(&u->keeper, row->path, file, cuts ? c->base.size : 0);
	if (!r && !cuts)
		r = ftruncate(file, 0) ? -errno : job_file_extract(then, u->dir, file, 0);
	r = r ?: reset_cut(file, &c->base) ?: job_file_stat(row->path, &v);
	if (r || !cuts || (then && then->saved.mtime == v.f.mtime))
		return r;
	return job_file_put(&u->bases, &(struct job_file){ v.f, .flags = REPORT_APPENDS });
}

/* Each directory comes after its contents. */
static bool undo_all(struct undoing *u, const struct file_table *rows, const struct change *changes)
{
	FILE_TABLE_FOREACH(rows, row) {
		const int r = undo(u, row, changes++);

		if (r) {
			print_error("cfs run: cannot put back %s: %s\n", row->path, strerror(-r));
			return false;
		}
	}
	return !file_replace(u->dir, LATER_LIST, u->bases.buf, u->bases.len, 0600);
}

/* ---- all files ---- */

/* A crash can come before a file's row, or cut the last row off. */
static void load_rows(const struct undoing *u, struct file_table *rows)
{
	struct wire_writer whole = { 0 };

	if (file_table_load(rows, u->dir, LATER_LIST) == -EBADMSG) {
		FILE_TABLE_FOREACH(rows, row)
			job_file_put(&whole, row);
		file_replace(u->dir, LATER_LIST, whole.buf, whole.len, 0600);
	}
	wire_writer_release(&whole);
	FILE_TABLE_FOREACH(u->saved, f)
		if (f->flags & FILE_OWN && !(f->flags & FILE_LOCAL) && S_ISREG(f->saved.mode))
			file_table_add(rows, f->path);
	file_table_sort(rows, true);
}

static bool explain(const struct undoing *u, const char *appended, const char *obstacle)
{
	if (appended && !u->conf->accepts_changes) {
		print_error("cfs run: the job is stopped, because it would repeat what it has "
			    "appended to %s since its checkpoint, and CFS cannot undo the later "
			    "changes of %s: remove those lines, and add --with-changes\n",
			    appended, obstacle);
		return false;
	}
	print_error("cfs run: warning: the job has changed %s since the checkpoint, and does so "
		    "again now: check the result, and use --files for such jobs\n",
		    appended ?: obstacle);
	return true;
}

bool later_undo(const char *dir, const struct file_table *saved,
		const struct file_restore_conf *conf)
{
	struct undoing u = { dir, saved, conf, reset_load_author(dir) };
	_cleanup_file_table_ struct file_table rows = { 0 };
	_cleanup_free_ struct change *changes = NULL;
	const char *appended = NULL, *obstacle = NULL;
	bool has_old = false, goes_on;
	struct private_version list;
	size_t nr = 0;

	u.saved_ns = job_file_stat(PATH_JOIN(dir, FILE_LIST), &list) ? 0 : list.f.btime;
	snprintf(u.keeper.dir, sizeof(u.keeper.dir), "%s/newer-XXXXXX", dir);
	load_rows(&u, &rows);
	changes = calloc(HASH_COUNT(rows.files) + 1, sizeof(*changes));
	if (!changes) {
		print_error("cfs run: out of memory\n");
		return false;
	}
	FILE_TABLE_FOREACH(&rows, row) {
		const struct change c = changes[nr++] = judge(&u, row);

		appended = c.is_append ? row->path : appended;
		obstacle = c.undo == UNDO_IMPOSSIBLE ? row->path : obstacle;
		has_old |= c.undo != UNDO_NOTHING && !is_new(row);
	}
	/* A job that has only made new files makes them again, or finds them done. */
	if (!appended && !has_old)
		return true;
	goes_on = obstacle ? explain(&u, appended, obstacle) : undo_all(&u, &rows, changes);
	wire_writer_release(&u.bases);
	return goes_on;
}
