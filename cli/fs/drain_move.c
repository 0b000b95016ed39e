/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Moves the processes of a drained node one after the other, as cfs migrate does. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>

#include "cli/fs/drain.h"
#include "cli/fs/fs.h"
#include "cli/process/move_wait.h"
#include "common/cleanup.h"
#include "common/escape.h"
#include "migrate/client/order.h"
#include "migrate/guest/warnings.h"

#define WHERE_TIMEOUT_MS 10000

static int move_to(const struct drain *d, uint32_t pid, const char *target, const char *title,
		   struct run_answer *answer)
{
	struct move_wait wait = { .title = title, .deadline_ms = d->deadline_ms };
	const struct msg_goto_req req = { .cpid = pid, .node = target, .save = "" };
	const struct order_conf conf = {
		.verb = "node drain",
		.node = d->node.name,
		.type = MSG_goto,
		.request = &req,
		.wait = move_wait,
		.ctx = &wait,
		.is_quiet = true,
	};
	int sock;

	if (drain_is_overdue(d))
		return -ETIMEDOUT;
	sock = order_ask(&conf, answer);
	cleanup_close_p(&sock);
	if (move_wait_was_interrupted()) {
		print_error("cfs node drain: interrupted: the other processes stay on %s, and its "
			    "replicas "
			    "continue to leave\n",
			    d->node.name);
		move_wait_exit_interrupted();
	}
	return answer->error;
}

/* "": not known, as after its end. */
static const char *where(const struct drain *d, uint32_t pid)
{
	_cleanup_free_ struct msg_where_rep *rep = NULL;
	int r = cli_ask_node(d->cli, &d->node, PORT_MIGRATE, MSG_where,
			     &(struct msg_where_req){ .cpid = pid }, WHERE_TIMEOUT_MS, &rep);

	return r || rep->error ? "" : fs_node_name(d->cli, rep->node);
}

static void move_one(struct drain *d, json_t *process, const char *position)
{
	const uint32_t pid = drain_number(process, "pid");
	struct run_answer answer = { 0 };
	const char *node;
	char title[64], warning[MOVE_WARNING_MAX];
	int r;

	snprintf(title, sizeof(title), "%u (%s)", pid, position);
	r = move_to(d, pid, "best", title, &answer);
	node = where(d, pid);
	/* The least loaded node may lack what the node of the dry run has. */
	if (!strcmp(node, d->node.name)) {
		r = move_to(d, pid, field_text(process, "node"), title, &answer);
		node = where(d, pid);
	}
	if (!r)
		drain_set_state(process, "moved", node, "");
	else if (r == -ESRCH)
		drain_set_state(process, "ended", d->node.name, "");
	else if (drain_is_overdue(d))
		drain_set_state(process, "failed", d->node.name, "the deadline has passed");
	else
		drain_set_state(process, "failed", d->node.name,
				*answer.reason ? answer.reason :
						 "this node's cfs-migrated does not answer");
	drain_show_name(process);
	if (!r)
		printf(" has moved to %s (%s)\n", *node ? node : "another node", position);
	else
		printf(" has %s (%s)\n", r == -ESRCH ? "ended" : "not moved", position);
	for (const char *rest = answer.reason; !r && warnings_next(&rest, warning);)
		printf("    warning: %s\n", ESCAPED_PATH(warning));
	fflush(stdout);
}

/*
 * A job that has moved finds the children of those that follow it, but not of earlier ones. A job
 * that waits has no children, or idle ones such as sleep, mostly younger than what it waits for.
 */
static bool moves_before(const json_t *a, const json_t *b)
{
	const json_int_t start_a = field_integer(a, "child_start"),
			 start_b = field_integer(b, "child_start");
	const bool is_b_busy = json_is_true(json_object_get(b, "busy_child"));

	if (json_is_true(json_object_get(a, "busy_child")) != is_b_busy)
		return is_b_busy;
	/* An older node reports no start, and lists this dependency only for waiters. */
	if (start_a == start_b)
		return drain_depends_on(a, "pids") && !drain_depends_on(b, "pids");
	return !start_a || (start_b && start_a > start_b);
}

static json_t *next_to_move(const struct drain *d)
{
	json_t *process, *next = NULL;
	size_t i;

	json_array_foreach(d->processes, i, process)
		if (field_is(process, "state", "movable") && (!next || moves_before(process, next)))
			next = process;
	return next;
}

void drain_move(struct drain *d)
{
	const size_t total = drain_count(d, "movable");
	struct sigaction before;
	size_t done = 0;
	char position[48];
	json_t *process;

	printf("%s: moving away its processes (%zu)\n", d->node.name, total);
	fflush(stdout);
	sigaction(SIGINT, NULL, &before);
	move_wait_catch_interrupt();
	while ((process = next_to_move(d))) {
		snprintf(position, sizeof(position), "%zu of %zu", ++done, total);
		move_one(d, process, position);
	}
	sigaction(SIGINT, &before, NULL);
}
