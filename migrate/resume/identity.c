/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "common/cleanup.h"
#include "common/escape.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/resume/script.h"
#include "wire/codec.h"

static int describe_command(char *const *command, struct wire_writer *w)
{
	_cleanup_free_ char *cwd = getcwd(NULL, 0);

	if (!cwd)
		return -errno;
	wire_put_bytes(w, cwd, strlen(cwd) + 1);
	for (; *command; command++)
		wire_put_bytes(w, *command, strlen(*command) + 1);
	return w->err;
}

static uint64_t hash_text(const char *text, uint64_t hash)
{
	return XXH3_64bits_withSeed(text, strlen(text) + 1, hash);
}

/* Redirections tell the turns of a loop apart. The name of Slurm's own file may change with the
 * node. */
static uint64_t hash_redirection(int fd, pid_t script, uint64_t hash)
{
	char path[PATH_MAX] = "", slurms[PATH_MAX] = "";
	struct stat st;

	if (!script || fstat(fd, &st) || !S_ISREG(st.st_mode) || !st.st_nlink)
		return hash;
	text_file_read_link(FD_PATH(fd), path, sizeof(path));
	text_file_read_link(PROC_PATH("%d/fd/%d", script, fd), slurms, sizeof(slurms));
	return strcmp(path, slurms) != 0 ? hash_text(path, hash) : hash;
}

/* The script may remove its working directory, and make it anew, in each run. */
static const char *default_parent(void)
{
	const char *dir = getenv("SLURM_SUBMIT_DIR") ?: ".";
	_cleanup_close_ int fd = open(dir, O_PATH | O_CLOEXEC);

	return fd >= 0 && resume_dir_is_in_cluster(fd) && !access(dir, W_OK) ? dir : ".";
}

static bool open_directory(const struct resume_options *o, const struct slurm_job *job,
			   const struct wire_writer *command, uint64_t key, struct resume_dir *d)
{
	char path[2 * PATH_MAX];
	const char *rank = strstr(job->part, "rank");

	if (o->dir && *job->part)
		mkdir(o->dir, 0700);
	if (o->dir)
		snprintf(path, sizeof(path), "%s%s%s", o->dir, *job->part ? "/" : "", job->part);
	else
		snprintf(path, sizeof(path), "%s/" RESUME_DIR_PREFIX "%s-%016" PRIx64,
			 default_parent(), job->id, key);
	if (!o->dir)
		d->shared_len = strlen(RESUME_DIR_PREFIX "-") + strlen(job->id);
	else if (rank)
		d->shared_len = (size_t)(rank - job->part) + strlen("rank");
	return resume_dir_open(d, path, (const char *)command->buf, command->len, job->nr_restarts);
}

int identity_claim(const struct resume_options *o, const struct slurm_job *job,
		   struct resume_dir *ret_dir)
{
	__attribute__((cleanup(wire_writer_release))) struct wire_writer command = { 0 };
	const int r = describe_command(o->command, &command);
	uint64_t key = hash_text(job->part, XXH3_64bits(command.buf, command.len));
	int sentinel;

	key = hash_redirection(STDIN_FILENO, job->script, key);
	key = hash_redirection(STDOUT_FILENO, job->script, key);
	/* After a requeue, the first of two equal commands would continue the second. */
	sentinel = r	 ?:
			   script_start_sentinel(job->script && !o->dir ? job->script : getpid(),
						 (uint32_t)key);
	if (sentinel == -EEXIST)
		print_error("cfs run: --resume: this Slurm job has run the same command before, "
			    "and could confuse their checkpoints: "
			    "give each its own --resume=DIR\n");
	else if (sentinel < 0)
		print_error("cfs run: --resume: %s\n", strerror(-sentinel));
	return sentinel >= 0 && open_directory(o, job, &command, key, ret_dir) ? sentinel : -1;
}
