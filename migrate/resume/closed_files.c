/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/closed_files.h"

#include <errno.h>
#include <fnmatch.h>
#include <fts.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/clock.h"
#include "common/dir.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/nsec.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/resume/open_files.h"
#include "migrate/resume/srun.h"

enum { WALK_MS = 2000, LIST_MAX = 64 << 20 };

/* ---- files that a restart takes care of ---- */

#define _cleanup_inodes_ __attribute__((cleanup(wire_writer_release)))

static void add_outputs_of(pid_t pid, struct wire_writer *inodes)
{
	struct stat st;

	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
		if (!stat(PROC_PATH("%d/fd/%d", pid, fd), &st) && S_ISREG(st.st_mode))
			wire_put_u64(inodes, &(uint64_t){ st.st_ino });
}

/* A task writes to a pipe, and srun to the file. */
void closed_files_note_outputs(const struct resume_dir *d, const struct slurm_job *job)
{
	_cleanup_inodes_ struct wire_writer inodes = { 0 };
	_cleanup_dir_ DIR *processes = job->nr_tasks ? opendir("/proc") : NULL;

	add_outputs_of(getpid(), &inodes);
	add_outputs_of(job->script, &inodes);
	DIR_FOREACH_NUMBER(processes, pid)
		if (srun_is_own(pid))
			add_outputs_of(pid, &inodes);
	file_replace(d->path, "outputs", inodes.buf, inodes.len, 0600);
}

static void add_restored_by(const char *dir, struct wire_writer *inodes)
{
	_cleanup_free_ char *outputs = NULL;
	size_t len;

	if (!file_load(dir, "outputs", LIST_MAX, &outputs, &len))
		wire_put_bytes(inodes, outputs, len - len % sizeof(uint64_t));
	open_files_list(PATH_JOIN(dir, "checkpoint"), inodes);
}

/* By this job, or by another that was submitted from the same directory. */
static struct wire_writer list_restored(const struct resume_dir *d)
{
	const uint64_t until_ms = monotonic_ms() + WALK_MS;
	const char *parent = PATH_JOIN(d->path, "..");
	_cleanup_dir_ DIR *dir = opendir(parent);
	struct wire_writer inodes = { 0 };

	add_restored_by(d->path, &inodes);
	DIR_FOREACH(dir, e)
		if (!fnmatch(RESUME_DIR_PREFIX "*", e->d_name, 0) && monotonic_ms() < until_ms)
			add_restored_by(PATH_JOIN(parent, e->d_name), &inodes);
	return inodes;
}

static bool is_listed(const struct wire_writer *inodes, uint64_t ino)
{
	for (size_t at = 0; at < inodes->len; at += sizeof(ino))
		if (get_le64(inodes->buf + at) == ino)
			return true;
	return false;
}

/* ---- the search ---- */

struct walk {
	FTS *tree;
	struct wire_writer restored;
	struct stat own_dir, since;
	uint64_t until_ms;
};

static void walk_release(struct walk *w)
{
	if (w->tree)
		fts_close(w->tree);
	wire_writer_release(&w->restored);
}

#define _cleanup_walk_ __attribute__((cleanup(walk_release)))

/* Over the user's files that are newer than the entry NAME of D. */
static struct walk walk_begin(const struct resume_dir *d, const char *name)
{
	struct walk w = { .restored = list_restored(d) };
	char here[] = ".";

	w.until_ms = monotonic_ms() + WALK_MS;
	if (!fstat(d->fd, &w.own_dir) && !fstatat(d->fd, name, &w.since, 0))
		w.tree = fts_open((char *[]){ here, NULL }, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV,
				  NULL);
	return w;
}

static bool is_ignored(const struct walk *w, const FTSENT *e)
{
	return is_listed(&w->restored, e->fts_statp->st_ino) ||
	       !fnmatch(RESUME_DIR_PREFIX "*", e->fts_name, 0) ||
	       !fnmatch("slurm-*.out", e->fts_name, 0) || !fnmatch("*.newer-*", e->fts_name, 0) ||
	       (e->fts_statp->st_dev == w->own_dir.st_dev &&
		e->fts_statp->st_ino == w->own_dir.st_ino);
}

static const FTSENT *walk_next(struct walk *w)
{
	FTSENT *e;

	while (w->tree && monotonic_ms() < w->until_ms && (e = fts_read(w->tree))) {
		if (e->fts_info == FTS_D && is_ignored(w, e))
			fts_set(w->tree, e, FTS_SKIP);
		if (e->fts_info == FTS_F && e->fts_statp->st_uid == geteuid() &&
		    nsec_of(e->fts_statp->st_mtim) >= nsec_of(w->since.st_mtim) &&
		    !is_ignored(w, e))
			return e;
	}
	return NULL;
}

void closed_files_warn_later(const struct resume_dir *d, const char *checkpoint)
{
	_cleanup_walk_ struct walk w = walk_begin(d, checkpoint);

	for (const FTSENT *e; (e = walk_next(&w));) {
		if (e->fts_statp->st_mtime > d->last_write)
			continue;
		print_error("cfs run: warning: %s has changed since the checkpoint. If this job "
			    "changed it, it does so again now: "
			    "check the result, and use --files for such jobs\n",
			    e->fts_path);
		return;
	}
}
