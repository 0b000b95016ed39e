/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "migrate/resume/slurm.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/cleanup.h"
#include "common/text.h"
#include "migrate/process/tree.h"

static const char squeue_format[] =
	"--Format=State:|,TimeLeft:|,Requeue:|,BatchFlag:|,RestartCnt:|,PreemptTime:|,Reason:|,"
	"TimeUsed:|";

enum { STATE, TIME_LEFT, REQUEUE, BATCH, RESTARTS, PREEMPTED, REASON, TIME_USED, NR_FIELDS };
enum { ASK_S = 5, REQUEUE_S = 60 };

static bool parse_number(const char *text, uint64_t *ret_number)
{
	return text && text_u64(text_of(text, strlen(text)), ret_number);
}

static pid_t find_script(void)
{
	uint64_t task;

	if (!parse_number(getenv("SLURM_TASK_PID"), &task))
		return 0;
	for (pid_t pid = getppid(); pid > 1; pid = tree_parent(pid))
		if ((uint64_t)pid == task)
			return pid;
	return 0;
}

struct slurm_job slurm_find_job(void)
{
	struct slurm_job job = { 0 };
	uint64_t id, array, index;
	size_t len = 0;

	if (!parse_number(getenv("SLURM_JOB_ID"), &id))
		return job;
	snprintf(job.id, sizeof(job.id), "%" PRIu64, id);
	/* One task has the id of the array, which as an argument means all tasks. */
	if (parse_number(getenv("SLURM_ARRAY_JOB_ID"), &array) &&
	    parse_number(getenv("SLURM_ARRAY_TASK_ID"), &index)) {
		snprintf(job.id, sizeof(job.id), "%" PRIu64 "_%" PRIu64, array, index);
		len = (size_t)snprintf(job.part, sizeof(job.part), "task%" PRIu64, index);
	}
	if (parse_number(getenv("SLURM_STEP_NUM_TASKS"), &job.nr_tasks) && job.nr_tasks > 1 &&
	    parse_number(getenv("SLURM_PROCID"), &job.rank))
		snprintf(job.part + len, sizeof(job.part) - len, "rank%" PRIu64, job.rank);
	parse_number(getenv("SLURM_RESTART_COUNT"), &job.nr_restarts);
	job.script = find_script();
	return job;
}

/* A user's defaults could hide the job. */
static void forget_squeue_settings(void)
{
	char **kept = environ;

	for (char **e = environ; *e; e++)
		if (strncmp(*e, "SQUEUE_", strlen("SQUEUE_")) != 0)
			*kept++ = *e;
	*kept = NULL;
}

/* Errors are not shown, because they would land in the job's output. */
static bool run(const char *const *args, int output, unsigned limit_s)
{
	const pid_t pid = fork();
	int status;

	if (!pid) {
		sigset_t alarm_only;

		sigemptyset(&alarm_only);
		sigaddset(&alarm_only, SIGALRM);
		sigprocmask(SIG_UNBLOCK, &alarm_only, NULL);
		alarm(limit_s);
		forget_squeue_settings();
		dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDERR_FILENO);
		dup2(output, STDOUT_FILENO);
		execvp(args[0], (char **)(uintptr_t)args);
		_exit(127);
	}
	return pid > 0 && waitpid(pid, &status, 0) == pid && !status;
}

/* [[DAYS-]HOURS:]MINUTES:SECONDS. INVALID can mean more than a year. */
static uint64_t parse_duration(char *text)
{
	uint64_t days = 0, seconds = 0, number;

	if (strchr(text, '-') && !parse_number(strsep(&text, "-"), &days))
		return UINT64_MAX;
	while (text) {
		if (!parse_number(strsep(&text, ":"), &number))
			return UINT64_MAX;
		seconds = seconds * 60 + number;
	}
	return days * 86400 + seconds;
}

