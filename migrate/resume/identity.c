/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/file.h"
#include "migrate/resume/batch.h"
#include "migrate/resume/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "cluster/config/junction.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/proc.h"
#include "common/text_file.h"
#include "migrate/resume/file_table.h"
#include "migrate/resume/script.h"
#include "wire/codec.h"

enum { HIDDEN_LEVEL = 11 }; /* Nodes of earlier levels look for the visible name. */

static int describe_command(char **command, struct wire_writer *w)
{
	char *const *script = batch_find_script(command);
	_cleanup_free_ char *cwd = getcwd(NULL, 0);

	if (!cwd)
		return -errno;
	wire_put_bytes(w, cwd, strlen(cwd) + 1);
	for (; *command; command++) {
		const char *word = command == script ? basename(*command) : *command;

		wire_put_bytes(w, word, strlen(word) + 1);
	}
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

static void read_attribute(const char *path, const char *name, char ret_text[NAME_MAX + 1])
{
	const ssize_t len = getxattr(path, name, ret_text, NAME_MAX);

	ret_text[len > 0 ? len : 0] = 0;
}

/*
 * A script may empty, rename or remove its directory. It cannot do the last two to the highest one
 * that its user may write to, and there the mount hides the name from it. An earlier run may have
 * used a lower one, or at an earlier level the visible name.
 */
static void choose_path(const char *name, char ret_path[2 * PATH_MAX])
{
	char dir[PATH_MAX] = ".", level[NAME_MAX + 1], own[NAME_MAX + 1], fs[NAME_MAX + 1];
	const bool has_dir = realpath(default_parent(), dir);

	read_attribute(dir, MOUNT_LEVEL_XATTR, level);
	read_attribute(dir, JUNCTION_XATTR, own);
	snprintf(ret_path, 2 * PATH_MAX, "%s/%s%s", dir, RESUME_DIR_PREFIX, name);
	if (!has_dir || atoi(level) < HIDDEN_LEVEL)
		return;
	strcpy(fs, own);
	for (bool is_first = true; access(ret_path, F_OK) && !strcmp(fs, own) &&
				   (is_first || !access(dir, R_OK | W_OK | X_OK));
	     is_first = false) {
		snprintf(ret_path, 2 * PATH_MAX, "%s/" NAME_REPORTS_HIDDEN "%s", dir, name);
		if (!job_file_go_up(dir))
			return;
		read_attribute(dir, JUNCTION_XATTR, fs);
	}
}

struct resume_owner identity_owner(const char *dir)
{
	struct resume_owner owner = { "" };
	char text[256] = "", *rest;

	text_file_read(PATH_JOIN(dir, "cfs-job"), text, sizeof(text));
	owner.number = strtoull(text, &rest, 10);
	owner.nr_restarts = strtoull(rest, &rest, 10);
	owner.submitted = strtoull(rest, &rest, 10);
	sscanf(rest, "%47s %63s", owner.id, owner.cluster);
	return owner;
}

int identity_record(const struct resume_dir *d, const struct slurm_job *job)
{
	const char *cluster = job->number ? getenv("SLURM_CLUSTER_NAME") : NULL;
	char text[256];
	const int len = snprintf(text, sizeof(text),
				 "%" PRIu64 " %" PRIu64 " %" PRIu64 " %s %.63s\n", job->number,
				 job->nr_restarts, job->submitted, job->id, cluster ?: "");

	return file_replace(d->path, "cfs-job", text, (size_t)len, 0600);
}

/* Slurm's numbers begin again, and a requeue gives a job a new time of submission. */
bool identity_is_other_job(const char *dir, const struct slurm_job *job)
{
	const struct resume_owner owner = identity_owner(dir);

	if (!job->number || !owner.number)
		return job->number ? !job->nr_restarts : owner.number;
	if (owner.number != job->number)
		return true;
	if (!owner.submitted || !job->submitted)
		return !job->nr_restarts;
	return job->nr_restarts <= owner.nr_restarts && job->submitted != owner.submitted;
}

/* The older job's work stays for its user to remove. */
static bool set_aside(const char *path)
{
	char aside[3 * PATH_MAX];

	snprintf(aside, sizeof(aside), "%.*s" NAME_REPORTS_HIDDEN "old-XXXXXX",
		 (int)(basename(path) - path), path);
	if (mkdtemp(aside) && !rename(path, aside))
		return true;
	print_error("cfs run: --resume: %s is of an older job with the same id, and cannot be "
		    "renamed: %s\n",
		    path, strerror(errno));
	return false;
}

static bool open_directory(const struct resume_options *o, const struct slurm_job *job,
			   const struct wire_writer *command, uint64_t key, struct resume_dir *d)
{
	char path[2 * PATH_MAX], name[NAME_MAX];
	const char *rank = strstr(job->part, "rank");
	/* A task's own directory may be named, as the message about its checkpoint does. */
	const bool has_parts = o->dir && *job->part && access(PATH_JOIN(o->dir, "command"), F_OK);

	if (has_parts)
		mkdir(o->dir, 0700);
	snprintf(name, sizeof(name), "%s-%016" PRIx64, job->id, key);
	if (o->dir)
		snprintf(path, sizeof(path), "%s%s%s", o->dir, has_parts ? "/" : "",
			 has_parts ? job->part : "");
	else
		choose_path(name, path);
	if (!o->dir)
		d->shared_len = (size_t)(strrchr(path, '-') + 1 - basename(path));
	else if (rank && has_parts)
		d->shared_len = (size_t)(rank - job->part) + strlen("rank");
	if (!o->dir && !access(PATH_JOIN(path, "command"), F_OK) &&
	    identity_is_other_job(path, job)) {
		if (!job->submitted) {
			print_error("cfs run: --resume: squeue does not tell whether %s is this "
				    "job's: remove it, or name it with --resume=DIR\n",
				    path);
			return false;
		}
		if (!set_aside(path))
			return false;
	}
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
