/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/batch.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/file.h"
#include "common/text_file.h"
#include "migrate/resume/slurm.h"
#include "migrate/resume/step_signals.h"

#define SCRIPT_NAME "slurm_script"

enum { SCRIPT_MAX = 512 << 20 };

char **batch_find_script(char **command)
{
	if (!getenv("SLURM_JOB_ID") || strtol(getenv("SLURM_TASK_PID") ?: "", NULL, 10) != getpid())
		return NULL;
	for (; *command; command++)
		if (**command == '/' && !strcmp(basename(*command), SCRIPT_NAME))
			return command;
	return NULL;
}

/* The function is for scripts that set their own PATH, as a login shell does. See step.h. */
static int provide_srun(const struct resume_dir *d)
{
	static const char *const names[] = { "cfs-bin/srun", "cfs-bin/sbcast",
					     ("cfs-bin/" STEP_SIGNALS_PROGRAM) };
	_cleanup_free_ char *path = NULL;
	char self[PATH_MAX];

	if (proc_exe(getpid(), self, sizeof(self)))
		return -ENOENT;
	mkdirat(d->fd, "cfs-bin", 0700);
	for (size_t i = 0; i < ARRAY_LEN(names); i++) {
		unlinkat(d->fd, names[i], 0);
		if (symlinkat(self, d->fd, names[i]))
			return -errno;
	}
	unlinkat(d->fd, BATCH_NODE, 0);
	if (symlinkat(getenv("SLURMD_NODENAME") ?: "localhost", d->fd, BATCH_NODE) ||
	    asprintf(&path, "%s/cfs-bin:%s", d->path, getenv("PATH") ?: "/usr/bin:/bin") < 0)
		return -errno;
	setenv("CFS_RESUME_DIR", d->path, true);
	setenv("CFS_RESUME_JOB", getenv("SLURM_JOB_ID") ?: "", true);
	setenv("BASH_FUNC_srun%%",
	       "() { PATH=\"${CFS_RESUME_DIR-}/cfs-bin:$PATH\" command srun \"$@\"; }", false);
	return setenv("PATH", path, true) ? -errno : 0;
}

int batch_prepare(const struct resume_dir *d, char **script)
{
	static char copy[PATH_MAX + sizeof(SCRIPT_NAME)];
	_cleanup_free_ char *text = NULL;
	size_t len;
	int r = 0;

	if (!resume_dir_checkpoint(d))
		r = file_load("/", *script, SCRIPT_MAX, &text, &len) ?:
			    file_replace(d->path, SCRIPT_NAME, text, len, 0700);
	snprintf(copy, sizeof(copy), "%s/" SCRIPT_NAME, d->path);
	*script = copy;
	return r ?: provide_srun(d);
}

long batch_warning_seconds(const char *script)
{
	_cleanup_text_file_ struct text_file f = text_file_open(script, '\n');
	long seconds = -1;

	while (text_file_next(&f) && strchr("#\n", f.line[strspn(f.line, " \t")]))
		seconds = MAX(seconds, slurm_warning_seconds(f.line));
	return seconds;
}

static bool next_command(struct text_file *f)
{
	while (text_file_next(f))
		if (strncmp(f->line, "#!", 2) != 0 && strncmp(f->line, "#SBATCH", 7) != 0)
			return true;
	return false;
}

bool batch_is_same(const struct resume_dir *d, const char *script)
{
	_cleanup_text_file_ struct text_file old = text_file_open(PATH_JOIN(d->path, SCRIPT_NAME),
								  '\n');
	_cleanup_text_file_ struct text_file new = text_file_open(script, '\n');

	while (next_command(&old))
		if (!next_command(&new) || strcmp(old.line, new.line) != 0)
			return false;
	return !next_command(&new);
}

/* The job's steps and successors inherit its variables, but are not in its pid namespace. */
const char *batch_enclosing_dir(void)
{
	const char *job = getenv("CFS_RESUME_JOB");
	char init[32] = "";

	text_file_read("/proc/1/comm", init, sizeof(init));
	if (!job || strcmp(job, getenv("SLURM_JOB_ID") ?: "") != 0 ||
	    strcmp(init, "cfs-job\n") != 0)
		return NULL;
	return getenv("CFS_RESUME_DIR");
}
