/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs: the command. Each verb is a row of commands.def and a file cmd_<verb>.c. */
#include "cli/lib/cmd.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/complete/complete.h"
#include "cli/grammar/help.h"
#include "cli/grammar/suggest.h"
#include "cli/lib/args.h"
#include "cli/monitor/publisher.h"
#include "cluster/client/snapshot_keeper.h"
#include "cluster/identity/state_dir.h"
#include "common/escape.h"
#include "common/log.h"
#include "common/process/crlf.h"
#include "migrate/resume/step.h"
#include "migrate/resume/step_signals.h"

/* In the order of the rows of grammar[] that have one. */
static int (*const functions[])(int argc, char **argv) = {
#define CMD(name, function, ...) function,
#define OWN_SUB CMD
#include "cli/grammar/commands.def"
};

static int run_row(const struct grammar_row *row, int argc, char **argv)
{
	size_t nr = 0;

	for (const struct grammar_row *before = grammar; before < row; before++)
		nr += before->kind == ROW_COMMAND || before->has_function;
	return functions[nr](argc, argv);
}

/* ARGV begins with the command. */
static int run_command(int argc, char **argv)
{
	const struct grammar_row *sub, *command = strchr(argv[0], ' ') ? NULL : grammar_find(argv[0]);
	char text[GRAMMAR_TEXT_MAX];
	int at;

	if (!command) {
		print_error("cfs: there is no command %s: %s\n", argv[0], suggest(NULL, argv[0], text));
		return EXIT_USAGE;
	}
	sub = grammar_find_own_sub(command, argv + 1, &at);
	if (!sub)
		return run_row(command, argc, argv);
	/* Options before the subcommand are its own too. */
	memmove((void *)&argv[2], (void *)&argv[1], (size_t)at * sizeof(*argv));
	snprintf(text, sizeof(text), "%s %s", command->name, sub->name);
	argv[1] = text;
	return run_row(sub, argc - 1, argv + 1);
}

/* cfs help COMMAND [SUBCOMMAND]. WORDS end in NULL. */
static int run_help(char **words)
{
	const struct grammar_row *command = grammar_find(words[0]);
	char help[] = "--help";

	if (command && words[1] && grammar_find_sub(command, words[1]))
		return run_command(3, (char *[]){ words[0], words[1], help, NULL });
	return run_command(2, (char *[]){ words[0], help, NULL });
}

static bool is_one_of(const char *arg, const char *a, const char *b, const char *c)
{
	return !strcmp(arg, a) || !strcmp(arg, b) || !strcmp(arg, c);
}

static bool is_help(const char *arg)
{
	return is_one_of(arg, "--help", "-h", "help");
}

static bool is_version(const char *arg)
{
	return is_one_of(arg, "--version", "-V", "version");
}

/* Started with a standard stream closed: the first file that we open shall not be taken for it. What takes its place is closed on exec, as
   nothing is that we were started with: so cfs run knows (run_spec.c). */
static void open_streams(void)
{
	int fd;

	do
		fd = open("/dev/null", O_RDWR | O_CLOEXEC);
	while (fd >= 0 && fd <= STDERR_FILENO);
	if (fd >= 0)
		close(fd);
}

/* What was not written was not said: a full disk is no success. */
static void close_output(void)
{
	if (!ferror(stdout) && fflush(stdout) == 0)
		return;
	print_error("cfs: the output cannot be written: %s\n", strerror(errno));
	_exit(1);
}

/* The words of a job's command are the user's text. cfs run warns of a carriage return there. */
static int take_line_ends(int argc, char **argv)
{
	bool declares = false;

	/* Options may come before the subcommand. */
	for (int i = 2; i < argc - 1 && !strcmp(argv[1], "job"); i++)
		declares |= is_one_of(argv[i], "add", "create", "set");
	if (declares && crlf_ends_word(argv[argc - 1])) {
		print_error("cfs job: the last argument " CRLF_IN_ARGUMENT "\n");
		exit(EXIT_USAGE);
	}
	return declares || (argc > 1 && !strcmp(argv[1], "run")) ? argc : crlf_strip_arguments(argc, argv);
}

/* The caller waits for this process, and then talks to its child on standard input. */
static int keep_snapshot(const char *fs)
{
	const pid_t pid = fork();

	signal(SIGPIPE, SIG_IGN);
	return (pid ?: snapshot_keeper_run(state_dir_choose(NULL), fs, STDIN_FILENO)) < 0;
}

int main(int argc, char **argv)
{
	if (argc && !strcmp(basename(argv[0]), "srun"))
		return step_main(argc, argv);
	if (argc && !strcmp(basename(argv[0]), "sbcast"))
		return step_broadcast_main(argc, argv);
	if (argc && !strcmp(basename(argv[0]), STEP_SIGNALS_PROGRAM))
		return step_signals_main();
	open_streams();
	escape_stderr();
	atexit(close_output);
	argc = take_line_ends(argc, argv);
	/* The verbs say themselves what went wrong, in a user's words. */
	if (!getenv("CFS_LOG"))
		log_set_level(LOG_LEVEL_NONE);
	if (argc < 2) {
		help_print_overview(stderr);
		return EXIT_USAGE;
	}
	/* Older daemons use these two until they restart after an upgrade. */
	if (argc == 2 && !strcmp(argv[1], "--serve-status"))
		return publisher_run();
	if (argc == 3 && !strcmp(argv[1], "--keep-snapshot"))
		return keep_snapshot(argv[2]);
	if (argc > 2 && !strcmp(argv[1], "--complete"))
		return complete(argv + 2, run_command);
	if (argc == 2 && !strcmp(argv[1], "--synopses")) {
		help_print_synopses();
		return 0;
	}
	if (argc > 2 && !strcmp(argv[1], "help")) {
		if (!is_help(argv[2]) && !is_version(argv[2]))
			return run_help(argv + 2);
		argv++;
	}
	if (is_help(argv[1])) {
		help_print_overview(stdout);
		return 0;
	}
	if (is_version(argv[1])) {
		puts(CLI_VERSION);
		return 0;
	}
	return run_command(argc - 1, argv + 1);
}
