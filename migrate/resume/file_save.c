/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/file_save.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/files/cache_paths.h"

#define MIB (UINT64_C(1) << 20)
/* A file server dates its files by its own clock. */
#define CLOCK_SLACK_NS (60 * NSEC_PER_SEC)

struct budget {
	uint64_t each, left;
};

struct saving {
	struct file_watch *watch;
	const struct file_save_conf *conf;
	struct file_table all; /* `saved` and `flags` are those of the checkpoint before */
	struct file_table inodes; /* of files with several names; `saved.link` is the first */
	const char *old, *new; /* the two checkpoints */
	struct wire_writer list;
	int pack;
	uint64_t pack_len, nr_copies;
	struct budget local, held, written, summed;
	bool has_local;
};

static uint64_t space_of(const struct wire_pfile *v)
{
	return S_ISREG(v->mode) ? MIN(v->size, 512 * v->blocks) : 0;
}

static bool spend(struct budget *b, uint64_t bytes)
{
	if (bytes > b->each || bytes > b->left)
		return false;
	b->left -= bytes;
	return true;
}

/* ---- which files ---- */

/* The watch forgets what holds only for this moment, and temporary files. */
static int merge_news(struct saving *s)
{
	struct job_file *f, *next;
	struct stat st;
	int r = 0;

	HASH_ITER(hh, s->watch->used.files, f, next) {
		struct job_file *known = file_table_add(&s->all, f->path);

		if (known) {
			known->news = f->news;
			known->forbidden = f->forbidden;
			known->is_restored = f->is_restored;
		} else {
			r = -ENOMEM;
		}
		f->news &= ~(uint32_t)(REPORT_HELD | REPORT_HELD_WRITABLE);
		if (f->news & FILE_OWN && !(f->news & REPORT_REMOVED) && !f->forbidden &&
		    lstat(f->path, &st) && errno == ENOENT)
			file_table_remove(&s->watch->used, f);
	}
	return r;
}

/* Is PATH below a directory that all users share, such as /tmp? */
static bool is_scratch(const char *path)
{
	char dir[PATH_MAX];
	struct stat st;

	for (snprintf(dir, sizeof(dir), "%s", path); job_file_go_up(dir);)
		if (!stat(dir, &st) && st.st_mode & S_ISVTX)
			return true;
	return false;
}

/* A job of root's must not replace the next node's settings and logs. */
static bool belongs_to_node(const char *path)
{
	return path_is_within(path, "/etc") || path_is_within(path, "/run") ||
	       (path_is_within(path, "/var") && !is_scratch(path));
}

/* REPORT_REMOVED if the job has removed a file of that name which it had not made. */
static uint32_t removal_of(const struct job_file *f)
{
	return (f->flags | (f->flags & (REPORT_CREATED | REPORT_RENAMED) ? 0 : f->news)) &
	       REPORT_REMOVED;
}

/* Of the cluster's closed files, these are compared at a restart. */
static bool is_compared(const struct job_file *f, uint32_t flags, const struct wire_pfile *now)
{
	return flags && !path_is_cache(f->path) &&
	       (S_ISREG(now->mode) || S_ISLNK(now->mode) ||
		(S_ISDIR(now->mode) && flags & FILE_OWN));
}

