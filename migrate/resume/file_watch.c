/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/bytes.h"
#include "migrate/resume/file_watch.h"

#include <errno.h>
#include <fnmatch.h>
#include <fts.h>
#include <inttypes.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/utsname.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/text_file.h"
#include "common/unix.h"
#include "migrate/plan/replaced.h"
#include "migrate/resume/real_step.h"

enum {
	READ_FILES_MAX = 100000,
	FILES_MAX = 1000000,
	PIECE = 256 << 10,
	PIECES_AT_ONCE = 16,
	JOURNAL_MS = 100,
	REMOVAL_US = 500000,
};

int file_watch_open(struct file_watch *w, const struct resume_dir *dir)
{
	struct utsname node;
	int ends[2];

	if (uname(&node) || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends))
		return -errno;
	*w = (struct file_watch){ dir, ends[0], .began_ns = clock_ns(CLOCK_REALTIME_COARSE) };
	snprintf(w->journal, sizeof(w->journal), "cfs-made/%s", node.nodename);
	return ends[1];
}

/* ---- the journal ---- */

void file_watch_journal(struct file_watch *w, const struct wire_pfile *v, bool is_saved)
{
	w->has_used_tmp |= path_is_within(v->path, "/tmp");
	job_file_put(&w->journal_news,
		     &(struct job_file){ *v, .flags = is_saved ? FILE_HAS_COPY : 0 });
}

