/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/srun.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/cleanup.h"
#include "common/dir.h"
#include "common/text_file.h"

static bool srun_is_own(pid_t pid)
{
	char name[32], variable[64];

	if (!text_file_read(PROC_PATH("%d/comm", pid), name, sizeof(name)) ||
	    strcmp(name, "srun\n") != 0)
		return false;
	snprintf(variable, sizeof(variable), "SLURM_JOB_ID=%s", getenv("SLURM_JOB_ID") ?: "");
	TEXT_FILE_FOREACH(PROC_PATH("%d/environ", pid), 0, f)
		if (!strcmp(f.line, variable))
			return true;
	return false;
}

/* srun reads only the first letter of --open-mode, and does not pass it to its tasks. */
static bool has_append_option(pid_t srun)
{
	bool is_value = false;

	TEXT_FILE_FOREACH(PROC_PATH("%d/cmdline", srun), 0, f) {
		const size_t len = strcspn(f.line, "=");
		const bool is_option = len >= strlen("--op") &&
				       !strncmp(f.line, "--open-mode", len);

		if ((is_value && !fnmatch("[aA]*", f.line, 0)) ||
		    (is_option && !fnmatch("=[aA]*", f.line + len, 0)))
			return true;
		is_value = is_option && !f.line[len];
	}
	return false;
}

/* Slurm opens the job's own output files with O_APPEND too. */
static bool stream_may_append(const struct slurm_job *job, pid_t srun, int fd)
{
	const char *link = PROC_PATH("%d/fd/%d", srun, fd);
	char path[PATH_MAX];
	struct stat st;

	if (stat(link, &st) || S_ISCHR(st.st_mode))
		return false;
	if (!S_ISREG(st.st_mode))
		return true;
	return text_file_number(PROC_PATH("%d/fdinfo/%d", srun, fd), "flags:", 8) & O_APPEND &&
	       text_file_read_link(link, path, sizeof(path)) && !slurm_is_output(job, path);
}

bool srun_may_append(const struct slurm_job *job, bool out, bool err)
{
	_cleanup_dir_ DIR *processes = opendir("/proc");
	bool is_here = false;

	DIR_FOREACH_NUMBER(processes, pid) {
		if (!srun_is_own(pid))
			continue;
		if (has_append_option(pid) || (out && stream_may_append(job, pid, STDOUT_FILENO)) ||
		    (err && stream_may_append(job, pid, STDERR_FILENO)))
			return true;
		is_here = true;
	}
	return is_here ? slurm_appends() : !job->rank;
}