/* The flags of F, which is NOW, for the new list. 0: it is left out. */
static uint32_t classify(const struct saving *s, const struct job_file *f,
			 const struct wire_pfile *now)
{
	const bool is_local = job_file_is_local(f->path);
	uint32_t flags = f->news & ~(uint32_t)REPORT_REMOVED;

	/* Fortran and SQLite open even their input for writing. */
	if (flags & REPORT_WRITTEN &&
	    now->ctime + (is_local ? 0 : CLOCK_SLACK_NS) < s->watch->began_ns)
		flags = (flags ^ REPORT_WRITTEN) | REPORT_READ;
	flags |= f->flags &
		 (REPORT_READ | REPORT_WRITTEN | REPORT_CREATED | REPORT_RENAMED | FILE_BY_DATE);
	if (flags & REPORT_HELD)
		flags |= flags & REPORT_HELD_WRITABLE ? REPORT_WRITTEN : REPORT_READ;
	if (flags & REPORT_WRITTEN)
		flags &= ~(uint32_t)FILE_BY_DATE;
	if (!is_local && s->conf->excluded && path_is_within(f->path, s->conf->excluded))
		return 0;
	if (!is_local)
		return flags & REPORT_HELD || is_compared(f, flags, now) ? flags | removal_of(f) :
									   0;
	if (S_ISSOCK(now->mode) || S_ISCHR(now->mode) || S_ISBLK(now->mode))
		return 0;
	if (flags & REPORT_HELD || (flags && S_ISDIR(now->mode)))
		return flags | FILE_LOCAL;
	if (geteuid() ? now->uid != geteuid() : belongs_to_node(f->path))
		return 0;
	if (flags & FILE_OWN || (flags && (f->flags & FILE_LOCAL ||
					   job_file_is_from_script(now, s->conf->script_began_ns))))
		return flags | FILE_LOCAL;
	/* An earlier job may have staged this input. One that does not fit must be on every node.
	 */
	return flags && space_of(now) <= s->local.left && is_scratch(f->path) ? flags | FILE_LOCAL :
										0;
}

/* Adds the directories above the local files, and checks their size before anything is copied. */
static int measure_local(struct saving *s, char ret_problem[FILE_PROBLEM_MAX])
{
	uint64_t total = 0, most = 0;
	const char *largest = "";

	FILE_TABLE_FOREACH(&s->all, f) {
		struct private_version v;
		const uint32_t flags = job_file_stat(f->path, &v) ? 0 : classify(s, f, &v.f);
		const uint64_t space = flags & FILE_OWN ? space_of(&v.f) / MAX(v.f.nlink, 1) : 0;
		char path[PATH_MAX];

		if (!(flags & FILE_LOCAL))
			continue;
		total += space;
		largest = space > most ? f->path : largest;
		most = MAX(most, space);
		for (snprintf(path, sizeof(path), "%s", f->path); job_file_go_up(path);) {
			struct job_file *dir = file_table_add(&s->all, path);

			if (!dir)
				return -ENOMEM;
			dir->news |= REPORT_READ;
		}
	}
	if (spend(&s->local, total))
		return 0;
	format_line(ret_problem, FILE_PROBLEM_MAX,
		    "its local files have %" PRIu64 " MiB, and the limit is %" PRIu64
		    " MiB (the largest is %.600s): "
		    "raise the limit with --scratch SIZE, or keep large files in /cluster",
		    (total + MIB - 1) / MIB, s->conf->local_max / MIB, largest);
	return -EFBIG;
}

/* ---- contents ---- */

/* A whole script needs only copies for later_undo(), so of files that it still works on. */
static bool wants_copy(struct saving *s, const struct job_file *old, const struct job_file *row)
{
	if (row->flags & FILE_LOCAL)
		return row->flags & FILE_OWN || spend(&s->local, space_of(&row->saved));
	if (row->flags & REPORT_HELD)
		return spend(&s->held, row->saved.size);
	if (s->conf->is_whole_script &&
	    (row->saved.size > FILE_SMALL_MAX || row->saved.ctime == old->saved.ctime))
		return false;
	return row->flags & FILE_OWN && spend(&s->written, row->saved.size);
}

/* Dates say nothing about another node's file, or about one that the script makes in each run. */
static bool wants_sum(struct saving *s, const struct job_file *row)
{
	if (row->flags & FILE_LOCAL)
		return true;
	if (s->conf->is_whole_script)
		return false;
	return (!(row->flags & FILE_OWN) &&
		job_file_is_from_script(&row->saved, s->conf->script_began_ns)) ||
	       spend(&s->summed, row->saved.size);
}