int file_watch_flush(struct file_watch *w, bool replaces)
{
	const size_t len = w->journal_news.len;
	_cleanup_close_ int file = -1;

	w->journal_news.len = 0;
	w->journal_ms = monotonic_ms();
	if (!len)
		return w->journal_news.err;
	mkdirat(w->dir->fd, "cfs-made", 0700);
	if (replaces)
		return file_replace(PATH_JOIN(w->dir->path, "cfs-made"), basename(w->journal),
				    w->journal_news.buf, len, 0600);
	file = openat(w->dir->fd, w->journal, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	return file < 0 ? -errno :
			  file_write_all(file, w->journal_news.buf, len,
					 (uint64_t)lseek(file, 0, SEEK_END));
}

/* The job has not made that file, but a restart must know that no other program has renamed it. */
static void journal_rename(struct file_watch *w, const char *path)
{
	struct private_version v;

	if (!job_file_stat(path, &v) && S_ISREG(v.f.mode) && v.f.btime < w->began_ns &&
	    job_file_is_local(path))
		job_file_put(&w->journal_news, &(struct job_file){ v.f, .flags = REPORT_RENAMED });
}

/* ---- noting files ---- */

static struct job_file *note(struct file_watch *w, const char *path, uint32_t flags)
{
	struct job_file *f = file_table_find(&w->used, path);
	const unsigned nr = HASH_COUNT(w->used.files);

	if (!f && flags == REPORT_READ && nr >= READ_FILES_MAX)
		return NULL;
	if (!f && nr < FILES_MAX)
		f = file_table_add(&w->used, path);
	if (!f) {
		w->error = -EOVERFLOW;
		return NULL;
	}
	f->news |= flags;
	w->has_used_tmp |= !strncmp(path, "/tmp/", strlen("/tmp/"));
	/* An open file that the job appends to counts as written, and not as read. */
	if (f->forbidden & (flags & REPORT_HELD_WRITABLE ? REPORT_WRITTEN : flags))
		w->reopened = f;
	return f;
}

/* A rename may bring a file that is older than the job, and that no restart must remove. */
static void note_name(struct file_watch *w, const char *path)
{
	struct private_version v;

	if (job_file_stat(path, &v) || !job_file_is_local(path))
		return;
	note(w, path, v.f.btime >= w->began_ns ? REPORT_CREATED : REPORT_RENAMED);
	if (v.f.btime >= w->began_ns)
		file_watch_journal(w, &v.f, false);
}

/* The file may be another job's, so it stays out of the journal until a checkpoint has it. */
static void note_by_date(struct file_watch *w, const char *path)
{
	const struct job_file *f = file_table_find(&w->used, path);
	struct private_version v;

	if (f && f->news & FILE_OWN && !(f->news & FILE_BY_DATE))
		note_name(w, path);
	else if (!job_file_stat(path, &v) && job_file_is_local(path))
		note(w, path,
		     FILE_BY_DATE | (v.f.btime >= w->began_ns ? REPORT_CREATED : REPORT_RENAMED));
}

static void note_renamed(struct file_watch *w, const char *path)
{
	note(w, path, REPORT_RENAMED);
}

/* Calls FN for the files in and below TOP that have changed since SINCE_NS. */
static void note_tree(struct file_watch *w, const char *top, uint64_t since_ns,
		      void (*fn)(struct file_watch *w, const char *path))
{
	FTS *tree = fts_open((char *[]){ (char *)(uintptr_t)top, NULL },
			     FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);

	for (const FTSENT *e; tree && !w->error && (e = fts_read(tree));)
		if (e->fts_info != FTS_DP && e->fts_info != FTS_NS &&
		    nsec_of(e->fts_statp->st_ctim) >= since_ns)
			fn(w, e->fts_path);
	if (tree)
		fts_close(tree);
}

static void take_cluster_name(struct file_watch *w, const struct file_report *r)
{
	struct job_file *f = file_table_find(&w->used, r->path);
	const uint32_t news = f ? f->news : 0;

	if (w->ignores_cluster_names)
		return;
	if (r->flags & REPORT_RENAMED)
		note_tree(w, r->path, 0, note_renamed);
	if (r->flags & REPORT_REMOVED && news & (REPORT_CREATED | REPORT_RENAMED) &&
	    !(news & REPORT_REMOVED) && !f->forbidden)
		file_table_remove(&w->used, f);
	else
		note(w, r->path, r->flags & ~(uint32_t)REPORT_BY_MOUNT);
}

static void take_from_mount(struct file_watch *w, const struct file_report *r)
{
	const uint32_t flags = r->flags & ~(uint32_t)(REPORT_OPENED | REPORT_APPENDS);

	later_log_note(&w->later, r);
	if (flags & REPORT_BY_MOUNT)
		take_cluster_name(w, &(struct file_report){ flags, r->id, r->path });
}

/* The cluster's files record their authors themselves. */
static void take_foreign(struct file_watch *w, const struct file_report *r)
{
	if (job_file_is_local(r->path))
		later_log_note(&w->later, r);
}

static void take_name(struct file_watch *w, const struct file_report *r)
{
	struct job_file *f = file_table_find(&w->used, r->path);
	const uint32_t all = r->flags | (f ? f->news : 0);
	struct stat st;

	/* The kernel merges events, so only the file itself tells which came last. */
	if (!lstat(r->path, &st)) {
		if (r->flags & REPORT_RENAMED)
			journal_rename(w, r->path);
		if (r->flags & REPORT_RENAMED && job_file_is_local(r->path))
			note_tree(w, r->path, 0, note_name);
		else
			note_name(w, r->path);
	} else if (!(all & (REPORT_CREATED | REPORT_RENAMED))) {
		note(w, r->path, REPORT_REMOVED);
	} else if (!(r->flags & REPORT_REMOVED)) {
		note(w, r->path, REPORT_CREATED); /* until the report of its removal */
	} else if (f && !f->forbidden) {
		file_table_remove(&w->used, f);
	}
}

static void take_use(struct file_watch *w, const struct file_report *r)
{
	const char *name = basename(r->path);
	struct job_file *f;

	w->has_run_steps |= !strcmp(name, "srun") || !strcmp(name, "sbcast");
	w->has_ended_step |= !strcmp(name, "srun") && r->flags == REPORT_READ;
	if (r->flags == REPORT_READ &&
	    (replaced_is_installed(r->path) || path_is_within(r->path, "/etc")))
		return;
	f = note(w, r->path, r->flags);
	if (f && r->flags & REPORT_WRITTEN)
		f->reported_id = r->id;
}

/* CRIU runs inside the job, and probes the kernel once after each boot. */
static bool is_of_criu(const char *path)
{
	return !fnmatch("/run/criu.kdat*", path, 0) || !fnmatch("/tmp/.criu.*", path, 0);
}

static void take_report(struct file_watch *w, const struct file_report *r)
{
	if (r->flags & REPORT_SAVE_BEGINS)
		file_watch_answer(w, strcmp(r->path, PATH_JOIN(w->dir->path, "partial")) ? -ENOENT :
											   0);
	else if (r->flags & REPORT_OUTPUT_OPENED)
		w->nr_opens++;
	else if (r->flags & REPORT_SRUN_STARTED)
		w->has_direct_step |= !real_step_has_started(w->dir->path, (pid_t)r->id);
	else if (r->flags & REPORT_FAILED)
		w->error = -(int)r->id;
	else if (r->flags & REPORT_UNWATCHED)
		w->error = file_table_add(&w->unwatched_mounts, r->path) ? w->error : -ENOMEM;
	else if (*r->path != '/' || path_is_within(r->path, w->dir->path) || is_of_criu(r->path))
		return;
	else if (r->flags & REPORT_FOREIGN)
		take_foreign(w, r);
	else if (r->flags & (REPORT_BY_MOUNT | REPORT_OPENED))
		take_from_mount(w, r);
	else if (r->flags & (REPORT_READ | REPORT_WRITTEN | REPORT_HELD))
		take_use(w, r);
	else
		take_name(w, r);
}

static bool receive(struct file_watch *w)
{
	static char bytes[PIECE];
	const ssize_t len = w->sock < 0 ? -1 : recv(w->sock, bytes, sizeof(bytes), MSG_DONTWAIT);

	if (!len)
		close(TAKE_FD(w->sock));
	return len > 0 && !wire_put_bytes(&w->input, bytes, (size_t)len);
}

bool file_watch_read(struct file_watch *w)
{
	bool is_stopped = false;

	for (int i = 0; i < PIECES_AT_ONCE && !is_stopped && receive(w); i++) {
		struct wire_reader rd = { w->input.buf, w->input.buf + w->input.len };
		struct file_report r;

		while (!is_stopped && file_report_get(&rd, &r)) {
			is_stopped = r.flags & REPORT_SAVE_FILES;
			take_report(w, &r);
		}
		w->input.len = (size_t)(rd.end - rd.p);
		memmove(w->input.buf, rd.p, w->input.len);
	}
	later_log_flush(&w->later);
	if (monotonic_ms() >= w->journal_ms + JOURNAL_MS)
		file_watch_flush(w, false);
	return is_stopped;
}

void file_watch_answer(struct file_watch *w, int error)
{
	send(w->sock, &(uint8_t){ (uint8_t)-error }, 1, MSG_NOSIGNAL);
}

void file_watch_hold_opens(struct file_watch *w, int fd)
{
	unix_send_fds(w->sock, &(uint8_t){ FILE_REPORT_OUTPUT }, 1, &fd, 1);
}

void file_watch_allow_opens(struct file_watch *w)
{
	for (; w->nr_opens; w->nr_opens--)
		file_watch_answer(w, -FILE_REPORT_OUTPUT_COPIED);
}

/* ---- files without a report ---- */

static bool is_unwatched(const struct file_watch *w, dev_t dev)
{
	FILE_TABLE_FOREACH(&w->unwatched_mounts, mount) {
		struct stat st;

		if (!mount->reported_id && !stat(mount->path, &st))
			mount->reported_id = st.st_dev;
		if (mount->reported_id == dev)
			return true;
	}
	return false;
}

/* The inode INO on the filesystem of PATH, or of the nearest directory above it that exists. */
static const char *inode_key(const char *path, uint64_t ino, char ret_key[48])
{
	struct stat st = { 0 };
	char dir[PATH_MAX];

	snprintf(dir, sizeof(dir), "%s", path);
	while (lstat(dir, &st) && job_file_go_up(dir))
		;
	snprintf(ret_key, 48, "%" PRIu64 " %" PRIu64, (uint64_t)st.st_dev, ino);
	return ret_key;
}

/* LOST has the inodes of written files that have lost their names. */
static void search_unwatched(struct file_watch *w, const char *path, const struct file_table *lost)
{
	const bool is_local = job_file_is_local(path);
	_cleanup_dir_ DIR *dir = opendir(path);
	struct private_version v;
	char key[48];

	for (const struct dirent *e; dir && (e = dir_next(dir));) {
		const char *child = PATH_JOIN(path, e->d_name);

		if (lost->files && e->d_type == DT_REG &&
		    file_table_find(lost, inode_key(path, e->d_ino, key)))
			note(w, child, REPORT_WRITTEN);
		if (is_local && !job_file_stat(child, &v) && v.f.uid == geteuid() &&
		    v.f.btime >= w->began_ns)
			note_tree(w, child, 0, note_by_date);
	}
}

/* Without reports of names, dates show new local files, and inode numbers show renames. */
static void complete_unwatched(struct file_watch *w)
{
	_cleanup_file_table_ struct file_table dirs = { 0 }, lost = { 0 };
	char path[PATH_MAX], key[48];
	struct stat st;

	FILE_TABLE_FOREACH(&w->used, f) {
		const bool is_lost = f->news & REPORT_WRITTEN && lstat(f->path, &st);

		if (!is_lost &&
		    !(f->news & (REPORT_WRITTEN | REPORT_HELD) && job_file_is_local(f->path)))
			continue;
		if (is_lost)
			file_table_add(&lost, inode_key(f->path, f->reported_id, key));
		snprintf(path, sizeof(path), "%s", f->path);
		do
			file_table_add(&dirs, path);
		while (job_file_go_up(path) && !file_table_find(&dirs, path));
	}
	FILE_TABLE_FOREACH(&dirs, dir)
		if (!lstat(dir->path, &st) && S_ISDIR(st.st_mode) && is_unwatched(w, st.st_dev) &&
		    !access(dir->path, W_OK))
			search_unwatched(w, dir->path, &lost);
}

/* A directory that all users share is not the job's, even if it is its TMPDIR. */
static void complete_steps(struct file_watch *w)
{
	_cleanup_file_table_ struct file_table tops = { 0 };
	const char *last = NULL;
	struct stat st;

	FILE_TABLE_FOREACH(&w->used, f) {
		char dir[PATH_MAX];

		snprintf(dir, sizeof(dir), "%s", f->path);
		if (f->news & REPORT_WRITTEN)
			job_file_go_up(dir);
		if (f->news & (REPORT_CREATED | REPORT_HELD | REPORT_WRITTEN) && !lstat(dir, &st) &&
		    S_ISDIR(st.st_mode) && st.st_uid == geteuid() && !(st.st_mode & S_ISVTX))
			file_table_add(&tops, dir);
	}
	file_table_sort(&tops, false);
	FILE_TABLE_FOREACH(&tops, top)
		if ((!last || !path_is_within(top->path, last)) && job_file_is_local(top->path))
			note_tree(w, last = top->path, w->began_ns, note_by_date);
}

/* mkdir -p of a directory that exists causes no report. */
static void note_usual_directories(struct file_watch *w)
{
	static const char *const tops[] = { "/tmp", "/var/tmp", "/dev/shm", "/scratch" };
	const struct passwd *user = getpwuid(geteuid());
	const char *const names[] = { user ? user->pw_name : NULL, getenv("SLURM_JOB_ID") };
	char real[PATH_MAX];
	struct stat st;

	for (size_t i = 0; i < ARRAY_LEN(tops); i++)
		for (size_t k = 0; k < ARRAY_LEN(names); k++)
			if (names[k] && realpath(PATH_JOIN(tops[i], names[k]), real) &&
			    !stat(real, &st) && S_ISDIR(st.st_mode) && st.st_uid == geteuid())
				note(w, real, REPORT_READ);
}

void file_watch_complete(struct file_watch *w)
{
	char tmpdir[PATH_MAX];

	if (realpath(getenv("TMPDIR") ?: "/tmp", tmpdir) && job_file_is_local(tmpdir))
		note(w, tmpdir, REPORT_HELD);
	note_usual_directories(w);
	complete_unwatched(w);
	if (w->has_run_steps)
		complete_steps(w);
}

/* ---- Slurm's private /tmp ---- */

static size_t count_in_tmp(const struct file_watch *w)
{
	struct stat st;
	size_t nr = 0;

	FILE_TABLE_FOREACH(&w->used, f)
		nr += path_is_within(f->path, "/tmp") && !lstat(f->path, &st);
	return nr;
}

bool file_watch_has_lost_tmp(const struct file_watch *w)
{
	struct stat tmp;
	size_t nr;

	/* A private one is not sticky, or is the user's own. */
	if (!w->has_used_tmp || stat("/tmp", &tmp) ||
	    (tmp.st_nlink && tmp.st_mode & S_ISVTX && !tmp.st_uid))
		return false;
	nr = count_in_tmp(w);
	usleep(REMOVAL_US);
	return count_in_tmp(w) < nr || stat("/tmp", &tmp) || !tmp.st_nlink;
}
