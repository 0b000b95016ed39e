/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "common/nsec.h"
#include "common/text_file.h"
#include "migrate/files/private.h"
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
	"TimeUsed:|,JobID:|,JobArrayID:|,SubmitTime:|,Partition:|,QOS:|";

enum {
	STATE,
	TIME_LEFT,
	REQUEUE,
	BATCH,
	RESTARTS,
	PREEMPTED,
	REASON,
	TIME_USED,
	NUMBER,
	ID,
	SUBMITTED,
	PARTITION,
	QOS,
	NR_FIELDS
};
enum { ASK_S = 5, FIRST_ASK_TRIES = 3, REQUEUE_S = 60, WARNING_DEFAULT_S = 60 };
enum { LAST_WITHOUT_REQUEUE = 22 };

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

/* The title of a task's parent is "slurmstepd: [12.0]", and that of a script's "[12.batch]". */
static bool is_batch_script(void)
{
	char title[128] = "";
	uint64_t task;

	if (parse_number(getenv("SLURM_TASK_PID"), &task))
		text_file_read(PROC_PATH("%d/cmdline", tree_parent((pid_t)task)), title,
			       sizeof(title));
	return strstr(title, ".batch]");
}

static void identify_by_variables(struct slurm_job *job)
{
	uint64_t array, index;

	if (parse_number(getenv("SLURM_ARRAY_JOB_ID"), &array) &&
	    parse_number(getenv("SLURM_ARRAY_TASK_ID"), &index))
		snprintf(job->id, sizeof(job->id), "%" PRIu64 "_%" PRIu64, array, index);
	parse_number(getenv("SLURM_RESTART_COUNT"), &job->nr_restarts);
}

static bool identify_by_squeue(struct slurm_job *job)
{
	const uint64_t asked_ns = nsec_now();
	const struct slurm_state state = slurm_ask(job);

	/* A job that is being requeued already shows the count of its next run. */
	if (state.phase != SLURM_RUNNING)
		return false;
	memcpy(job->id, state.id, sizeof(job->id));
	job->nr_restarts = state.nr_restarts;
	job->submitted = state.submitted;
	/* squeue rounds to seconds. */
	job->began_ns = state.used_s == UINT64_MAX ? 0 :
						     asked_ns - (state.used_s + 1) * NSEC_PER_SEC;
	return true;
}

struct slurm_job slurm_find_job(void)
{
	struct slurm_job job = { 0 };
	size_t len = 0;

	if (!parse_number(getenv("SLURM_JOB_ID"), &job.number))
		return job;
	snprintf(job.id, sizeof(job.id), "%" PRIu64, job.number);
	job.nr_restarts = UINT64_MAX;
	for (int i = 0; i < FIRST_ASK_TRIES && !identify_by_squeue(&job); i++)
		sleep(1);
	if (job.nr_restarts == UINT64_MAX) {
		job.nr_restarts = 0;
		identify_by_variables(&job);
	}
	if (strchr(job.id, '_'))
		len = (size_t)snprintf(job.part, sizeof(job.part), "task%s",
				       strchr(job.id, '_') + 1);
	if (!is_batch_script() && parse_number(getenv("SLURM_STEP_NUM_TASKS"), &job.nr_tasks) &&
	    job.nr_tasks > 1 && parse_number(getenv("SLURM_PROCID"), &job.rank))
		snprintf(job.part + len, sizeof(job.part) - len, "rank%" PRIu64, job.rank);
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
		setenv("SLURM_TIME_FORMAT", "%s", true);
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
	struct slurm_state state = { SLURM_UNKNOWN };

	for (size_t i = 0; i < NR_FIELDS; i++)
		fields[i] = strsep(&line, "|");
	if (!fields[NUMBER] || !parse_number(fields[RESTARTS], &state.nr_restarts))
		return state;
	state.phase = phase_of(fields, state.nr_restarts > nr_restarts);
	state.can_requeue = *fields[REQUEUE] != '0' && *fields[BATCH] != '0';
	state.is_preempted = strcmp(fields[PREEMPTED], "N/A") != 0;
	state.left_s = parse_duration(fields[TIME_LEFT]);
	state.used_s = parse_duration(fields[TIME_USED]);
	parse_number(fields[NUMBER], &state.number);
	parse_number(fields[SUBMITTED], &state.submitted);
	snprintf(state.id, sizeof(state.id), "%s", fields[ID] ?: "");
	snprintf(state.partition, sizeof(state.partition), "%s", fields[PARTITION] ?: "");
	snprintf(state.qos, sizeof(state.qos), "%s", fields[QOS] ?: "");
	return state;
}

/* To be freed. NULL: the command has failed. */
static char *read_answer(const char *const *args)
{
	_cleanup_close_ int output = memfd_create(args[0], MFD_CLOEXEC);
	char *text = NULL;

	if (output >= 0 && run(args, output, ASK_S))
		private_load(output, &text);
	return text;
}

static char *ask_squeue(const struct slurm_job *job, const char *format)
{
	char number[24];
	const char *const args[] = { "squeue", "--noheader", "--states=all",
				     format,   "--jobs",     job->submitted ? job->id : number,
				     NULL };

	snprintf(number, sizeof(number), "%" PRIu64, job->number);
	return *job->id ? read_answer(args) : NULL;
}

