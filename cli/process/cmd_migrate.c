/* SPDX-License-Identifier: GPL-2.0-or-later */
/* cfs migrate PID NODE: the same as writing NODE into /cluster/proc/PID/goto, without the mount. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/lib/args.h"
#include "cli/lib/cmd.h"
#include "cli/lib/json.h"
#include "cli/process/goto.h"
#include "cli/process/move_wait.h"
#include "common/bytes.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/client/order.h"
#include "migrate/guest/warnings.h"
#include "migrate/move/load.h"

struct args {
	const char **pids;
	int nr_pids;
	const char *node; /* NULL with --cancel */
	unsigned flags; /* enum goto_flags */
	bool force, json;
};

static void check_args(struct argp_state *state, struct args *a)
{
	if (!a->nr_pids)
		usage_error(state, "the pid is missing");
	if (a->flags & GOTO_CANCEL && (a->flags != GOTO_CANCEL || a->force || a->json))
		usage_error(state, "--cancel cannot be combined with other options");
	if (a->force && (a->flags || a->json))
		usage_error(state, "--force cannot be combined with other options");
	if (a->flags & GOTO_CANCEL)
		return;
	if (a->nr_pids == 1)
		usage_error(state, "the node is missing");
	a->node = a->pids[--a->nr_pids];
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
	struct args *a = state->input;

	switch (key) {
	case 'c':
		a->flags |= GOTO_CANCEL;
		return 0;
	case 'l':
		a->flags |= GOTO_LAZY;
		return 0;
	case 'n':
		a->flags |= GOTO_DRY;
		return 0;
	case ARGP_KEY_ARG:
		a->pids[a->nr_pids++] = arg;
		return 0;
	case ARGP_KEY_END:
		check_args(state, a);
		return 0;
	default:
		return ARGP_ERR_UNKNOWN;
	}
}

/* OUTCOME is "has moved" or "can move". A virtual machine's pause comes as the first warning. */
static void print_warnings(const char *pid, const char *outcome, const char *warnings)
{
	char text[MOVE_WARNING_MAX];

	while (warnings_next(&warnings, text))
		print_error("cfs migrate: %s %s%s %s\n", pid, outcome,
			    strncmp(text, VM_PAUSED, strlen(VM_PAUSED)) ? ", but" : ";", text);
}

/* ---- the outcome of a dry run ---- */

/* A summary of A PROCESS AFTER A MOVE in cfs-move(7). */
static const struct difference {
	const char *kind; /* of the dependency that brings it; NULL: any move does */
	const char *text;
} differences[] = {
	{ NULL, "ps, pgrep and kill find the children that it starts later only under globalview" },
	{ NULL, "its killall, fuser and renice miss the processes outside its job" },
	{ NULL, "its session id, its process group id and a signal's sender can change" },
	{ NULL, "its usage counters, and the times that time(1) shows, start again" },
	{ NULL, "epoll_wait and similar calls can return EINTR once" },
	{ NULL, "its local files get new device numbers, so tar or du can miss a hard link" },
	{ "directory", "it does not reach home's /dev/shm, System V objects or abstract sockets" },
	{ "directory", "it sees the changes to directories at home up to a second late" },
	{ "pipe", "its binary output can mix with that of other writers to the same pipe" },
	{ "terminal", "it gets no SIGTTIN from its terminal, and can get SIGHUP twice" },
	{ "socket", "its MPTCP listeners become TCP listeners" },
};

static bool may_apply(const struct difference *difference, const json_t *depends)
{
	const json_t *one;
	size_t i;

	json_array_foreach(depends, i, one)
		if (difference->kind && field_is(one, "kind", difference->kind))
			return true;
	return !difference->kind;
}

static void print_dry_run(const char *pid, const char *node, const struct move_wait *w,
			  const char *warnings)
{
	const json_t *one;
	size_t i;

	printf("%s can move to %s\n", pid, node);
	json_array_foreach(w->depends, i, one)
		printf("  will depend on %s: %s%s%s\n", field_text(one, "node"),
		       field_text(one, "kind"), *field_text(one, "detail") ? ", " : "",
		       field_text(one, "detail"));
	puts("  these differences may apply (see A PROCESS AFTER A MOVE in cfs-move(7)):");
	for (i = 0; i < ARRAY_LEN(differences); i++)
		if (may_apply(&differences[i], w->depends))
			printf("    %s\n", differences[i].text);
	fflush(stdout);
	print_warnings(pid, "can move", warnings);
}

static json_t *dry_run_json(uint32_t pid, const char *node, const struct move_wait *w,
			    struct run_answer *answer)
{
	json_t *reasons = json_array();
	char *rest = answer->reason;
	const char *line;

	while (answer->error && (line = strsep(&rest, "\n")) && *line)
		json_array_append_new(reasons, json_string(ESCAPED_PATH(line)));
	return json_pack("{sI ss sb so sO? ss?}", "pid", (json_int_t)pid, "node",
			 ESCAPED_PATH(node), "can_move", !answer->error, "reasons", reasons,
			 "depends", answer->error ? NULL : w->depends, "warning",
			 !answer->error && *answer->reason ? ESCAPED_PATH(answer->reason) : NULL);
}

/* ---- moves ---- */

/* Of several processes, the message must name the one that stays. */
static void print_refusal(const struct args *a, struct order_conf conf, uint32_t pid,
			  const struct run_answer *answer)
{
	char verb[32];

	snprintf(verb, sizeof(verb), "migrate: pid %u", pid);
	if (a->nr_pids > 1 && answer->error != -ESRCH)
		conf.verb = verb;
	order_print_refusal(&conf, answer);
}