/* A store through a mapping leaves no date. */
static bool is_unchanged(const struct job_file *old, const struct job_file *row)
{
	return !((old->flags | row->flags) & REPORT_HELD_WRITABLE) &&
	       old->saved.ino == row->saved.ino && old->saved.size == row->saved.size &&
	       old->saved.ctime == row->saved.ctime && old->flags & FILE_HAS_SUM;
}

/* An unchanged large file shares its copy with the checkpoint before. */
static int copy(struct saving *s, const struct job_file *old, struct job_file *row, int file)
{
	_cleanup_close_ int to = -1;
	char name[32], old_name[32];
	const char *path;
	int r;

	if (row->saved.size <= FILE_SMALL_MAX) {
		row->flags |= FILE_IN_PACK;
		row->copy = s->pack_len;
		s->pack_len += row->saved.size;
		return job_file_copy(file, row->saved.size, s->pack, row->copy, &row->saved.sum);
	}
	row->flags |= FILE_HAS_OWN_COPY;
	row->copy = s->nr_copies++;
	path = PATH_JOIN(s->new, job_file_copy_name(row, name));
	if (is_unchanged(old, row) && old->flags & FILE_HAS_OWN_COPY &&
	    !link(PATH_JOIN(s->old, job_file_copy_name(old, old_name)), path))
		return 0;
	to = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	r = to < 0 ? -errno : job_file_copy(file, row->saved.size, to, 0, &row->saved.sum);
	return !r && fsync(to) ? -errno : r;
}

/* Sets `link` if an earlier row has the same inode. */
static int find_first_name(struct saving *s, struct wire_pfile *v)
{
	struct job_file *inode;
	char key[48];

	snprintf(key, sizeof(key), "%" PRIu64 " %" PRIu64, v->ino, v->ctime);
	inode = file_table_add(&s->inodes, key);
	if (!inode)
		return -ENOMEM;
	v->link = inode->saved.link;
	if (!*v->link)
		inode->saved.link = v->path;
	return 0;
}

static int save_contents(struct saving *s, const struct job_file *old, struct job_file *row,
			 struct wire_writer *xattrs)
{
	const bool has_copy = wants_copy(s, old, row);
	_cleanup_close_ int file = -1;

	row->saved.sum = old->saved.sum;
	if (is_unchanged(old, row))
		row->flags |= FILE_HAS_SUM;
	if (!has_copy && (row->flags & FILE_HAS_SUM || !wants_sum(s, row)))
		return 0;
	file = open(old->path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	if (file < 0)
		return row->flags & FILE_LOCAL ? -errno : 0;
	row->flags |= FILE_HAS_SUM;
	if (row->flags & FILE_LOCAL)
		private_get_xattrs(file, xattrs);
	row->xattrs = wire_blob_of(xattrs);
	return has_copy ? copy(s, old, row, file) :
			  job_file_copy(file, row->saved.size, -1, 0, &row->saved.sum);
}

/* ---- the list ---- */

/* A line of the batch script could bring back an input that the job has consumed. */
static int save_absence(struct saving *s, const struct job_file *f)
{
	const uint32_t removal = removal_of(f);

	if (s->conf->is_whole_script || (!removal && (f->flags | f->news) & FILE_OWN) ||
	    (s->conf->excluded && path_is_within(f->path, s->conf->excluded)))
		return 0;
	return job_file_put(&s->list, &(struct job_file){ { f->path }, .flags = removal });
}

static int save_file(struct saving *s, const struct job_file *f)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer xattrs = { 0 };
	struct job_file row = { f->saved,
				.flags = f->flags & (REPORT_READ | REPORT_WRITTEN | FILE_HAS_SUM) };
	struct private_version v;
	int r = job_file_stat(f->path, &v);

