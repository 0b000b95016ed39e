/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * cfs-unit is the first process of a run that has more than one command, or a container. It has the
 * rights of the job's user, and ends with the job. See cfs-unit(8).
 */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "common/cleanup.h"
#include "common/clock.h"
#include "common/escape.h"
#include "common/file.h"
#include "common/input.h"
#include "common/process/children.h"
#include "migrate/declared/command.h"
#include "migrate/declared/runner/env_file.h"
#include "migrate/declared/runner/podman.h"

enum { ENV_FILE_MAX = 1 << 20, PODMAN_SLACK_MS = 5000 };
#define FAILED W_EXITCODE(1, 0)

static struct unit unit;
static struct processes processes;
static bool has_started; /* the command */

/* ---- variables ---- */

static bool load_variables(const char *setting)
{
	const char *path = setting + (*setting == '-');
	_cleanup_free_ char *text = NULL;
	struct wire_writer env = { 0 };
	size_t len;
	const int r = file_load("", path + 1, ENV_FILE_MAX, &text, &len);

	if (r == -ENOENT && path != setting)
		return true;
	if (r) {
		print_error("cfs: EnvironmentFile: %s: %s: %s\n", path, strerror(-r),
			    r == -EFBIG ? "the limit is 1 MiB" :
					  "the job's user must be able to read it on each node");
		return false;
	}
	env_file_parse(text, &env);
	WORDS_FOREACH(assignment, &env)
	putenv(strdup(assignment));
	wire_writer_release(&env);
	return true;
}

static void expand(const struct wire_writer *words, struct wire_writer *argv)
{
	struct wire_writer env = { 0 };

	for (char **assignment = environ; *assignment; assignment++)
		words_add(&env, *assignment);
	words_expand(words, &env, argv);
	wire_writer_release(&env);
}

/* ---- steps ---- */

static int run_step(const char *line)
{
	struct wire_writer words = { 0 }, argv = { 0 };
	int status;

	words_split(line, &words);
	expand(&words, &argv);
	status = processes_run(&processes, &argv, STDOUT_FILENO);
	wire_writer_release(&words);
	wire_writer_release(&argv);
	return status;
}

/* Returns the status of the first step that fails and has no "-", or 0. */
static int run_steps(enum unit_key key)
{
	WORDS_FOREACH(line, &unit.values[key])
	{
		const int status = run_step(line + (*line == '-'));

		if (status == PROCESS_UNFINISHED && key != UNIT_START_PRE)
			print_error("cfs: %s=%s is killed, because it has not ended in time\n",
				    unit_key_name(key), line);
		if (status == PROCESS_UNFINISHED)
			return FAILED;
		if (status && *line != '-') {
			print_error("cfs: %s=%s has failed\n", unit_key_name(key), line);
			return status;
		}
	}
	return 0;
}

/* ---- the command ---- */

/* A command that has exited with 0 may have left a daemon. */
static bool is_running(void)
{
	const bool runs_once = unit_is_oneshot(&unit) || unit_text(&unit, UNIT_CALENDAR) ||
			       unit_text(&unit, UNIT_EVERY);

	return processes.command || (!processes.command_status && processes.has_children &&
				     !runs_once && !unit_is_container(&unit));
}

static void announce_start(void)
{
	prctl(PR_SET_NAME, COMMAND_RUNNER "-ready");
	if (unit_is_container(&unit))
		podman_inspect(&processes, &unit);
}

static bool start_command(void)
{
	const bool is_container = unit_is_container(&unit);
	struct wire_writer words = { 0 }, argv = { 0 };
	bool is_good;

	expand(&unit.values[is_container ? UNIT_ARGUMENTS : UNIT_EXEC_START], &words);
	if (!unit_keeps_runner(&unit))
		processes_execute(&words);
	is_good = is_container ? podman_prepare(&processes, &unit, &words, &argv) :
				 !unit_notifies(&unit) || processes_listen(&processes);
	if (is_good)
		processes.command = processes_start(is_container ? &argv : &words, STDOUT_FILENO);
	processes.is_ready = processes.notify < 0;
	unsetenv("NOTIFY_SOCKET");
	wire_writer_release(&words);
	wire_writer_release(&argv);
	return is_good;
}