static void name_move(const struct args *a, int index, char *ret_title, size_t size)
{
	if (a->nr_pids > 1)
		format_line(ret_title, size, "%s to %s (%d of %d)", a->pids[index], a->node,
			    index + 1, a->nr_pids);
	else
		format_line(ret_title, size, "%s to %s", a->pids[index], a->node);
}

/* Moves or checks one process. RESULTS is the JSON array, or NULL. Returns 0 or -errno. */
static int migrate_one(const struct args *a, int index, uint32_t pid, json_t *results)
{
	const bool is_dry = a->flags & GOTO_DRY;
	char title[128];
	struct move_wait w = { .title = is_dry ? NULL : title, .depends = json_array() };
	const struct msg_goto_req req = { .cpid = pid, .node = a->node, .dry = is_dry, .save = "" };
	const struct order_conf conf = {
		.verb = "migrate",
		.type = MSG_goto,
		.request = &req,
		.flags = a->flags,
		.wait = move_wait,
		.ctx = &w,
		.is_quiet = true,
	};
	struct run_answer answer;
	int sock;

	name_move(a, index, title, sizeof(title));
	if (a->json && !is_dry)
		w.line = json_pack("{sI ss}", "pid", (json_int_t)pid, "node",
				   ESCAPED_PATH(a->node));
	sock = order_ask(&conf, &answer);
	if (sock >= 0)
		close(sock);
	if (w.line)
		move_wait_print_line(&w,
				     json_pack("{ss}", "phase", answer.error ? "failed" : "done"));
	if (results)
		json_array_append_new(results, dry_run_json(pid, a->node, &w, &answer));
	else if (answer.error && *answer.reason)
		print_refusal(a, conf, pid, &answer);
	else if (!answer.error && is_dry)
		print_dry_run(a->pids[index], a->node, &w, answer.reason);
	else if (!answer.error && move_wait_was_interrupted())
		print_error("cfs migrate: it was too late to cancel: %u has moved to %s\n", pid,
			    a->node);
	if (!answer.error && !is_dry)
		print_warnings(a->pids[index], "has moved", answer.reason);
	if (!answer.error && *answer.drained_node)
		print_error("cfs migrate: warning: %s " DRAINED_WARNING "\n", answer.drained_node);
	json_decref(w.line);
	json_decref(w.depends);
	return answer.error;
}

static int run_one(const struct args *a, int index, json_t *results)
{
	struct msg_goto_req req = { .node = a->node ? a->node : "", .force = a->force, .save = "" };
	int r = cli_parse_pid("migrate", a->pids[index], &req.cpid);

	if (r < 0)
		return r;
	/* Only the node on which a process is suspended knows of it. */
	if (a->force)
		return cli_goto("migrate", a->node, &req, 0);
	if (a->flags & GOTO_CANCEL)
		return cli_goto("migrate", NULL, &req, GOTO_CANCEL);
	return migrate_one(a, index, req.cpid, results);
}

int cmd_migrate(int argc, char **argv)
{
	_cleanup_free_ const char **words = calloc((size_t)argc, sizeof(*words));
	struct args a = { .pids = words };
	const struct cli_option options[] = {
		{ "dry-run", 'n', NULL, 0,
		  "Only check on both nodes whether the process could move. Print the obstacles, "
		  "or what "
		  "it would still need from other nodes",
		  0 },
		{ "json", 'j', NULL, 0, "Print the progress, or a dry run's result, as JSON",
		  .flag = &a.json },
		{ "lazy", 'l', NULL, 0,
		  "Resume the process at once, and fetch its memory afterwards. Until that is done "
		  "it dies "
		  "if the node that it left does",
		  0 },
		{ "cancel", 'c', NULL, 0, "Cancel the move of PID that is under way", 0 },
		{ "force", 'f', NULL, 0,
		  "Resume PID, which an interrupted move left suspended on NODE. Use only if the "
		  "source "
		  "node is permanently off",
		  .flag = &a.force },
		{ 0 },
	};
	bool has_failed = false;
	json_auto_t *results = NULL;
	uint32_t pid;
	int i;

	if (!words)
		return 1;
	cli_parse(argc, argv, options, parse,
		  "Moves the process tree of each PID (a cluster pid, or a pid of this node) to "
		  "NODE, \"home\", or \"best\" for the least loaded node.\v"
		  "Returns when the processes run on NODE. If a process cannot move, the command "
		  "prints the reason and the process continues where it was. "
		  "On a terminal it shows a progress bar, and ^C cancels the move.",
		  &a);
	for (i = 0; i < a.nr_pids; i++)
		if (cli_parse_pid("migrate", a.pids[i], &pid) < 0)
			return EXIT_USAGE;
	if (!a.force && !(a.flags & (GOTO_DRY | GOTO_CANCEL)))
		move_wait_catch_interrupt();
	results = a.json && a.flags & GOTO_DRY ? json_array() : NULL;
	for (i = 0; i < a.nr_pids && !move_wait_was_interrupted(); i++)
		has_failed |= run_one(&a, i, results) != 0;
	if (i < a.nr_pids)
		print_error("cfs migrate: %s and the pids after it were not moved\n", a.pids[i]);
	if (move_wait_was_interrupted())
		move_wait_exit_interrupted();
	if (results)
		cli_print_json_as(results, JSON_INDENT(2));
	return has_failed;
}
