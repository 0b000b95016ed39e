/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "vip/command.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "common/cleanup.h"
#include "common/process/handle.h"
#include "common/process/spawn.h"

enum { VARIABLES_MAX = 8 };

struct command {
	pid_t pid;
	uv_timer_t timer;
	command_done done; /* NULL: it was called, or is not to be */
	void *ctx;
};

static void tell(struct command *c, const char *failure)
{
	command_done done = c->done;

	c->done = NULL;
	if (done)
		done(c->ctx, failure);
}

static void on_ended(void *ctx, int status, int signo)
{
	struct command *c = ctx;
	char failure[48];

	snprintf(failure, sizeof(failure),
		 signo ? "was killed by signal %d%s" : "ended with status %d%s", signo ?: status,
		 status == 127 ? " (command not found)" : "");
	tell(c, status || signo ? failure : NULL);
	uv_close((uv_handle_t *)&c->timer, handle_free_owner);
}

/* Says so at once: a command that waits for a dead disk or mount may not end even by SIGKILL. */
static void on_timeout(uv_timer_t *timer)
{
	struct command *c = timer->data;

	kill(-c->pid, SIGKILL);
	tell(c, "did not end in time");
}

int command_start(uv_loop_t *loop, const char *text, char *const *variables, uint64_t timeout_ms,
		  command_done done, void *ctx, struct command **ret_command)
{
	char path[] = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
	char *env[VARIABLES_MAX + 2] = { path };
	_cleanup_free_ struct command *c = malloc(sizeof(*c));
	const struct spawn_options options = { "/bin/sh",
					       SPAWN_ARGS("/bin/sh", "-c", text),
					       .env = env,
					       .cwd = "/",
					       .is_detached = true,
					       .exited = on_ended,
					       .ctx = c };

	if (!c)
		return -ENOMEM;
	for (size_t i = 0; i < VARIABLES_MAX && variables[i]; i++)
		env[i + 1] = variables[i];
	*c = (struct command){ spawn_program(loop, &options), .done = done, .ctx = ctx };
	if (c->pid < 0)
		return c->pid;
	uv_timer_init(loop, &c->timer);
	c->timer.data = c;
	/* It has inherited the daemon's high priority. */
	setpriority(PRIO_PGRP, (id_t)c->pid, 0);
	uv_timer_start(&c->timer, on_timeout, timeout_ms, 0);
	*ret_command = TAKE_PTR(c);
	return 0;
}

void command_cancel(struct command *c)
{
	if (!c)
		return;
	c->done = NULL;
	kill(-c->pid, SIGKILL);
}