/* One task has the number of its array, which as an argument means all tasks. */
struct slurm_state slurm_ask(const struct slurm_job *job)
{
	_cleanup_free_ char *lines = ask_squeue(job, squeue_format);

	for (char *rest = lines; rest;) {
		struct slurm_state state = slurm_parse(strsep(&rest, "\n"), job->nr_restarts);

		if (!state.phase || (state.number && state.number != job->number))
			continue;
		if (!strchr(state.id, '_'))
			snprintf(state.id, sizeof(state.id), "%" PRIu64, job->number);
		/* With an inherited count, a requeue would look like scancel. */
		if (state.phase == SLURM_CANCELLED && !job->submitted && job->nr_restarts)
			state.phase = SLURM_ENDING;
		return state;
	}
	return (struct slurm_state){ SLURM_UNKNOWN };
}

char *slurm_list_jobs(void)
{
	/* The heading puts a newline before the first id. %i shows a heterogeneous job as 12+0. */
	return read_answer(
		(const char *[]){ "squeue", "--all", "--array", "--format=%i\n%A", NULL });
}

bool slurm_is_interrupting(const struct slurm_state *job)
{
	return job->phase == SLURM_RUNNING ? job->is_preempted :
					     job->phase && job->phase != SLURM_CANCELLED;
}

bool slurm_requeue(const struct slurm_state *job)
{
	return run((const char *[]){ "scontrol", "requeue", job->id, NULL }, STDERR_FILENO,
		   REQUEUE_S);
}

/* To be freed. NULL: no answer. */
static char *read_config(void)
{
	return read_answer((const char *[]){ "scontrol", "show", "config", NULL });
}

/* A setting that the text lacks is empty. */
static char *find_setting(const char *text, const char *name, char ret_value[SLURM_NAME_MAX])
{
	const char *line = strstr(text ?: "", name);

	*ret_value = 0;
	if (line)
		sscanf(line + strlen(name), " = %63s", ret_value);
	return ret_value;
}

/* False: no answer. */
static bool read_setting(const char *name, char ret_value[SLURM_NAME_MAX])
{
	_cleanup_free_ char *config = read_config();

	find_setting(config, name, ret_value);
	return config;
}

/* UINT64_MAX: Slurm does not tell. */
static uint64_t read_grace_s(const struct slurm_state *job, const char *preempt_type)
{
	const char *const of_qos[] = { "sacctmgr", "--noheader", "--parsable2",	     "show",
				       "qos",	   job->qos,	 "format=GraceTime", NULL };
	const char *const of_partition[] = { "scontrol", "show", "partition", job->partition,
					     NULL };
	const bool is_by_qos = !strcmp(preempt_type, "preempt/qos");
	_cleanup_free_ char *answer = read_answer(is_by_qos ? of_qos : of_partition);
	char value[SLURM_NAME_MAX];

	if (answer && is_by_qos)
		return parse_duration(strsep(&(char *){ answer }, "\n"));
	return parse_duration(find_setting(answer, " GraceTime", value));
}

/*
 * The job's own record does not tell: the end of a grace time sets PreemptTime anew. In doubt the
 * answer is yes, which costs a directory that stays, and not a job that runs twice.
 */
bool slurm_requeues_at_end(const struct slurm_state *job)
{
	_cleanup_free_ char *config = NULL;
	char value[SLURM_NAME_MAX];

	if (!job->is_preempted || !job->can_requeue)
		return false;
	config = read_config();
	if (!config)
		return true;
	if (strtol(find_setting(config, "\nSLURM_VERSION", value), NULL, 10) <=
	    LAST_WITHOUT_REQUEUE)
		return false;
	return job->phase == SLURM_RUNNING ||
	       read_grace_s(job, find_setting(config, "\nPreemptType", value));
}

bool slurm_cluster_name(char ret_name[SLURM_NAME_MAX])
{
	return read_setting("\nClusterName", ret_name);
}

bool slurm_appends(void)
{
	const char *mode = getenv("SLURM_OPEN_MODE");
	char value[SLURM_NAME_MAX];

	if (mode)
		return *mode == 'a';
	return !read_setting("\nJobFileAppend", value) || strspn(value, "1yY");
}

/* The option is --signal=[{R|B}:]SIGNAL[@SECONDS]. */
long slurm_warning_seconds(const char *line)
{
	const char *option = strstr(line, "--signal"), *comment = strstr(line, " #"), *at;
	char value[64];

	if (strncmp(line, "#SBATCH", strlen("#SBATCH")) != 0 || !option ||
	    (comment && comment < option) || sscanf(option, "--signal%*[= \t\"']%63s", value) != 1)
		return -1;
	at = strchr(value, '@');
	return at ? strtol(at + 1, NULL, 10) : WARNING_DEFAULT_S;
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
	static char *patterns; /* A process belongs to one job. */
	char line[2 * PATH_MAX], *rest = line;

	if (slurm_name_matches("slurm-%j.out", path))
		return true;
	if (!patterns)
		patterns = ask_squeue(job, "--Format=StdOut:|,StdErr:|") ?: strdup("");
	snprintf(line, sizeof(line), "%s", patterns ?: "");
	while (rest)
		if (slurm_name_matches(strsep(&rest, "|"), path))
			return true;
	return false;
}
