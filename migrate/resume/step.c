/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/step.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/mounts.h"
#include "common/text_file.h"
#include "migrate/resume/batch.h"
#include "migrate/resume/file_table.h"
#include "migrate/resume/real_step.h"
#include "migrate/resume/slurm.h"
#include "migrate/resume/step_signals.h"

/* The short options of srun(1) that have no value. */
#define SHORT_FLAGS "EHlOQsuvXZ"

enum { SLOT_POLL_US = 200000, SLOT_FD_MIN = 100 };

struct step {
	const char *tasks, *nodes, *cpus;
	const char *dir;
	char output[PATH_MAX], error[PATH_MAX];
	char number[24];
	char node[256]; /* of this run */
	bool overlaps;
};

static bool is_one(const char *count)
{
	return !count || !strcmp(count, "1");
}

/* The name of a file as srun(1) defines it. False for the patterns and words that only Slurm knows.
 */
static bool expand(const struct step *s, const char *pattern, char ret_path[PATH_MAX])
{
	const char *job = getenv("SLURM_JOB_ID") ?: "";
	size_t len = 0;

	for (const char *p = pattern; *p && len < PATH_MAX; p++) {
		if (*p != '%') {
			len += (size_t)snprintf(ret_path + len, PATH_MAX - len, "%c", *p);
			continue;
		}
		if (!*++p || !strchr("jJs", *p))
			return false;
		len += (size_t)snprintf(ret_path + len, PATH_MAX - len, "%s%s%s",
					*p == 's' ? "" : job, *p == 'J' ? "." : "",
					*p == 'j' ? "" : s->number);
	}
	return len < PATH_MAX && strpbrk(pattern, "./%") && !strchr(pattern, '\\');
}

/* Slurm's own count starts again in each run, and lacks the steps that run in place. */
static void take_number(const char *dir, struct step *s)
{
	_cleanup_close_ int file = open(PATH_JOIN(dir, "cfs-bin/steps"),
					O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);

	if (write(file, "\n", 1) == 1)
		snprintf(s->number, sizeof(s->number), "%lld",
			 (long long)lseek(file, 0, SEEK_CUR) - 1);
}

static long number_or_one(const char *text)
{
	return MAX(strtol(text ?: "", NULL, 10), 1);
}

/* Without a number of tasks, Slurm starts as many as the job's processors or GPUs allow. */
static bool has_one_task(const struct step *s)
{
	if (s->tasks)
		return is_one(s->tasks);
	return !getenv("SLURM_NTASKS_PER_GPU") && !getenv("SLURM_NTASKS_PER_SOCKET") &&
	       !getenv("SLURM_NTASKS_PER_CORE") &&
	       (!s->cpus ||
		number_or_one(getenv("SLURM_CPUS_ON_NODE")) < 2 * number_or_one(s->cpus));
}

/* The script knows the node of its first run. */
static bool is_own_node(const struct step *s, const char *name)
{
	return !strcmp(name, s->node) || !strcmp(name, getenv("SLURM_JOB_NODELIST") ?: "");
}

/* A colon separates the components of a heterogeneous step. */
static bool has_components(char **argv)
{
	while (*argv && strcmp(*argv, ":") != 0)
		argv++;
	return *argv;
}

