/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/resume/later_files.h"

#include <fnmatch.h>
#include <fts.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/dump/saved.h"

enum { ENTRIES_MAX = 10000 };

static bool is_open_at(const struct stat *st, int fd)
{
	struct stat other;

	return !fstat(fd, &other) && other.st_dev == st->st_dev && other.st_ino == st->st_ino;
}

static bool is_ignored(const FTSENT *e, const struct resume_dir *d)
{
	return !fnmatch("cfs-resume-*", e->fts_name, 0) ||
	       !fnmatch("slurm-*.out", e->fts_name, 0) ||
	       !fnmatch(".newer-than-checkpoint-*", e->fts_name, 0) ||
	       is_open_at(e->fts_statp, d->fd) || is_open_at(e->fts_statp, STDOUT_FILENO) ||
	       is_open_at(e->fts_statp, STDERR_FILENO);
}

static bool is_before(struct timespec a, struct timespec b)
{
	return a.tv_sec != b.tv_sec ? a.tv_sec < b.tv_sec : a.tv_nsec < b.tv_nsec;
}

static bool is_put_back(struct wire_blob copies, uint64_t ino)
{
	struct wire_reader r = wire_reader_of(&copies);
	struct msg_move_file_req file;

	while (saved_next_message(&r, MSG_move_file, &file) > 0)
		if (file.move == ino)
			return true;
	return false;
}

void later_files_warn(const struct resume_dir *d, const char *checkpoint)
{
	const time_t ended = d->last_alive + RESUME_HEARTBEAT_MS / 1000 + 2;
	_cleanup_free_ char *copies = NULL;
	char here[] = ".";
	struct stat saved;
	size_t len;
	FTSENT *e;
	FTS *walk;

	if (fstatat(d->fd, checkpoint, &saved, 0) ||
	    file_load(PATH_JOIN(d->path, checkpoint), "copies", RESUME_COPIES_MAX, &copies, &len))
		return;
	walk = fts_open((char *[]){ here, NULL }, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
	for (unsigned i = 0; walk && i < ENTRIES_MAX && (e = fts_read(walk)); i++) {
		const struct stat *st = e->fts_statp;

		if (e->fts_info == FTS_D && is_ignored(e, d))
			fts_set(walk, e, FTS_SKIP);
		if (e->fts_info != FTS_F || st->st_uid != geteuid() ||
		    is_before(st->st_mtim, saved.st_mtim) || st->st_mtime > ended ||
		    is_ignored(e, d) ||
		    is_put_back((struct wire_blob){ copies, (uint32_t)len }, st->st_ino))
			continue;
		print_error("cfs run: warning: %s has changed since the checkpoint. If this job "
			    "changed it, it does so again now: "
			    "check the result, and use --files for such jobs\n",
			    e->fts_path);
		break;
	}
	if (walk)
		fts_close(walk);
}