/* Returns the run's wait status when the command has ended, or the run must stop. */
static int run_command(void)
{
	bool is_announced = false, is_daemon = false;

	has_started = start_command();
	if (!has_started)
		return FAILED;
	do {
		is_daemon |= !processes.command;
		if (processes.is_ready && !is_announced) {
			is_announced = true;
			announce_start();
		} else {
			processes_wait(&processes, PROCESS_NO_DEADLINE);
		}
	} while (is_running() && !processes.must_stop);
	if (processes.must_stop)
		return 0;
	if (unit_is_container(&unit))
		return podman_judge_end(&processes, &unit, processes.command_status);
	if (is_daemon)
		print_error("cfs: its processes in the background have ended\n");
	return is_daemon ? FAILED : processes.command_status;
}

/* ---- the end ---- */

static void begin_stage(void)
{
	processes.deadline_ms = monotonic_ms() +
				1000 * unit_number(&unit, UNIT_STOP_TIMEOUT, UNIT_STOP_TIMEOUT_S);
}

static void run_stop_steps(void)
{
	char pid[24];

	snprintf(pid, sizeof(pid), "%d", processes.command ?: children_first());
	setenv("MAINPID", pid, true);
	begin_stage();
	run_steps(UNIT_STOP);
	unsetenv("MAINPID");
}

/* As cfs-migrated does without cfs-unit: first the command, and then what it has left. */
static void signal_processes(void)
{
	const int signo = (int)unit_number(&unit, UNIT_KILL_SIGNAL, SIGTERM);
	const bool is_mixed = unit_number(&unit, UNIT_KILL_MODE, 0);
	const bool had_command = processes.command;

	if (had_command) {
		kill(is_mixed ? processes.command : -processes.command, signo);
		killpg(processes.command, SIGCONT);
	}
	while (processes.command && processes_wait(&processes, processes.deadline_ms))
		;
	if (processes.command)
		print_error("cfs: it is killed, because it has not ended in time\n");
	if (processes.command || (is_mixed && had_command))
		return;
	children_signal(signo);
	while (processes.has_children && processes_wait(&processes, processes.deadline_ms))
		;
}

static void stop_command(void)
{
	if (processes.is_ready)
		run_stop_steps();
	begin_stage();
	if (!unit_is_container(&unit)) {
		signal_processes();
		return;
	}
	processes.deadline_ms += PODMAN_SLACK_MS;
	podman_stop(&processes, &unit);
	while (processes.is_ready && processes.command &&
	       processes_wait(&processes, processes.deadline_ms))
		;
}

/* As systemd does for ExecStopPost. */
static void export_result(int status)
{
	const int end = processes.command_status;
	char number[12];

	setenv("SERVICE_RESULT",
	       !status		   ? "success" :
	       WIFSIGNALED(status) ? "signal" :
				     "exit-code",
	       true);
	if (!has_started)
		return;
	snprintf(number, sizeof(number), "%d", WEXITSTATUS(end));
	setenv("EXIT_CODE", WIFSIGNALED(end) ? "killed" : "exited", true);
	setenv("EXIT_STATUS", WIFSIGNALED(end) ? sigabbrev_np(WTERMSIG(end)) ?: "" : number, true);
}

static int exit_as(int status)
{
	sigset_t none;

	if (!WIFSIGNALED(status))
		return WEXITSTATUS(status);
	prctl(PR_SET_DUMPABLE, 0); /* A core of ours would replace the command's. */
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	raise(WTERMSIG(status));
	return 128 + WTERMSIG(status);
}

static int run(void)
{
	int status = run_steps(UNIT_START_PRE);

	children_kill_all();
	status = status ?: run_command();
	if (processes.must_stop && is_running())
		stop_command();
	children_kill_all();
	begin_stage();
	export_result(status);
	run_steps(UNIT_STOP_POST);
	children_kill_all();
	return exit_as(status);
}

int main(int argc, char **argv)
{
	const char *text = getenv(COMMAND_UNIT_VARIABLE);
	struct wire_writer check = { 0 };
	struct unit_error error;

	if (!text || !unit_parse(&unit, input_of(text), &error)) {
		fprintf(stderr,
			"cfs-unit: only cfs-migrated starts this program; see cfs-unit(8)\n");
		return 2;
	}
	unsetenv(COMMAND_UNIT_VARIABLE);
	WORDS_FOREACH(setting, &unit.values[UNIT_ENVIRONMENT_FILE])
	if (!load_variables(setting))
		return 1;
	for (int i = 1; i < argc; i++)
		words_add(&check, argv[i]);
	if (argc > 1)
		processes_execute(&check);
	return processes_init(&processes) ? run() : 1;
}
