/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The commands that turn into a call of cfs. No shell sees the user's words. */
#include <fcntl.h>
#include <signal.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "cli/lib/args.h"
#include "cli/lib/cluster_proc.h"
#include "cli/openssi/need.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "common/input.h"

enum { EXIT_NOT_STARTED = 125 /* as in cfs run */ };

_Noreturn void exec_cfs(const struct request *rq, const char *const words[OWN_WORDS], int first)
{
	const char **argv = calloc(OWN_WORDS + (size_t)rq->nr_operands + 2, sizeof(*argv));
	size_t nr = 0;

	if (argv) {
		argv[nr++] = "cfs";
		for (int i = 0; i < OWN_WORDS; i++)
			if (words[i])
				argv[nr++] = words[i];
		for (int i = first; i < rq->nr_operands; i++)
			argv[nr++] = rq->operands[i];
		execvp("cfs", (char **)argv);
	}
	print_error("%s: cannot run cfs: %s; check that it is in PATH\n", rq->name,
		    strerror(errno));
	_exit(EXIT_NOT_STARTED);
}

/* NODE and OPTION may be NULL. */
static _Noreturn void exec_job(const struct request *rq, const char *node, const char *option,
			       int first)
{
	const bool on_terminal = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
	const char *const words[OWN_WORDS] = { "run",
					       node ? "--node" : NULL,
					       node,
					       rq->pin ? "--lock" : NULL,
					       on_terminal ? "--tty" : NULL,
					       option,
					       "--" };

	exec_cfs(rq, words, first);
}

int openssi_onnode(const struct request *rq)
{
	exec_job(rq, rq->operands[0], NULL, strcmp(rq->operands[1], "--") ? 1 : 2);
}

int openssi_fast(const struct request *rq)
{
	exec_job(rq, "best", NULL, 0);
}

int openssi_migrate(const struct request *rq)
{
	exec_cfs(rq, (const char *[OWN_WORDS]){ "migrate", "--" }, 0);
}

/* The job gets no input, because the first node would take all of it. */
static int run_and_wait(const struct request *rq, const char *node)
{
	const pid_t child = fork();
	int status;

	if (!child) {
		prctl(PR_SET_PDEATHSIG, SIGTERM);
		close(STDIN_FILENO);
		(void)open("/dev/null", O_RDONLY);
		exec_job(rq, node, NULL, 0);
	}
	if (child < 0 || waitpid(child, &status, 0) < 0) {
		print_error("%s: cannot run the command on %s: %s\n", rq->name, node,
			    strerror(errno));
		return EXIT_NOT_STARTED;
	}
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int openssi_onall(const struct request *rq)
{
	json_auto_t *nodes = need_members(rq, NULL);
	int highest = -1;
	const char *name;
	json_t *node;

	signal(SIGCHLD, SIG_DFL);
	json_object_foreach(nodes, name, node) {
		const char *state = field_text(node, "state");
		int status;

		if (strcmp(state, "UP")) {
			print_error("%s: skipped %s, which is %s\n", rq->name, name, state);
			continue;
		}
		if (rq->names)
			printf("(%s)\n", name);
		else
			printf("(node %.0f)\n", field_number(node, "id"));
		fflush(stdout);
		status = run_and_wait(rq, name);
		highest = MAX(highest, status);
	}
	return highest < 0 ? EXIT_NOT_STARTED : highest;
}

static int balance_process(const struct request *rq, bool on)
{
	const uint32_t pid = need_pid(rq, rq->pid);
	_cleanup_close_ int proc = need_proc(rq);
	char reason[1024];

	if (cluster_proc_control(proc, pid, "balance", on ? "1" : "0", reason, sizeof(reason)) == 0)
		return 0;
	print_error("%s: pid %u: %s\n", rq->name, pid, reason);
	return 1;
}

int openssi_loadlevel(const struct request *rq)
{
	const struct text word = input_of(rq->nr_operands == 1 ? rq->operands[0] : "");
	const bool on = input_is(word, "on"), is_switch = on || input_is(word, "off");
	const int nr_targets = rq->all + (rq->node != NULL) + (rq->pid != NULL);

	if (nr_targets != (is_switch ? 1 : 0)) {
		print_error("%s: give one of -a, -n NODE and -p PID, and then on or off\n",
			    rq->name);
		return EXIT_USAGE;
	}
	if (rq->json && rq->nr_operands) {
		print_error("%s: --json shows the state, and takes no other arguments\n", rq->name);
		return EXIT_USAGE;
	}
	if (rq->pid)
		return balance_process(rq, on);
	if (is_switch)
		exec_cfs(rq,
			 (const char *[OWN_WORDS]){ "balance", "--", on ? "on" : "off", rq->node },
			 1);
	if (rq->nr_operands)
		exec_job(rq, NULL, "--balance", 0);
	exec_cfs(rq, (const char *[OWN_WORDS]){ "balance", "status", rq->json ? "--json" : NULL },
		 0);
}