	/* The job still knows the old version, so each restart must find the difference again. */
	if (f->forbidden && !(f->news & REPORT_HELD))
		return job_file_put(&s->list, &row);
	if (r == -ENOENT || r == -ENOTDIR)
		return save_absence(s, f);
	if (r)
		return (f->flags | f->news) & REPORT_CREATED ? r : 0;
	row = (struct job_file){ v.f, .flags = classify(s, f, &v.f) };
	if (!row.flags)
		return 0;
	if (row.flags & FILE_LOCAL && (f->news & REPORT_CREATED || f->is_restored))
		file_watch_journal(s->watch, &v.f, true);
	if (row.flags & FILE_LOCAL && row.flags & FILE_OWN) {
		s->has_local = true;
		r = S_ISREG(v.f.mode) && v.f.nlink > 1 ? find_first_name(s, &row.saved) : 0;
	}
	/* cfs-migrated saves the cluster's files that are open for writing. */
	if (!r && S_ISREG(v.f.mode) && !*row.saved.link &&
	    (row.flags & FILE_LOCAL || !(row.flags & REPORT_HELD_WRITABLE)))
		r = save_contents(s, f, &row, &xattrs);
	return r ?: job_file_put(&s->list, &row);
}

static int save_all(struct saving *s, char ret_problem[FILE_PROBLEM_MAX])
{
	int r = file_watch_flush(s->watch, false) ?: measure_local(s, ret_problem);

	if (r)
		return r;
	s->pack = open(PATH_JOIN(s->new, FILE_PACK), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	if (s->pack < 0)
		return -errno;
	file_table_sort(&s->all, false);
	FILE_TABLE_FOREACH(&s->all, f) {
		r = save_file(s, f);
		if (r) {
			format_line(ret_problem, FILE_PROBLEM_MAX,
				    "cannot copy %.400s to %.400s: %s", f->path,
				    s->watch->dir->path, strerror(-r));
			return r;
		}
	}
	if (ftruncate(s->pack, (off_t)s->pack_len) || fsync(s->pack) ||
	    (s->has_local &&
	     mknod(PATH_JOIN(s->new, FILE_REPORT_NEEDS_SUPERVISOR), S_IFREG | 0600, 0)))
		return -errno;
	return file_replace(s->new, FILE_LIST, s->list.buf, s->list.len, 0600) ?:
		       later_log_open(&s->watch->later, s->new)		       ?:
		       file_watch_flush(s->watch, true);
}

int file_save(struct file_watch *w, const struct file_save_conf *conf,
	      char ret_problem[FILE_PROBLEM_MAX])
{
	struct saving s = {
		.watch = w,
		.conf = conf,
		.old = PATH_JOIN(w->dir->path, resume_dir_checkpoint(w->dir) ?: "checkpoint"),
		.new = PATH_JOIN(w->dir->path, "partial"),
		.pack = -1,
		.local = { UINT64_MAX, conf->local_max },
		.held = { 256 * MIB, 1024 * MIB },
		.written = { 64 * MIB, 256 * MIB },
		.summed = { 64 * MIB, 256 * MIB },
	};
	const int loaded = file_table_load(&s.all, s.old, FILE_LIST);
	int r;

	*ret_problem = 0;
	file_watch_complete(w);
	r = merge_news(&s) ?: w->error;
	if (r == -EOVERFLOW)
		snprintf(ret_problem, FILE_PROBLEM_MAX,
			 "it has made more files than CFS can follow, or made them faster: let it "
			 "make fewer than a million");
	if (!r)
		r = loaded && loaded != -ENOENT ? loaded : save_all(&s, ret_problem);
	if (file_watch_has_lost_tmp(w)) {
		snprintf(ret_problem, FILE_PROBLEM_MAX, FILE_LOST_TMP);
		r = -ESTALE;
	}
	if (r && !*ret_problem)
		format_line(ret_problem, FILE_PROBLEM_MAX, "cannot list its files in %.800s: %s",
			    w->dir->path, strerror(-r));
	cleanup_close_p(&s.pack);
	wire_writer_release(&s.list);
	file_table_release(&s.inodes);
	file_table_release(&s.all);
	return r;
}
