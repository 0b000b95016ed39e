/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/file_restore.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/dump/reset.h"
#include "migrate/resume/later_undo.h"

/* Results that are no failure of a call. */
enum {
	CHANGED = -EILSEQ,
	TAKEN = -ETXTBSY,
	NO_COPY = -ENODATA,
	STOPPED = -ECANCELED,
	RENAMED = -ENOTUNIQ
};

struct restoring {
	struct file_watch *watch;
	const struct file_restore_conf *conf;
	const char *checkpoint;
	struct file_table saved, journal, later;
	struct wire_writer substitutes;
	bool is_trial; /* It only looks for a reason to stop. */
	const char *path; /* at hand */
	const char *first_outdated;
	struct reset_keeper keeper;
};

/* ---- comparing ---- */

enum difference { SAME, GROWN, OTHER };

static enum difference compare(const struct job_file *f, const struct wire_pfile *now)
{
	const struct wire_pfile *old = &f->saved;
	_cleanup_close_ int file = -1;
	uint64_t sum;

	if ((old->mode ^ now->mode) & S_IFMT)
		return OTHER;
	if (!S_ISREG(now->mode))
		return !S_ISLNK(now->mode) || !strcmp(old->link, now->link) ? SAME : OTHER;
	if (now->size == old->size && now->mtime == old->mtime &&
	    !(f->flags & REPORT_HELD_WRITABLE) &&
	    (!(f->flags & FILE_HAS_SUM) || (now->ino == old->ino && now->ctime == old->ctime)))
		return SAME;
	if (!(f->flags & FILE_HAS_SUM))
		return now->ino == old->ino && now->size > old->size ? GROWN : OTHER;
	file = now->size < old->size ?
		       -1 :
		       open(f->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (file < 0 || job_file_copy(file, old->size, -1, 0, &sum) || sum != old->sum)
		return OTHER;
	return now->size == old->size ? SAME : GROWN;
}

static bool is_same_inode(const struct wire_pfile *a, const struct wire_pfile *b)
{
	return a->ino == b->ino && a->btime == b->btime;
}

/* The journal's row for NOW, if an earlier run on this node has made that very file. */
static const struct job_file *made_earlier(const struct restoring *s, const struct wire_pfile *now)
{
	const struct job_file *f = file_table_find(&s->journal, now->path);

	return f && !(f->flags & REPORT_RENAMED) && is_same_inode(&f->saved, now) ? f : NULL;
}

/* ---- putting back ---- */

/* Copies a file that is about to be replaced or removed. */
static int keep(struct restoring *s, const struct wire_pfile *now)
{
	_cleanup_close_ int file = -1;

	if (!S_ISREG(now->mode) || !now->size)
		return 0;
	file = open(now->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	return file < 0 ? -errno : reset_keep(&s->keeper, now->path, file, 0);
}

/* Frees a name in the cluster, and keeps what it leads to. */
static int set_aside(struct restoring *s, const struct wire_pfile *now)
{
	char path[PATH_MAX];
	int r;

	if (!now->mode || (S_ISREG(now->mode) && !now->size && !unlink(now->path)) ||
	    (S_ISDIR(now->mode) && !rmdir(now->path)))
		return 0;
	r = reset_kept_path(&s->keeper, now->path, path);
	if (r || !rename(now->path, path))
		return r;
	if (S_ISDIR(now->mode))
		return CHANGED;
	r = S_ISLNK(now->mode) && symlink(now->link, path) ? -errno : keep(s, now);
	return !r && unlink(now->path) ? -errno : r;
}

static int set_attributes(const char *path, const struct wire_pfile *v)
{
	const struct timespec times[] = { { .tv_nsec = UTIME_OMIT }, nsec_to_timespec(v->mtime) };

	if (lchown(path, v->uid, v->gid) && errno != EPERM)
		return -errno;
	if (!S_ISLNK(v->mode) && chmod(path, v->mode & 07777) && errno != EPERM)
		return -errno;
	return utimensat(AT_FDCWD, path, times, AT_SYMLINK_NOFOLLOW) && errno != EPERM ? -errno : 0;
}

/* HOW is O_EXCL or O_TRUNC. */
static int write_file(const struct restoring *s, const struct job_file *f, const char *path,
		      int how)
{
	_cleanup_close_ int file = open(path, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC | how,
					0600);
	const int r = file < 0 ? -errno : job_file_extract(f, s->checkpoint, file, 0);

	if (r)
		return r;
	if (f->xattrs.len)
		private_set_xattrs(file, &f->xattrs);
	if (ftruncate(file, (off_t)f->saved.size) || (!job_file_is_local(path) && fsync(file)))
		return -errno;
	return set_attributes(path, &f->saved);
}

static int create(const struct restoring *s, const struct job_file *f)
{
	const struct wire_pfile *v = &f->saved;

	if (S_ISDIR(v->mode))
		return mkdir(f->path, 0700) ? -errno : 0;
	if (S_ISREG(v->mode) && *v->link)
		return link(v->link, f->path) ? -errno : 0;
	if (S_ISREG(v->mode))
		return write_file(s, f, f->path, O_EXCL);
	if (S_ISLNK(v->mode) ? symlink(v->link, f->path) : mkfifo(f->path, 0600))
		return -errno;
	return set_attributes(f->path, v);
}

static int add_substitute(struct restoring *s, const struct job_file *f, const char *path)
{
	file_report_put(&s->substitutes, (struct file_report){ .path = f->path });
	return file_report_put(&s->substitutes, (struct file_report){ .path = path });
}

/* The job goes on with its old version, as if it had kept that open. It lasts until the job ends.
 */
static int use_old_version(struct restoring *s, const struct job_file *f)
{
	const char *partial = PATH_JOIN(s->watch->dir->path, "cfs-old/partial");
	char path[2 * PATH_MAX];
	int r;

	if (!(f->flags & FILE_HAS_COPY))
		return NO_COPY;
	if (s->is_trial)
		return 0;
	snprintf(path, sizeof(path), "%s/cfs-old/%" PRIx64 "-%o/%s", s->watch->dir->path,
		 f->saved.sum, f->saved.mode, basename(f->path));
	file_make_parents(path, 0777);
	unlink(partial);
	r = write_file(s, f, partial, O_EXCL);
	if (!r && renameat2(AT_FDCWD, partial, AT_FDCWD, path, RENAME_NOREPLACE) && errno != EEXIST)
		r = -errno;
	return r ?: add_substitute(s, f, path);
}

/* The job may never need F again, so it is stopped only when one of REPORTS comes. */
static int forbid(struct restoring *s, const struct job_file *f, uint32_t reports)
{
	struct job_file *watched = s->is_trial ? NULL : file_table_add(&s->watch->used, f->path);

	if (!watched)
		return s->is_trial ? 0 : -ENOMEM;
	watched->forbidden = reports;
	if (reports & REPORT_WRITTEN)
		s->first_outdated = s->first_outdated ?: f->path;
	return 0;
}

/* ---- files that all nodes share ---- */

static int restore_held(struct restoring *s, const struct job_file *f, const struct wire_pfile *now,
			enum difference d)
{
	const bool fits = now->mode == f->saved.mode && d != OTHER;

	if (now->ino == f->saved.ino && (fits || !S_ISREG(f->saved.mode)))
		return 0;
	if (d == SAME && fits && (now->uid == geteuid() || !geteuid()))
		return s->is_trial ? 0 : add_substitute(s, f, f->path);
	return use_old_version(s, f);
}

static int restore_written(struct restoring *s, const struct job_file *f,
			   const struct wire_pfile *now)
{
	const bool is_by_others = now->mode &&
				  !job_file_is_from_script(now, s->conf->script_began_ns);
	int r;

	if (is_by_others || (S_ISREG(f->saved.mode) && !(f->flags & FILE_HAS_COPY)))
		return CHANGED;
	if (s->is_trial)
		return 0;
	file_make_parents(f->path, 0777);
	/* The script may have the file open. But its other names must keep their contents. */
	if (S_ISREG(f->saved.mode) && S_ISREG(now->mode) &&
	    (now->nlink == 1 || now->ino == f->saved.ino))
		return keep(s, now) ?: write_file(s, f, f->path, O_TRUNC);
	r = set_aside(s, now) ?: create(s, f);
	if (!r && S_ISDIR(f->saved.mode) && chmod(f->path, (f->saved.mode & 07777) | S_IRWXU))
		return -errno;
	return r;
}

static int check_closed(struct restoring *s, const struct job_file *f, const struct wire_pfile *now,
			enum difference d)
{
	const bool by_script = job_file_is_from_script(now, s->conf->script_began_ns);

	if (d == SAME || !s->conf->checks_closed ||
	    (S_ISDIR(f->saved.mode) && !(f->flags & FILE_OWN)) || (!f->saved.mode && !by_script))
		return 0;
	/* A change inside an older directory gives it a new date too. */
	if (!f->saved.mode && S_ISDIR(now->mode) && now->btime < s->conf->script_began_ns)
		return 0;
	if (!f->saved.mode && f->flags & REPORT_REMOVED && !job_file_is_local(f->path))
		return s->is_trial ? 0 : set_aside(s, now);
	if (!f->saved.mode)
		return forbid(s, f, REPORT_READ | REPORT_HELD);
	/* The job may have done that itself, after its checkpoint (later_undo.h). */
	if (!s->conf->ended_cleanly && !by_script && f->flags & FILE_OWN && now->mode &&
	    nsec_to_timespec(now->ctime).tv_sec <= s->watch->dir->last_write)
		return 0;
	if (!s->conf->ended_cleanly && f->flags & FILE_OWN && !now->mode &&
	    S_ISREG(f->saved.mode) && !(f->flags & FILE_HAS_COPY) &&
	    !job_file_may_be_removed_by_script(f->path, s->conf->script_began_ns))
		return forbid(s, f, REPORT_READ | REPORT_HELD);
	if (f->flags & FILE_OWN && d == GROWN)
		return f->flags & REPORT_READ ? forbid(s, f, REPORT_READ | REPORT_HELD) : 0;
	if (f->flags & FILE_OWN)
		return restore_written(s, f, now);
	if (s->conf->is_other_job)
		return CHANGED;
	/* A reader that has it open follows it, as tail -f does. */
	if (d == GROWN && f->flags & REPORT_HELD && now->ino == f->saved.ino && !by_script)
		return 0;
	return forbid(s, f, REPORT_READ | REPORT_WRITTEN | REPORT_HELD);
}

static int restore_shared(struct restoring *s, const struct job_file *f,
			  const struct wire_pfile *now)
{
	enum difference d;
	int r;

	if (f->flags & REPORT_HELD_WRITABLE)
		return 0;
	d = compare(f, now);
	r = check_closed(s, f, now, d);
	if (r || !(f->flags & REPORT_HELD))
		return r;
	/* The job's working directory is back, but with another inode number. */
	if (d != SAME && S_ISDIR(f->saved.mode) && f->flags & FILE_OWN && s->conf->checks_closed)
		return s->is_trial ? 0 : add_substitute(s, f, f->path);
	return restore_held(s, f, now, d);
}

/* ---- local files ---- */

static bool is_open_elsewhere(const struct wire_pfile *now)
{
	_cleanup_close_ int file = S_ISREG(now->mode) ?
					   open(now->path,
						O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) :
					   -1;

	/* The default signal for a broken lease would end us. */
	return !fcntl(file, F_SETSIG, SIGWINCH) && fcntl(file, F_SETLEASE, F_WRLCK) &&
	       errno == EAGAIN;
}

/*
 * Only what the job has made and saved goes without a copy. After a crash, a local disk does not
 * tell who has changed that since.
 */
static int clear_away(struct restoring *s, const struct wire_pfile *now)
{
	const struct job_file *made = made_earlier(s, now);
	int r = 0;

	if ((geteuid() && now->uid != geteuid()) || is_open_elsewhere(now))
		return TAKEN;
	if (!made || !(made->flags & FILE_HAS_COPY) || !s->conf->ended_cleanly ||
	    nsec_to_timespec(now->ctime).tv_sec > s->watch->dir->last_write)
		r = keep(s, now);
	return !r && remove(now->path) ? -errno : r;
}

/* An earlier run here has left files that the job has removed since, or has yet to make. */
static int remove_outdated(struct restoring *s, const struct job_file *f,
			   const struct wire_pfile *now)
{
	const struct job_file *wanted = file_table_find(&s->saved, f->path);
	int r;

	if (!now->mode || (wanted && wanted->saved.mode) ||
	    (!made_earlier(s, now) &&
	     !(wanted && job_file_is_from_script(now, s->conf->script_began_ns))) ||
	    !job_file_is_local(f->path))
		return 0;
	r = clear_away(s, now);
	return r == TAKEN || r == -ENOTEMPTY ? 0 : r;
}

static bool is_in_place(const struct job_file *f, const struct wire_pfile *now)
{
	struct stat first;

	if (S_ISREG(f->saved.mode) && *f->saved.link)
		return !lstat(f->saved.link, &first) && first.st_ino == now->ino;
	return compare(f, now) == SAME;
}

/* Notes a local file that the job or this restart has made. */
static int claim(struct restoring *s, const struct job_file *f)
{
	struct job_file *watched = file_table_add(&s->watch->used, f->path);
	struct private_version v;
	const int r = watched ? job_file_stat(f->path, &v) : -ENOMEM;

	if (r)
		return r;
	watched->is_restored = true;
	watched->news |= f->flags & REPORT_CREATED;
	file_watch_journal(s->watch, &v.f, true);
	return 0;
}

/* Was the job at rest when NOW changed, or was another writer seen? The batch script is none. */
static bool is_changed_by_others(const struct restoring *s, const struct job_file *f,
				 const struct wire_pfile *now)
{
	return now->mode && !job_file_is_from_script(now, s->conf->script_began_ns) &&
	       ((s->conf->ended_cleanly && is_same_inode(&f->saved, now)) ||
		file_table_find(&s->later, f->path) ||
		nsec_to_timespec(now->ctime).tv_sec > s->watch->dir->last_write);
}

/* The job has written F, and then another program has. */
static enum reset_action judge_local(const struct restoring *s, const struct job_file *f,
				     const struct wire_pfile *now)
{
	const bool is_same = is_same_inode(&f->saved, now);

	return reset_decide(&(struct reset_case){
		.history = s->conf->ended_cleanly && is_same ? HISTORY_OTHERS : HISTORY_MIXED,
		.use = f->flags & REPORT_HELD ? POINT_READS | POINT_SEEKS : POINT_CLOSED,
		.hint = s->conf->accepts_changes ? RESET_ACCEPTS_CHANGES : 0,
		.is_same_inode = is_same,
		.has_grown = compare(f, now) == GROWN,
		.size = now->size,
		.saved_size = f->saved.size });
}

static bool is_renamed_by_others(const struct restoring *s, const struct job_file *f)
{
	struct wire_pfile found = { 0 };
	_cleanup_close_ int dir = -1;
	char above[PATH_MAX];

	FILE_TABLE_FOREACH(&s->journal, row)
		if (row->flags & REPORT_RENAMED && is_same_inode(&row->saved, &f->saved))
			return false;
	snprintf(above, sizeof(above), "%s", f->path);
	if (job_file_go_up(above))
		dir = open(above, O_PATH | O_DIRECTORY | O_CLOEXEC);
	return reset_is_renamed(dir, &f->saved, &found.ctime) &&
	       !job_file_is_from_script(&found, s->conf->script_began_ns);
}

static int restore_local(struct restoring *s, const struct job_file *f,
			 const struct wire_pfile *now)
{
	const bool is_ours = f->flags & FILE_OWN || made_earlier(s, now) ||
			     job_file_is_from_script(now, s->conf->script_began_ns);
	int r;

	/* Another user can take any name in /tmp. */
	if (now->mode && now->uid && now->uid != f->saved.uid && now->uid != geteuid())
		return TAKEN;
	if (f->flags & REPORT_HELD_WRITABLE && !s->conf->accepts_changes && !made_earlier(s, now) &&
	    !is_same_inode(&f->saved, now) && is_renamed_by_others(s, f))
		return RENAMED;
	if (is_in_place(f, now)) {
		if (S_ISDIR(now->mode))
			r = made_earlier(s, now) && chmod(f->path, (now->mode & 07777) | S_IRWXU) ?
				    -errno :
				    0;
		else
			r = is_ours ? set_attributes(f->path, &f->saved) : 0;
		return !r && made_earlier(s, now) ? claim(s, f) : r;
	}
	/* Then it is the file of another job in the same directory. */
	if (f->flags & FILE_BY_DATE && is_changed_by_others(s, f, now))
		return is_same_inode(&f->saved, now) ? 0 : TAKEN;
	if (f->flags & FILE_OWN && S_ISREG(now->mode) && is_changed_by_others(s, f, now) &&
	    (is_same_inode(&f->saved, now) || made_earlier(s, now))) {
		const enum reset_action action = judge_local(s, f, now);

		if (action != RESET_REPLACE)
			return action == RESET_STOP ? CHANGED : 0;
	}
	if (S_ISREG(f->saved.mode) && !*f->saved.link && !(f->flags & FILE_HAS_COPY))
		return NO_COPY;
	if (now->mode && !(f->flags & FILE_OWN) && s->conf->is_other_job && s->conf->checks_closed)
		return CHANGED;
	if (now->mode && !is_ours)
		return check_closed(s, f, now, OTHER) ?:
			       f->flags & REPORT_HELD ? use_old_version(s, f) :
							0;
	r = now->mode ? clear_away(s, now) : 0;
	r = r ?: create(s, f);
	return r == -EEXIST && S_ISDIR(f->saved.mode) ? TAKEN : r ?: claim(s, f);
}

/* The tasks of an array put a directory back at the same time, and only one of them creates it. */
static int restore_local_or_join(struct restoring *s, const struct job_file *f,
				 const struct wire_pfile *now)
{
	const int r = restore_local(s, f, now);
	struct private_version v;

	if (r != TAKEN || now->mode || job_file_stat(f->path, &v))
		return r;
	return restore_local(s, f, &v.f);
}

static int close_directory(struct restoring *s, const struct job_file *f,
			   const struct wire_pfile *now)
{
	const struct job_file *watched = file_table_find(&s->watch->used, f->path);

	return S_ISDIR(now->mode) && watched && watched->is_restored ?
		       set_attributes(f->path, &f->saved) :
		       0;
}

/* ---- all files ---- */

typedef int (*file_step)(struct restoring *s, const struct job_file *f,
			 const struct wire_pfile *now);

/* Calls STEP for the files of T that have, or lack, FILE_LOCAL. A missing file has mode 0. */
static int for_each(struct restoring *s, const struct file_table *t, uint32_t local, file_step step)
{
	FILE_TABLE_FOREACH(t, f) {
		struct private_version v;
		int r;

		if ((f->flags & FILE_LOCAL) != local)
			continue;
		if (job_file_stat(f->path, &v))
			v.f = (struct wire_pfile){ .path = f->path, .link = "" };
		r = step(s, f, &v.f);
		if (r) {
			s->path = f->path;
			return r;
		}
	}
	return 0;
}

/* The directory keeps the date of the checkpoint, which ST has. */
static int store_lists(const struct restoring *s, const struct stat *st)
{
	const int r = later_log_open(&s->watch->later, s->checkpoint) ?:
			      file_replace(s->checkpoint, FILE_REPORT_SUBSTITUTES,
					   s->substitutes.buf, s->substitutes.len, 0600);

	utimensat(AT_FDCWD, s->checkpoint, (struct timespec[]){ st->st_atim, st->st_mtim }, 0);
	return r;
}

static int restore_all(struct restoring *s)
{
	struct stat st;
	int r = stat(s->checkpoint, &st) ? -errno : 0;

	if (r)
		return r;
	if (!s->conf->ended_cleanly && !later_undo(s->checkpoint, &s->saved, s->conf))
		return STOPPED;
	if (!access(PATH_JOIN(s->checkpoint, FILE_REPORT_LOCAL), F_OK)) {
		/* A crash can cut off its last row. */
		file_table_load(&s->journal, s->watch->dir->path, s->watch->journal);
		file_table_load(&s->later, s->checkpoint, LATER_LIST);
		file_table_sort(&s->journal, true);
		file_table_sort(&s->saved, true);
		r = for_each(s, &s->journal, 0, remove_outdated) ?:
			    for_each(s, &s->saved, 0, remove_outdated);
	}
	file_table_sort(&s->saved, false);
	s->is_trial = true;
	r = r ?: for_each(s, &s->saved, 0, restore_shared);
	s->is_trial = false;
	r = r ?: for_each(s, &s->saved, FILE_LOCAL, restore_local_or_join);
	r = r ?: for_each(s, &s->saved, 0, restore_shared);
	file_table_sort(&s->saved, true);
	r = r ?: for_each(s, &s->saved, FILE_LOCAL, close_directory);
	file_watch_flush(s->watch, !r);
	return r ?: store_lists(s, &st);
}

void file_restore_explain_change(const char *path)
{
	print_error("cfs run: the job is stopped, because %s has changed since its checkpoint: "
		    "put the old contents back, or add --with-changes\n",
		    path);
}

static void explain(const struct restoring *s, int result)
{
	if (s->keeper.nr)
		print_error("cfs run: warning: the restart has undone later changes to %s%s: if "
			    "you need them, take them from %s\n",
			    s->keeper.first, s->keeper.nr > 1 ? " and other files" : "",
			    s->keeper.dir);
	if (!result && s->first_outdated)
		print_error("cfs run: warning: %s has changed since the job read it, so the job "
			    "stops if it uses that file again: to start over, remove %s\n",
			    s->first_outdated, s->watch->dir->path);
	if (result == CHANGED)
		file_restore_explain_change(s->path);
	else if (result)
		print_error("cfs run: cannot put back %s: %s\n", s->path,
			    result == TAKEN ? "another program or user has that name on this node: "
					      "continue on another node" :
			    result == NO_COPY ?
					      "it has changed or is missing, and the checkpoint "
					      "has no copy: restore it yourself" :
			    result == RENAMED ?
					      "it was renamed after the checkpoint: rename it "
					      "back, or add --with-changes to go on in a new file" :
			    result == -EBADMSG ? "the checkpoint is damaged" :
						 strerror(-result));
}

bool file_restore(struct file_watch *w, const char *checkpoint,
		  const struct file_restore_conf *conf)
{
	struct restoring s = { w, conf, PATH_JOIN(w->dir->path, checkpoint),
			       .path = "the job's files" };
	int r;

	/* An older version has made this checkpoint. */
	if (access(PATH_JOIN(s.checkpoint, FILE_REPORT_HELD), F_OK) && errno == ENOENT)
		return true;
	snprintf(s.keeper.dir, sizeof(s.keeper.dir), "%s.newer-XXXXXX", w->dir->path);
	r = file_table_load(&s.saved, s.checkpoint, FILE_LIST) ?: restore_all(&s);
	explain(&s, r == STOPPED ? 0 : r);
	wire_writer_release(&s.substitutes);
	file_table_release(&s.journal);
	file_table_release(&s.later);
	file_table_release(&s.saved);
	return !r;
}