/* False if an option needs Slurm. Those marked 'u' mean nothing for a single task. */
static bool parse(int argc, char **argv, struct step *s)
{
	static const struct option options[] = {
		{ "ntasks", required_argument, NULL, 'n' },
		{ "ntasks-per-node", required_argument, NULL, 'P' },
		{ "nodes", required_argument, NULL, 'N' },
		{ "nodelist", required_argument, NULL, 'w' },
		{ "cpus-per-task", required_argument, NULL, 'c' },
		{ "chdir", required_argument, NULL, 'D' },
		{ "output", required_argument, NULL, 'o' },
		{ "error", required_argument, NULL, 'e' },
		{ "export", required_argument, NULL, 'E' },
		{ "overlap", no_argument, NULL, 'O' },
		{ "cpu-bind", required_argument, NULL, 'u' },
		{ "cpu_bind", required_argument, NULL, 'u' },
		{ "distribution", required_argument, NULL, 'u' },
		{ "exact", no_argument, NULL, 'u' },
		{ "exclusive", optional_argument, NULL, 'u' },
		{ "hint", required_argument, NULL, 'u' },
		{ "job-name", required_argument, NULL, 'u' },
		{ "kill-on-bad-exit", optional_argument, NULL, 'u' },
		{ "mem", required_argument, NULL, 'u' },
		{ "mem-per-cpu", required_argument, NULL, 'u' },
		{ "quiet", no_argument, NULL, 'u' },
		{ "unbuffered", no_argument, NULL, 'u' },
		{ 0 },
	};

	opterr = 0;
	for (int c;
	     (c = getopt_long(argc, argv, "+n:N:c:D:o:e:J:m:w:K::Qu", options, NULL)) >= 0;) {
		if (c == '?' || (c == 'E' && strcasecmp(optarg, "ALL") != 0) ||
		    (c == 'P' && !is_one(optarg)) || (c == 'w' && !is_own_node(s, optarg)))
			return false;
		if ((c == 'o' || c == 'e') && !expand(s, optarg, c == 'o' ? s->output : s->error))
			return false;
		s->tasks = c == 'n' || (c == 'P' && !s->tasks) ? optarg : s->tasks;
		s->nodes = c == 'N' ? optarg : s->nodes;
		s->cpus = c == 'c' ? optarg : s->cpus;
		s->dir = c == 'D' ? optarg : s->dir;
		s->overlaps |= c == 'O';
	}
	return optind < argc && has_one_task(s) && !has_components(argv) && is_one(s->nodes) &&
	       is_one(getenv("SLURM_JOB_NUM_NODES"));
}

/* As in Slurm, a step waits for its share of the job's processors. The task keeps the lock. */
static void await_processors(const char *dir, const struct step *s)
{
	const long all = number_or_one(getenv("SLURM_CPUS_ON_NODE"));
	const long wanted = MIN(number_or_one(s->cpus), all);
	const int opened = open(PATH_JOIN(dir, "cfs-bin/processors"), O_WRONLY | O_CREAT, 0600);
	const int file = fcntl(opened, F_DUPFD, SLOT_FD_MIN);

	close(opened);
	for (;; usleep(SLOT_POLL_US))
		for (long at = 0; at + wanted <= all; at++)
			if (!fcntl(file, F_SETLK,
				   &(struct flock){
					   .l_type = F_WRLCK, .l_start = at, .l_len = wanted }) ||
			    errno != EAGAIN)
				return;
}

static bool redirect(const char *path, int fd)
{
	struct stat st;
	const bool exists = !stat(path, &st);
	const int truncation = exists && st.st_size && slurm_appends() ? 0 : O_TRUNC;
	_cleanup_close_ int file = -1;

	if (!exists)
		file_make_parents(path, 0777); /* as Slurm does from 23.02 on */
	file = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | truncation, 0666);
	return file >= 0 && dup2(file, fd) >= 0;
}

static void set_variables(const struct step *s)
{
	static const char *const ones[] = { "SLURM_NTASKS",	    "SLURM_NPROCS",
					    "SLURM_TASKS_PER_NODE", "SLURM_STEP_NUM_TASKS",
					    "SLURM_STEP_NUM_NODES", "SLURM_STEP_TASKS_PER_NODE" };
	static const char *const nodes[] = { "SLURMD_NODENAME", "SLURM_NODELIST",
					     "SLURM_JOB_NODELIST", "SLURM_STEP_NODELIST" };
	char pid[16];

	for (size_t i = 0; i < ARRAY_LEN(ones); i++)
		setenv(ones[i], "1", true);
	for (size_t i = 0; *s->node && i < ARRAY_LEN(nodes); i++)
		setenv(nodes[i], s->node, true);
	snprintf(pid, sizeof(pid), "%d", getpid());
	setenv("SLURM_TASK_PID", pid, true);
	setenv("CFS_RESUME_STEP", getenv("SLURM_JOB_ID") ?: "", true);
	setenv("SLURM_STEP_ID", s->number, true);
	setenv("SLURM_STEPID", s->number, true);
	if (s->cpus)
		setenv("SLURM_CPUS_PER_TASK", s->cpus, true);
}

