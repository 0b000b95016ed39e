/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/fs/scrub_paths.h"

#include <errno.h>
#include <fts.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cli/lib/mounted.h"
#include "cluster/config/inode32.h"
#include "common/clock.h"
#include "fs/snapshot/saved_blocks.h"

enum { LOOK_MS = 10 };

static struct scrub_path *find_file(struct scrub_paths *p, uint64_t st_ino)
{
	for (size_t i = 0; i < p->nr; i++)
		if ((p->files[i].st_ino | INODE32_UNFIT) == (st_ino | INODE32_UNFIT))
			return &p->files[i];
	return NULL;
}

static void add_files(struct scrub_paths *p, uint32_t fs, const struct scrub_run *run)
{
	for (size_t i = 0; i < run->nr_inodes; i++) {
		uint64_t st_ino = junction_st_ino(fs, run->inodes[i]);

		if (!find_file(p, st_ino))
			p->files[p->nr++].st_ino = st_ino;
	}
}

void scrub_paths_init(struct scrub_paths *p, const struct integrity *it)
{
	memset(p, 0, sizeof(*p));
	add_files(p, it->fs, &it->last);
	add_files(p, it->fs, &it->running);
}

/*
 * With the mount option inode32, files have other numbers. The top shows which kind this mount
 * has. False: it is not the filesystem's root, as in a bind mount of a directory.
 */
static bool renumber(struct scrub_paths *p, uint32_t fs, uint64_t top_ino)
{
	if (top_ino == junction_st_ino(fs, 1))
		return true;
	if (top_ino != 1 && top_ino != inode32_narrow(fs, 1))
		return false;
	for (struct scrub_path *file = p->files; file < p->files + p->nr; file++) {
		uint64_t ino = file->st_ino & JUNCTION_INO_MAX;

		if (file->st_ino < SHADOW_FIRST)
			file->st_ino = top_ino == 1 ? ino : inode32_narrow(fs, ino);
	}
	return true;
}

/* All filesystems of a mount have one st_dev. */
static bool is_elsewhere(const FTSENT *e, const struct stat *top, const char *fs)
{
	char name[CONFIG_NAME_MAX];

	if (e->fts_statp->st_dev != top->st_dev)
		return true;
	return e->fts_info == FTS_D && mounted_fs(e->fts_path, name) == 0 && strcmp(name, fs) != 0;
}

void scrub_paths_walk(struct scrub_paths *p, const struct integrity *it)
{
	size_t nr_found = 0;
	struct stat top;
	bool has_gaps;
	FTS *tree;

	if (stat(p->top, &top) < 0 || !renumber(p, it->fs, top.st_ino))
		return;
	tree = fts_open((char *[]){ p->top, NULL }, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
	has_gaps = !tree;
	while (tree && nr_found < p->nr) {
		FTSENT *e = fts_read(tree);
		struct scrub_path *file;

		if (!e) {
			has_gaps |= errno != 0;
			break;
		}
		if (e->fts_info == FTS_DNR || e->fts_info == FTS_ERR || e->fts_info == FTS_NS)
			has_gaps = true;
		if (e->fts_info != FTS_D && e->fts_info != FTS_F)
			continue;
		file = find_file(p, e->fts_statp->st_ino);
		if (is_elsewhere(e, &top, it->name)) {
			fts_set(tree, e, FTS_SKIP);
		} else if (file && !*file->path && e->fts_pathlen >= PATH_MAX) {
			has_gaps = true;
		} else if (file && !*file->path) {
			file->st_ino = e->fts_statp->st_ino;
			file->nlink = e->fts_statp->st_nlink;
			memcpy(file->path, e->fts_path, e->fts_pathlen + 1U);
			nr_found++;
		}
	}
	if (tree)
		fts_close(tree);
	p->is_complete = nr_found == p->nr || !has_gaps;
}

static _Noreturn void search(struct scrub_paths *p, const struct integrity *it)
{
	char top[sizeof(p->top)];

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	/* If the mount hangs, this process must not keep the reader of the report waiting. */
	close(STDOUT_FILENO);
	close(STDERR_FILENO);
	if (mounted_top(it->name, top) == 0) {
		memcpy(p->top, top, sizeof(top));
		scrub_paths_walk(p, it);
	}
	_exit(0);
}

void scrub_paths_find(struct scrub_paths *p, const struct integrity *it)
{
	const uint64_t deadline_ms = monotonic_ms() + SCRUB_PATHS_MS;
	struct scrub_paths *shared;
	pid_t child;

	scrub_paths_init(p, it);
	if (!p->nr)
		return;
	shared = mmap(NULL, sizeof(*p), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (shared == MAP_FAILED)
		return;
	*shared = *p;
	child = fork();
	if (child == 0)
		search(shared, it);
	while (child > 0 && waitpid(child, NULL, WNOHANG) == 0) {
		bool is_overdue = monotonic_ms() >= deadline_ms;

		if (is_overdue)
			kill(child, SIGKILL);
		poll(NULL, 0, LOOK_MS);
		if (is_overdue)
			break;
	}
	*p = *shared;
	munmap(shared, sizeof(*p));
}