/* While processes are left, the state is COMPLETING whatever has ended the job. */
static enum slurm_phase phase_of(char *const fields[NR_FIELDS], bool has_restarted)
{
	if (has_restarted)
		return SLURM_REQUEUED;
	if (!strcmp(fields[STATE], "RUNNING"))
		return SLURM_RUNNING;
	if (!strcmp(fields[REASON], "TimeLimit"))
		return SLURM_TIMED_OUT;
	if (!strcmp(fields[STATE], "COMPLETING") && !strcmp(fields[REASON], "None") &&
	    !strcmp(fields[PREEMPTED], "N/A"))
		return SLURM_CANCELLED;
	return SLURM_ENDING;
}

struct slurm_state slurm_parse(char *line, uint64_t nr_restarts)
{
	char *fields[NR_FIELDS];
	uint64_t count;

	for (size_t i = 0; i < NR_FIELDS; i++)
		fields[i] = strsep(&line, "|");
	if (!line || !parse_number(fields[RESTARTS], &count))
		return (struct slurm_state){ SLURM_UNKNOWN };
	return (struct slurm_state){ phase_of(fields, count > nr_restarts),
				     *fields[REQUEUE] != '0' && *fields[BATCH] != '0',
				     parse_duration(fields[TIME_LEFT]),
				     parse_duration(fields[TIME_USED]) };
}

static bool read_answer(const char *const *args, char *ret_text, size_t size)
{
	_cleanup_close_ int output = memfd_create(args[0], MFD_CLOEXEC);

	memset(ret_text, 0, size);
	return output >= 0 && run(args, output, ASK_S) && pread(output, ret_text, size - 1, 0) >= 0;
}

static bool ask_squeue(const struct slurm_job *job, const char *format, char *ret_line, size_t size)
{
	const char *const args[] = { "squeue", "--noheader", "--states=all", format, "--jobs",
				     job->id,  NULL };

	return *job->id && read_answer(args, ret_line, size);
}

struct slurm_state slurm_ask(const struct slurm_job *job)
{
	char line[256];

	if (!ask_squeue(job, squeue_format, line, sizeof(line)))
		return (struct slurm_state){ SLURM_UNKNOWN };
	return slurm_parse(line, job->nr_restarts);
}

bool slurm_requeue(const struct slurm_job *job)
{
	return run((const char *[]){ "scontrol", "requeue", job->id, NULL }, STDERR_FILENO,
		   REQUEUE_S);
}

bool slurm_appends(void)
{
	static char config[64 << 10];
	const char *mode = getenv("SLURM_OPEN_MODE"), *line;
	char value;

	if (mode)
		return *mode == 'a';
	if (!read_answer((const char *[]){ "scontrol", "show", "config", NULL }, config,
			 sizeof(config)))
		return true;
	line = strstr(config, "JobFileAppend");
	return line && sscanf(line, "JobFileAppend = %c", &value) == 1 && strchr("1yY", value);
}

bool slurm_name_matches(const char *pattern, const char *path)
{
	char glob[PATH_MAX] = "", *end = glob;

	for (const char *p = basename(pattern); *p && end < glob + sizeof(glob) - 8; p++) {
		const char *letter = p + 1 + strspn(p + 1, "0123456789");

		if (*p == '%' && *letter) {
			end = stpcpy(end, strchr("AaJjnt", *letter) ? "[0-9]*" : "*");
			p = letter;
		} else {
			*end++ = '\\';
			*end++ = *p;
		}
	}
	return !fnmatch(glob, basename(path), 0);
}

/* squeue gives the wrong default name for the tasks of an array. */
bool slurm_is_output(const struct slurm_job *job, const char *path)
{
	static char patterns[2 * PATH_MAX]; /* A process belongs to one job. */
	char line[sizeof(patterns)], *rest = line;

	if (slurm_name_matches("slurm-%j.out", path))
		return true;
	if (!*patterns &&
	    !ask_squeue(job, "--Format=StdOut:|,StdErr:|", patterns, sizeof(patterns)))
		*patterns = '|';
	memcpy(line, patterns, sizeof(line));
	while (rest)
		if (slurm_name_matches(strsep(&rest, "|"), path))
			return true;
	return false;
}
