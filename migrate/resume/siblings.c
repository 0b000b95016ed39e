/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/siblings.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/file.h"
#include "common/text_file.h"

#define EXTRA_RUN "runs-again"

enum { RUN_NAME_MAX = 80 };

/* Counts the directories, D among them, for which TEST returns true. D may be removed already. */
static unsigned count(const struct resume_dir *d,
		      bool (*test)(const char *path, const struct slurm_job *job),
		      const struct slurm_job *job)
{
	const char *name = strrchr(d->path, '/') + 1;
	_cleanup_dir_ DIR *dir = NULL;
	char parent[PATH_MAX];
	unsigned nr = 0;

	if (!d->shared_len)
		return test(d->path, job);
	snprintf(parent, sizeof(parent), "%.*s", (int)(name - d->path), d->path);
	dir = opendir(parent);
	DIR_FOREACH(dir, e)
		nr += !strncmp(e->d_name, name, d->shared_len) &&
		      test(PATH_JOIN(parent, e->d_name), job);
	return nr;
}

static bool is_saved(const char *path, const struct slurm_job *job)
{
	(void)job;
	return !access(PATH_JOIN(path, "checkpoint"), F_OK);
}

static bool is_unused(const char *path, const struct slurm_job *job)
{
	return is_saved(path, job) && !resume_dir_is_locked(path);
}

unsigned siblings_count_saved(const struct resume_dir *d, bool only_unused)
{
	return count(d, only_unused ? is_unused : is_saved, NULL);
}

static size_t name_run(const struct slurm_job *job, char ret_name[RUN_NAME_MAX])
{
	return (size_t)snprintf(ret_name, RUN_NAME_MAX, "%s %" PRIu64 "\n", job->id,
				job->nr_restarts);
}

static bool has_finished_in_this_run(const char *path, const struct slurm_job *job)
{
	_cleanup_free_ char *stored = NULL;
	char run[RUN_NAME_MAX];
	size_t len;

	name_run(job, run);
	return !file_load(path, "finished", RUN_NAME_MAX, &stored, &len) && !strcmp(stored, run);
}

bool siblings_take_finished(struct resume_dir *d, const struct slurm_job *job)
{
	if (has_finished_in_this_run(d->path, job))
		resume_dir_start_over(d);
	if (faccessat(d->fd, "finished", F_OK, 0))
		return false;
	unlinkat(d->fd, EXTRA_RUN, 0);
	return true;
}

void siblings_await_extra_run(const struct resume_dir *d)
{
	file_replace(d->path, EXTRA_RUN, "\n", 1, 0600);
}

bool siblings_awaits_extra_run(const struct resume_dir *d)
{
	return !faccessat(d->fd, EXTRA_RUN, F_OK, 0);
}

int siblings_mark_finished(const struct resume_dir *d, const struct slurm_job *job)
{
	char run[RUN_NAME_MAX];
	const int r = file_replace(d->path, "finished", run, name_run(job, run), 0600);

	resume_dir_discard_checkpoints(d);
	return r;
}

static bool is_unfinished(const char *path, const struct slurm_job *job)
{
	if (!access(PATH_JOIN(path, EXTRA_RUN), F_OK))
		return true;
	return !has_finished_in_this_run(path, job) && !access(PATH_JOIN(path, "command"), F_OK);
}

unsigned siblings_count_unfinished(const struct resume_dir *d, const struct slurm_job *job)
{
	return count(d, is_unfinished, job);
}

static bool remove_finished(const char *path, const struct slurm_job *job)
{
	_cleanup_close_ int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	struct resume_dir d = { .fd = fd, .lock = -1 };

	if (fd < 0 || !has_finished_in_this_run(path, job))
		return false;
	snprintf(d.path, sizeof(d.path), "%s", path);
	resume_dir_remove(&d);
	return true;
}

void siblings_remove_if_finished(const struct resume_dir *d, const struct slurm_job *job)
{
	if (!siblings_count_unfinished(d, job))
		count(d, remove_finished, job);
}