/* Returns the name that has failed. srun also finds a program in the working directory. */
static const char *execute(const struct step *s, char **command)
{
	set_variables(s);
	if (s->dir && chdir(s->dir))
		return s->dir;
	if (*s->output &&
	    (!redirect(s->output, STDOUT_FILENO) || dup2(STDOUT_FILENO, STDERR_FILENO) < 0))
		return s->output;
	if (*s->error && !redirect(s->error, STDERR_FILENO))
		return s->error;
	execvp(*command, command);
	if (errno == ENOENT)
		execv(*command, command);
	return *command;
}

/* Returns PATTERN, or a copy that has the step's number in place of %s and %J. */
static char *fill_in_number(const struct step *s, char *pattern)
{
	char *filled = NULL;
	size_t size;
	FILE *out = strchr(pattern, '\\') ? NULL : open_memstream(&filled, &size);

	for (const char *p = pattern; out && *p;) {
		const int len = *p == '%' ? 1 + (int)strspn(p + 1, "0123456789") : 0;
		const int width = len > 1 ? (int)MIN(strtol(p + 1, NULL, 10), 10) : 0;

		if (len && p[len] == 's')
			fprintf(out, "%0*ld", width, strtol(s->number, NULL, 10));
		else if (len && p[len] == 'J')
			fprintf(out, "%.*sj.%s", len, p, s->number);
		else
			fprintf(out, "%.*s", len + 1, p);
		p += strnlen(p, (size_t)len + 1);
	}
	return out && !fclose(out) ? filled : pattern;
}

/* Does this option of srun(1) take the next word as its value? */
static bool takes_next_word(const char *option)
{
	static const char without_value[] =
		"bcast,compress,contiguous,disable-status,exact,exclusive,hold,immediate,"
		"kill-on-bad-exit,label,multi-prog,nice,no-allocate,no-kill,overcommit,overlap,"
		"oversubscribe,preserve-env,propagate,pty,quiet,quit-on-interrupt,resv-ports,"
		"spread-job,test-only,unbuffered,use-min-nodes,verbose,whole,x11";

	if (option[1] == '-')
		return !strchr(option, '=') && !mounts_has_option(without_value, option + 2);
	option += 1 + strspn(option + 1, SHORT_FLAGS);
	return *option && !option[1] && !strchr("bIkK", *option);
}

/* Slurm counts from 0 in each run, so a real step would overwrite the output of an earlier one. */
static void number_output_files(const struct step *s, char **argv)
{
	for (char **arg = argv + 1; *arg && **arg == '-' && strcmp(*arg, "--") != 0; arg++) {
		const bool names_file =
			(*arg)[1] == '-' ?
				!strncmp(*arg, "--out", 5) || !strncmp(*arg, "--err", 5) :
				strspn(*arg + 1 + strspn(*arg + 1, SHORT_FLAGS), "oe");

		if (takes_next_word(*arg) && arg[1])
			arg++;
		if (names_file)
			*arg = fill_in_number(s, *arg);
	}
}

int step_main(int argc, char **argv)
{
	struct step s = { getenv("SLURM_NTASKS") ?: getenv("SLURM_NTASKS_PER_NODE"),
			  .cpus = getenv("SLURM_CPUS_PER_TASK") };
	const char *dir = batch_enclosing_dir(), *failed;

	if (dir) {
		take_number(dir, &s);
		text_file_read_link(PATH_JOIN(dir, BATCH_NODE), s.node, sizeof(s.node));
	}
	if (!*s.number || !parse(argc, argv, &s)) {
		if (*s.number)
			number_output_files(&s, argv);
		return real_step_run(dir, argv);
	}
	mknod(PATH_JOIN(dir, STEP_SIGNALS_WANTED), S_IFREG | 0600, 0);
	/* A step within a step would wait for its own processors. */
	if (!s.overlaps &&
	    strcmp(getenv("CFS_RESUME_STEP") ?: "", getenv("SLURM_JOB_ID") ?: "") != 0)
		await_processors(dir, &s);
	failed = execute(&s, argv + optind);
	print_error("srun: error: %s: %s\n", failed, strerror(errno));
	return 2;
}

/* slurmd writes the file. Opening it for writing makes it one of the job's. */
int step_broadcast_main(int argc, char **argv)
{
	const int status = real_step_run(batch_enclosing_dir(), argv);

	if (!status && argc > 2 && close(open(argv[argc - 1], O_WRONLY | O_NONBLOCK | O_CLOEXEC)))
		close(open(argv[argc - 1], O_RDONLY | O_NONBLOCK | O_CLOEXEC));
	return status;
}
